// `millrace compact`: rewrites the store of a stopped server without free pages and removed data, in the current
// format and with each stream's codec. The copy is synced and compared with the original before one rename puts it in
// place, so a crash leaves the old file or the new.

import { existsSync, fsyncSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { copyPermissions, makeDirectory, renameDurably, withFile } from '../../base/durable-file.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { using } from '../../base/using.js'
import { crc32c } from '../../native/crc32c.js'
import { COMPACTION_NAME, DataDirectory, placesIn, upgradeFormat } from '../../storage/data-directory.js'
import { ReserveFile } from '../../storage/disk/reserve-file.js'
import { fileBytes, volumeOf } from '../../storage/disk/volume.js'
import { Environment } from '../../storage/lmdb/environment.js'
import { DATA_FILE, READERS_FILE } from '../../storage/lmdb/store-files.js'
import { filterDraft, purgeRows, STATUS_UNPURGED, unpurgedText } from './copy-purge.js'
import { recompressStreams } from './recompress.js'
import { rewriteStore } from './store-rewrite.js'
import { tool } from './tool-arguments.js'

export const compactTool = tool('compact', {
  summary: "Returns the free space inside the store to the file system, and recompresses the streams' pages.",
  '<folder>': 'the data folder of a stopped server',
  '--json': 'the report as JSON',
}).action(async ([path], { json }, output) => {
  if (placesIn(path).inUse) throw new UsageError(`The data folder ${path} is in use: stop the server to compact it.`)
  const file = join(path, 'store', DATA_FILE)
  const bytesBefore = fileBytes(file)
  let recompressFailure: string | undefined
  const purgeFailure = existsSync(file)
    ? await purgeRows(path, async purged => void (recompressFailure = await recompressStreams(purged)))
    : undefined
  using cleanup = new DisposableStack()
  const folder = cleanup.adopt(new DataDirectory(path), locked => locked.release())
  if (existsSync(file)) await compact(folder, output)
  const bytesAfter = folder.fileBytes
  if (json === true) output.out(`${JSON.stringify({ folder: path, bytesBefore, bytesAfter, purgeFailure })}\n`)
  else output.out(`${path}: the store had ${bytesBefore} bytes and now has ${bytesAfter}\n`)
  if (recompressFailure !== undefined) output.err(`Some pages were not recompressed: ${recompressFailure}\n`)
  if (purgeFailure === undefined) return 0
  output.err(unpurgedText(path, purgeFailure))
  return STATUS_UNPURGED
})

async function compact({ path, store }: DataDirectory, output: ToolOutput): Promise<void> {
  const draft = join(store, COMPACTION_NAME)
  const reserve = new ReserveFile(store)
  const reserved = reserve.bytes
  reserve.resize(0)
  try {
    const space = await using(new Environment(store, 'read'), environment => environment.space())
    const needed = space.fileBytes - space.freeBytes
    const { freeBytes } = volumeOf(store)
    if (needed > freeBytes) {
      throw new UsageError(
        `Compacting needs ${needed} bytes of free space and the disk has ${freeBytes}. Delete more data first, or ` +
          'back up to another disk and restore from there.',
      )
    }
    // Earlier releases cannot read the copy.
    upgradeFormat(path)
    makeDirectory(draft)
    const digest = await digestOf(store)
    await rewriteStore(store, draft, output)
    if ((await digestOf(draft)) !== digest) throw new CorruptionError('The compacted copy differs and was discarded.')
    await filterDraft(draft)
    install(draft, store)
  } catch (error) {
    rmSync(draft, { recursive: true, force: true })
    reserve.resize(reserved)
    throw error
  }
}

/** Of all keys and values. @throws CorruptionError at a corrupt row */
function digestOf(store: string): Promise<number> {
  return using(new Environment(store, 'read'), environment => {
    let digest = 0
    for (const table of environment.tables.keys()) {
      for (const { key, value } of environment.scanAll(table)) {
        if (value instanceof CorruptionError) throw value
        digest = Math.imul(digest, 31) ^ crc32c(key, 0, key.length) ^ crc32c(value, 0, value.length)
      }
    }
    return digest
  })
}

function install(draft: string, store: string): void {
  const original = statSync(join(store, DATA_FILE))
  // A tool that still reads the old file keeps the old reader table, whose transaction id does not fit the new file.
  rmSync(join(store, READERS_FILE), { force: true })
  for (const name of [DATA_FILE, READERS_FILE]) {
    withFile(join(draft, name), 'r', fd => {
      copyPermissions(original, fd)
      fsyncSync(fd)
    })
    renameDurably(join(draft, name), join(store, name))
  }
  rmSync(draft, { recursive: true })
}
