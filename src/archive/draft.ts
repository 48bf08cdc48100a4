// Writes a file of the archive under a hidden name, and gives it its own once it is complete and synced.

import { randomBytes } from 'node:crypto'
import { mkdir, open, rename, rm, stat, statfs } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { DIRECTORY_MODE, FILE_MODE, hasCode } from '../base/durable-file.js'
import { dropFromCache, UNSYNCED_BYTES_MAX } from '../storage/disk/uncached-file.js'
import { volumeOf } from '../storage/disk/volume.js'
import { namesIn } from './catalog.js'
import type { OnProgress, Place } from './jobs.js'
import { INCOMING_NAME, parseTimelineName } from './names.js'

/** As statfs reports it. A mounted bucket takes a sync for the end of the file, or uploads all of it again. */
const FUSE_TYPE = 0x65735546

/**
 * Returns the hidden path.
 * @param bytes about the most that `chunks` take together
 */
export async function writeDraft(
  place: Place,
  bytes: number,
  chunks: Iterable<Buffer> | AsyncIterable<Buffer>,
  onProgress: OnProgress,
): Promise<string> {
  const dir = join(place.archive, INCOMING_NAME)
  await makeDirectory(dir)
  const isOrdinary = bytes >= UNSYNCED_BYTES_MAX && (await statfs(dir)).type !== FUSE_TYPE
  await requireRoom(place, bytes)
  const path = join(dir, `${prefixOf(place)}${randomBytes(8).toString('hex')}.partial`)
  const file = await open(path, 'wx', FILE_MODE)
  try {
    let [written, synced] = [0, 0]
    for await (const chunk of chunks) {
      await file.writeFile(chunk)
      onProgress((written += chunk.length))
      if (written - synced < UNSYNCED_BYTES_MAX) continue
      if (isOrdinary) {
        await file.datasync()
        await dropFromCache(file.fd)
      }
      await requireRoom(place, Math.max(bytes - (synced = written), 0))
    }
    await file.sync()
    await dropFromCache(file.fd)
    await file.close()
    return path
  } catch (error) {
    await file.close().catch(() => undefined)
    await rm(path, { force: true })
    throw error
  }
}

export async function publishDraft(place: Place, draft: string, name: string): Promise<string> {
  const path = join(place.archive, place.timeline, name)
  try {
    await makeDirectory(dirname(path))
    // A name says all about the contents, so an existing file is as good as this one.
    if ((await stat(path).catch(() => undefined)) === undefined) await rename(draft, path)
    await syncDirectory(dirname(path))
    return path
  } finally {
    await rm(draft, { force: true })
  }
}

/** Those that an earlier process of this node left. */
export async function removeDrafts(place: Place): Promise<void> {
  const dir = join(place.archive, INCOMING_NAME)
  const own = namesIn(dir).filter(name => name.startsWith(prefixOf(place)))
  for (const name of own) await rm(join(dir, basename(name)), { force: true })
}

function prefixOf({ timeline }: Place): string {
  return `${parseTimelineName(timeline)!.node}-`
}

export async function isOnDataDisk({ archive, journal }: Place): Promise<boolean> {
  return (await stat(archive)).dev === (await stat(journal)).dev
}

async function requireRoom(place: Place, bytes: number): Promise<void> {
  const { archive, keepFreeBytes } = place
  const isShared = await isOnDataDisk(place)
  if (volumeOf(archive).freeBytes >= bytes + (isShared ? keepFreeBytes : 0)) return
  const why = isShared ? `; ${keepFreeBytes} bytes stay free for the data directory on the same disk` : ''
  throw new Error(`no space left for ${bytes} bytes${why}`)
}

async function makeDirectory(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: DIRECTORY_MODE })
  if (first === undefined) return
  for (let made = path; made.length >= first.length; made = dirname(made)) await syncDirectory(dirname(made))
}

async function syncDirectory(path: string): Promise<void> {
  await using dir = await open(path, 'r')
  try {
    await dir.sync()
  } catch (error) {
    // Some network file systems cannot sync a directory.
    if (!hasCode(error, 'EINVAL', 'ENOTSUP', 'ENOSYS')) throw error
  }
}
