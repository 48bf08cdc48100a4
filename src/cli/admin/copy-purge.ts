// Takes removed data out of a data directory that no server uses: a backup that is being made, or one to compact.

import { existsSync, fdatasyncSync, readSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from 'millrace-shared/clock'
import { stopIfInvariantBroken } from '../../base/assert.js'
import { withFile, writeAll } from '../../base/durable-file.js'
import { unlessCorrupt } from '../../base/errors.js'
import { silentLog } from '../../base/log.js'
import { buffersMayGrow } from '../../base/working-memory.js'
import { queuesOf, withQueues } from '../../commands/queue/queues-of.js'
import { Purge } from '../../integrity/purge.js'
import { Keyspace } from '../../keyspace/keyspace.js'
import { hasCurrentFormat, upgradeFormat } from '../../storage/data-directory.js'
import { RESERVE_NAME } from '../../storage/disk/reserve-file.js'
import { dropFile } from '../../storage/disk/uncached-file.js'
import { CopyFilter } from '../../storage/lmdb/copy-filter.js'
import { intactMetas } from '../../storage/lmdb/meta-pages.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import { LOCK_NAME } from '../../storage/lock.js'
import { Store } from '../../storage/store.js'

const CACHE_BYTES = 32 << 20
const CHUNK_BYTES = 1 << 20

export interface PurgedStore {
  readonly purge: Purge
  readonly store: Store
  readonly keyspace: Keyspace
}

type FurtherWork = (purged: PurgedStore) => Promise<void>

/** The exit status of a tool whose copy is usable, but may hold removed data. */
export const STATUS_UNPURGED = 3

/** The error for a copy whose purge has failed. */
export function unpurgedText(path: string, cause: string): string {
  return (
    `${path} is complete, but may hold removed data: deleted, trimmed or overwritten values, and the names of ` +
    `deleted keys, fields and producers. It could not be purged: ${cause.replace(/\.$/, '')}. ` +
    'Once that no longer holds, "millrace compact" purges it.\n'
  )
}

/**
 * For a backup that has all its files. One of an earlier format keeps that format, and so its rows.
 * Returns the cause if the purge has failed.
 */
export async function purgeBackup(draft: string): Promise<string | undefined> {
  const store = join(draft, 'store')
  if (!existsSync(join(store, DATA_FILE))) return undefined
  const failure = hasCurrentFormat(draft) ? await purgeRows(draft) : 'it must keep the format of an earlier release'
  for (const path of [join(draft, LOCK_NAME), join(store, RESERVE_NAME)]) rmSync(path, { force: true })
  const isFiltered = await filterDraft(store)
  return failure ?? (isFiltered ? undefined : 'the trees of its store are corrupt')
}

/**
 * Runs a Purge on the last checkpoint, and raises the directory's format. The checkpoint's position stays, so the
 * journal still follows it. Any copy is better than none, so the cause of a failure is returned.
 * @param then runs after the purge, while the store is open
 */
export function purgeRows(dir: string, then?: FurtherWork): Promise<string | undefined> {
  return purgeStore(dir, then).then(
    () => undefined,
    (error: Error) => {
      stopIfInvariantBroken(error)
      return error.message
    },
  )
}

async function purgeStore(dir: string, then: FurtherWork | undefined): Promise<void> {
  const clock = systemClock
  const store = Store.open({ dir, log: silentLog(), clock, fsync: 'no', cacheBytesMax: CACHE_BYTES })
  // The timers of checkpoints keep no process alive.
  using _keepAlive = setInterval(() => undefined, 1000)
  try {
    upgradeFormat(dir)
    const keyspace = new Keyspace({ rows: store, databases: 1, clock, extend: withQueues })
    loadKeys(keyspace)
    const background = (work: () => void): void => {
      work()
      queuesOf(keyspace).timers.written.length = 0
      store.cache.advance()
      if (store.cache.heldBytes > CACHE_BYTES) keyspace.unloadAll()
    }
    const checkpoint = async (): Promise<void> => {
      if (!(await store.checkpointInPlace())) throw new Error(store.checkpoints.failure)
    }
    const purge = new Purge({ clock, store, keyspace, background, checkpoint })
    await purge.run()
    await then?.({ purge, store, keyspace })
  } finally {
    await store.close()
  }
}

/** The server may run in the same container, where the kernel would kill it to make room. */
function loadKeys(keyspace: Keyspace): void {
  let checkedBytes = 0
  for (const steps = keyspace.loading(); steps.next().done !== true;) {
    const { allocatedBytes } = keyspace.directoryMemory
    if (allocatedBytes > checkedBytes && !buffersMayGrow(allocatedBytes))
      throw new Error('its keys do not fit in memory')
    checkedBytes = allocatedBytes
  }
}

/**
 * Applies a CopyFilter in place. A crash would corrupt the store, which must therefore be a draft. False if its trees
 * are corrupt.
 */
export async function filterDraft(store: string): Promise<boolean> {
  const path = join(store, DATA_FILE)
  const [chunk, before] = [Buffer.allocUnsafeSlow(CHUNK_BYTES), Buffer.allocUnsafeSlow(CHUNK_BYTES)]
  const isFiltered = withFile(path, 'r+', fd => {
    const filter = unlessCorrupt(() => new CopyFilter(fd, intactMetas(path, fd)[0], false), undefined)
    for (let at = 0, { size } = statSync(path); filter !== undefined && at < size; at += CHUNK_BYTES) {
      const bytes = chunk.subarray(0, readSync(fd, chunk, 0, CHUNK_BYTES, at))
      bytes.copy(before)
      filter.apply(bytes, at)
      if (bytes.compare(before, 0, bytes.length) !== 0) writeAll(fd, bytes, at)
    }
    fdatasyncSync(fd)
    return filter !== undefined
  })
  await dropFile(path)
  return isFiltered
}
