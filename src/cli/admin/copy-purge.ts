// Takes removed data out of a data directory that no server uses: a backup that is being made, or one to compact.

import { existsSync, fdatasyncSync, readSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from 'millrace-client/shared/clock'
import { stopIfInvariantBroken } from '../../base/assert.js'
import { withFile, writeAll } from '../../base/durable-file.js'
import { unlessCorrupt } from '../../base/errors.js'
import { silentLog } from '../../base/log.js'
import type { ToolOutput } from '../../base/tool.js'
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

/** For a backup that has all its files. One of an earlier format keeps that format, and so its rows. */
export async function purgeBackup(draft: string, output: ToolOutput): Promise<void> {
  const store = join(draft, 'store')
  if (!existsSync(join(store, DATA_FILE))) return
  if (hasCurrentFormat(draft)) await purgeRows(draft, output)
  for (const path of [join(draft, LOCK_NAME), join(store, RESERVE_NAME)]) rmSync(path, { force: true })
  await filterDraft(store)
}

/**
 * Runs a Purge on the last checkpoint, and raises the directory's format. The checkpoint's position stays, so the
 * journal still follows it. Any copy is better than none, so a failure is only a warning.
 */
export async function purgeRows(dir: string, output: ToolOutput): Promise<void> {
  await purgeStore(dir).catch((error: Error) => {
    stopIfInvariantBroken(error)
    output.err(`warning: the copy may hold removed data: ${error.message}\n`)
  })
}

async function purgeStore(dir: string): Promise<void> {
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
    await new Purge({ clock, store, keyspace, background, checkpoint }, false).run()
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

/** Applies a CopyFilter in place. A crash would corrupt the store, which must therefore be a draft. */
export async function filterDraft(store: string): Promise<void> {
  const path = join(store, DATA_FILE)
  const [chunk, before] = [Buffer.allocUnsafeSlow(CHUNK_BYTES), Buffer.allocUnsafeSlow(CHUNK_BYTES)]
  withFile(path, 'r+', fd => {
    const filter = unlessCorrupt(() => new CopyFilter(fd, intactMetas(path, fd)[0], false), undefined)
    for (let at = 0, { size } = statSync(path); filter !== undefined && at < size; at += CHUNK_BYTES) {
      const bytes = chunk.subarray(0, readSync(fd, chunk, 0, CHUNK_BYTES, at))
      bytes.copy(before)
      filter.apply(bytes, at)
      if (bytes.compare(before, 0, bytes.length) !== 0) writeAll(fd, bytes, at)
    }
    fdatasyncSync(fd)
  })
  await dropFile(path)
}
