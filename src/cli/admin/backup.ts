// `millrace backup` and `millrace restore`: a consistent copy of a data directory, and back. Backing up asks nothing of
// a running server and does not stop it; restoring verifies the copy first and makes a new directory.
// The directory of `millrace cluster host` is copied with all its shards.

import { join } from 'node:path'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { RETENTION_PAUSED } from '../../keyspace/retention-pause.js'
import { isHostDirectory, shardsOf } from '../cluster/host/directory.js'
import { findPoint, isArchiveRestore, POINT_OPTIONS } from './archive-point.js'
import { restorePoint } from './archive-restore.js'
import { isUsable, isWhole, STATUS_CORRUPT } from './check.js'
import { STATUS_UNPURGED, unpurgedText } from './copy-purge.js'
import { checkDirectory } from './directory-check.js'
import { backUpDirectory, buildRestored, restoreDirectory } from './directory-copy.js'
import type { CopyReport } from './directory-copy.js'
import { backUpHost, copyHost } from './host-copy.js'
import { tool } from './tool-arguments.js'

export const backupTool = tool('backup', {
  summary: 'Copies a data folder consistently; a server may be using it.',
  '<folder>': "the data folder, or the --dir of 'cluster host'",
  '<target>': 'where the copy goes: a new folder',
  '--check': 'verifies the whole copy afterwards',
  '--json': 'the report as JSON',
}).action(async ([folder, target], { check, json }, output) => {
  const isHost = isHostDirectory(folder)
  const reports = isHost ? await backUpHost(folder, target, output) : [await backUpDirectory(folder, target, output)]
  const copies: (CopyReport & { whole?: boolean })[] = []
  for (const [i, path] of dataDirectoriesIn(target).entries()) {
    const whole = check === true ? isWhole(await checkDirectory(path, output)) : undefined
    copies.push({ ...reports[i], whole })
    const verdict = whole === undefined ? '' : whole ? '; verified' : '; damaged, see: millrace check'
    if (json !== true) output.out(`${reportText(path, reports[i])}${verdict}\n`)
    const { purgeFailure } = reports[i]
    if (purgeFailure !== undefined) output.err(unpurgedText(path, purgeFailure))
  }
  const whole = check && copies.every(copy => copy.whole)
  if (json === true)
    output.out(`${JSON.stringify({ folder, target, ...(isHost ? { shards: copies, whole } : copies[0]) })}\n`)
  if (whole === false) return STATUS_CORRUPT
  return reports.some(({ purgeFailure }) => purgeFailure !== undefined) ? STATUS_UNPURGED : 0
})

export const restoreTool = tool('restore', {
  summary: 'Makes a data folder out of a backup or an archive.',
  '<backup>': 'what backup made, or an archive-dir',
  '<folder>': 'the new data folder',
  '--no-check': 'does not verify the backup first',
  ...POINT_OPTIONS,
}).action(async ([backup, folder], flags, output) => {
  const isHost = isHostDirectory(backup)
  if (isArchiveRestore(backup, flags)) {
    if (isHost)
      throw new UsageError(`${backup} is a host's folder or a backup, which holds one moment. Name an archive.`)
    const plans = await findPoint(backup, flags, output)
    const restored = await buildRestored(folder, draft => restorePoint(plans, draft, flags, output))
    output.out(`${folder}: ${restored}\n`)
    output.err(`note: ${RETENTION_PAUSED}\n`)
    return
  }
  if (flags.check === true) for (const path of dataDirectoriesIn(backup)) await refuseCorrupt(path, output)
  const copy = (from: string, to: string): Promise<CopyReport> => restoreDirectory(from, to, output)
  const reports = isHost ? await copyHost(backup, folder, copy) : [await copy(backup, folder)]
  for (const [i, path] of dataDirectoriesIn(folder).entries()) output.out(`${reportText(path, reports[i])}\n`)
  output.err(`note: ${RETENTION_PAUSED}\n`)
})

function dataDirectoriesIn(folder: string): string[] {
  return isHostDirectory(folder) ? shardsOf(folder).map(name => join(folder, name)) : [folder]
}

function reportText(path: string, { storeBytes, records, slots }: CopyReport): string {
  const ofCluster = slots === undefined ? '' : `; slots ${slots || 'none'}`
  return `${path}: ${storeBytes} bytes of the store, ${records} journal records behind it${ofCluster}`
}

async function refuseCorrupt(backup: string, output: ToolOutput): Promise<void> {
  if (isUsable(await checkDirectory(backup, output))) return
  throw new UsageError(
    `The backup ${backup} is damaged: millrace check says where, and millrace check --repair makes a new folder of ` +
      'what is whole.',
  )
}
