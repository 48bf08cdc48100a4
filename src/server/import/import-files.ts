// Builds a data directory from Redis' files, using a server that does not listen. Data goes straight to checkpoints.

import { closeSync, fstatSync, openSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { createLog } from '../../base/log.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { Config } from '../../config/config.js'
import type { ConfigValues } from '../../config/config.js'
import type { Directive } from '../../config/config-file.js'
import { placesIn } from '../../storage/data-directory.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import { MillraceServer } from '../server.js'
import { FileLoader } from './file-loader.js'
import type { LoadOptions, SourceFile } from './file-loader.js'
import { ImportPacer } from './import-pacer.js'

export interface ImportOptions extends Omit<LoadOptions, 'keepExpired' | 'isShard'> {
  /**
   * 'server', the default: the files of one server, in order. 'primary': a full sync, which the primary's stream
   * continues. 'shards': one RDB file from each shard of a cluster.
   */
  readonly origin?: 'server' | 'primary' | 'shards'
  /** The `rename-command` directives under which an AOF was written. */
  readonly renames?: readonly Directive[]
  readonly settings?: Partial<ConfigValues>
  readonly signal?: AbortSignal
  onProgress?(bytesRead: number): void
}

export interface ImportReport {
  readonly keys: number
  readonly libraries: number
  /** The `databases` setting that reaches all keys. */
  readonly databases: number
  readonly streamDatabase: number
  /** Counts of what was left out, by description. */
  readonly skipped: Readonly<Record<string, number>>
}

/** For a temporary directory: checkpoints are not synced. */
export function openOffline(
  dir: string,
  settings: Partial<ConfigValues> = {},
  renames: readonly Directive[] = [],
): ReturnType<typeof MillraceServer.openOffline> {
  const config = new Config({ ...settings, dir, diskReserveBytes: 0 })
  for (const directive of renames) config.renames.push(directive)
  return MillraceServer.openOffline({
    config,
    log: createLog('warning', { write: () => undefined }),
    measuresProcess: true,
    bulkLoad: true,
  })
}

/** @param dir new; after a failure the caller must remove it @throws UsageError */
export async function importFiles(
  paths: readonly string[],
  dir: string,
  options: ImportOptions = {},
): Promise<ImportReport> {
  using opened = new DisposableStack()
  // All at once: a running Redis deletes them when it rewrites its AOF.
  const files = paths.map(path => {
    const fd = opened.adopt(openSync(path, 'r'), closeSync)
    return { path, fd, size: fstatSync(fd).size }
  })
  return await load(files, dir, options)
}

async function load(files: readonly SourceFile[], dir: string, options: ImportOptions): Promise<ImportReport> {
  const { server, executor, store } = await openOffline(dir, options.settings, options.renames)
  let storeFile: FileHandle | undefined
  try {
    storeFile = await open(join(placesIn(dir).store, DATA_FILE), 'r+')
    const loader = new FileLoader(executor, server.clock.nowMs())
    const pacer = new ImportPacer(store, server.memory.budget, storeFile)
    const { origin = 'server' } = options
    const isShard = origin === 'shards'
    const keepExpired = origin === 'primary' || (!isShard && files.length > 1)
    let bytesBefore = 0
    for (const file of files) {
      const allowTruncated = options.allowTruncated === true && file === files.at(-1)
      const steps = loader.load(file, { ...options, keepExpired, isShard, allowTruncated })
      for (const { offset, bytes, appendedBytes } of steps) {
        await pacer.pause(bytes, appendedBytes)
        options.signal?.throwIfAborted()
        options.onProgress?.(bytesBefore + offset)
      }
      bytesBefore += file.size
    }
    if (origin === 'server') loader.dropUnfinishedImports()
    await pacer.finish()
    const used = Array.from(server.keyspace.allDatabases()).filter(
      db => db.size > 0 || queuesOf(db).prefixes !== undefined,
    )
    return {
      keys: used.reduce((sum, db) => sum + db.size, 0),
      libraries: server.keyspace.libraries.codes.size,
      databases: used.reduce((count, db) => Math.max(count, db.index + 1), 1),
      streamDatabase: loader.streamDatabase,
      skipped: Object.fromEntries(loader.skipped),
    }
  } finally {
    try {
      await server.close({ save: false, now: true })
      // Until it is closed, the store may commit the deletion of dropped values.
      await storeFile?.datasync()
    } finally {
      await storeFile?.close()
    }
  }
}
