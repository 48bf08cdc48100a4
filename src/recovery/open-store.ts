// Opens the store as the configuration says.

import { getHeapStatistics } from 'node:v8'
import { UsageError } from '../base/errors.js'
import { companionFiles } from '../config/companion-files.js'
import type { Config } from '../config/config.js'
import { Store } from '../storage/store.js'
import type { StoreOptions } from '../storage/store.js'

/** An empty database takes about 2,500 bytes of heap; the rest is room for the server to run. */
const DATABASE_HEAP_BYTES = 3072

/**
 * @param parts the options that do not come from the configuration
 * @param dirtyBytesMax dirty bytes that start a checkpoint
 * @throws UsageError, CorruptionError
 */
export function openStore(
  { values, files }: Config,
  parts: Omit<StoreOptions, 'dir' | 'isCompanion' | 'fsync' | 'cacheBytesMax'>,
  dirtyBytesMax: number,
  limits: Parameters<Store['limitMemory']>[0],
): Store {
  const databasesMax = Math.floor(getHeapStatistics().heap_size_limit / DATABASE_HEAP_BYTES)
  if (values.databases > databasesMax) {
    throw new UsageError(`"databases ${values.databases}" does not fit in the heap; the limit is ${databasesMax}.`)
  }
  const store = Store.open({
    ...parts,
    dir: values.dir,
    isCompanion: companionFiles(values, files),
    fsync: values.appendfsync,
    cacheBytesMax: limits.cacheBytes,
    readThreads: values.coldReadThreads,
  })
  store.limitMemory(limits)
  store.syncWatch.limitTo(values.syncStallTimeout * 1000)
  store.packed.bound.bytes = values.packedMaxBytes
  store.triggers.intervalMs = values.checkpointInterval * 1000
  store.triggers.dirtyBytes = dirtyBytesMax
  store.triggers.journalBytes = values.journalMaxBytes
  store.triggers.replayRecords = values.checkpointReplayRecords
  store.spaceReturn.configure(values.returnFreeSpace)
  store.disk.configure(values.maxDiskBytes, values.diskReserveBytes)
  return store
}
