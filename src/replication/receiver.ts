// What the two ways of following a primary, Millrace's and Redis', have in common.

import { open, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { FILE_MODE, makeDirectory } from '../base/durable-file.js'
import { writeSparse } from '../storage/disk/sparse-copy.js'
import { dropFromCache, UNSYNCED_BYTES_MAX } from '../storage/disk/uncached-file.js'
import { volumeOf } from '../storage/disk/volume.js'
import { incomingPaths } from '../storage/store-swap.js'
import type { Applier } from './applier.js'
import type { LinkSocket } from './link-socket.js'
import type { Round } from './shard-hooks.js'

/** One connection, as a receiver sees it. */
export interface ReceiverHost {
  readonly socket: LinkSocket
  /** Progress of a full sync, for INFO. */
  readonly transfer: { totalBytes: number; readBytes: number }
  /** Replaces the data with the incoming store. */
  install(): Promise<void>
  /** Marks the link as up. */
  beginStreaming(): Applier
  acknowledge(synced?: boolean): void
  answer(round: Round): void
}

/** Keeps its position from one connection to the next. */
export interface Receiver {
  /** For PSYNC; '?' asks for a full sync. */
  readonly id: string
  /** What has been applied, in the primary's unit. */
  readonly offset: number
  /** What has been received. */
  readonly readOffset: number
  /** Follows the primary, which has answered PSYNC with `reply`, until that fails. */
  follow(host: ReceiverHost, reply: string): Promise<never>
  /** The position no longer describes the data. */
  forget(): void
}

/**
 * Has `fill` build the incoming store, installs it, and deletes what is left either way.
 * @param installed called before any client runs a command on the new data
 */
export async function fullSync(
  host: ReceiverHost,
  dir: string,
  installed: () => void,
  fill: (paths: ReturnType<typeof incomingPaths>) => Promise<void>,
): Promise<void> {
  const paths = incomingPaths(dir)
  try {
    await fill(paths)
    host.socket.signal.throwIfAborted()
    await host.install()
    installed()
  } finally {
    await rm(paths.root, { recursive: true, force: true })
  }
}

/**
 * Writes a file durably.
 * @param totalBytes -1 when unknown
 * @param holeBytes the size of the original's holes; unless it is 0, the copy is sparse too
 */
export async function receiveFile(
  { transfer }: ReceiverHost,
  path: string,
  totalBytes: number,
  chunks: AsyncIterable<Buffer>,
  holeBytes = 0,
): Promise<void> {
  transfer.totalBytes = totalBytes
  makeDirectory(dirname(path))
  const { freeBytes } = volumeOf(dirname(path))
  const neededBytes = totalBytes - holeBytes
  if (neededBytes > freeBytes) throw new Error(`a full sync needs ${neededBytes} bytes of disk; ${freeBytes} are free`)
  await using file = await open(path, 'w', FILE_MODE)
  let [length, unsyncedBytes] = [0, 0]
  for await (const chunk of chunks) {
    if (holeBytes === 0) await file.writeFile(chunk)
    unsyncedBytes += holeBytes === 0 ? chunk.length : await writeSparse(file, chunk, length)
    length += chunk.length
    transfer.readBytes += chunk.length
    if (unsyncedBytes < UNSYNCED_BYTES_MAX) continue
    await file.datasync()
    await dropFromCache(file.fd)
    unsyncedBytes = 0
  }
  if (holeBytes > 0) await file.truncate(length)
  await file.sync()
  await dropFromCache(file.fd)
}
