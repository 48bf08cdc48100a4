// `millrace backup` and `millrace restore`: a consistent copy of a data directory, and back. Backing up asks nothing of
// a running server and does not stop it; restoring verifies the copy first and makes a new directory.

import { systemClock } from '../../base/clock.js'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput, ToolRun } from '../../base/tool.js'
import { addPointOptions, findPoint, isArchiveRestore } from './archive-point.js'
import type { PointFlags } from './archive-point.js'
import { restorePoint } from './archive-restore.js'
import { isUsable, isWhole, STATUS_CORRUPT } from './check.js'
import { checkDirectory } from './directory-check.js'
import { copyDirectory, buildDirectory } from './directory-copy.js'
import type { CopyReport } from './directory-copy.js'
import { parsed, toolCommand } from './tool-arguments.js'

interface Options {
  readonly json?: boolean
  readonly check?: boolean
}

export const backupTool: ToolRun = async (argv, output) => {
  const command = toolCommand('backup', 'Copies a data folder consistently; a server may be using it.', output)
    .argument('<folder>', 'the data folder')
    .argument('<target>', 'where the copy goes: a new folder')
    .option('--check', 'verifies the whole copy afterwards')
    .option('--json', 'the report as JSON')
  if (!parsed(command, argv)) return 0
  const [folder, target] = command.args
  const { check, json } = command.opts<Options>()
  const report = await copyDirectory(folder, target, output, systemClock)
  const whole = check === true ? isWhole(await checkDirectory(target, output, systemClock)) : undefined
  if (json === true) output.out(`${JSON.stringify({ folder, target, ...report, whole })}\n`)
  else {
    output.out(`${target}: ${report.storeBytes} bytes of the store, ${report.records} journal records behind it`)
    output.out(slotsText(report))
    output.out(whole === undefined ? '\n' : whole ? '; verified\n' : '; damaged, see: millrace check\n')
  }
  return whole === false ? STATUS_CORRUPT : 0
}

export const restoreTool: ToolRun = async (argv, output) => {
  const command = toolCommand('restore', 'Makes a data folder out of a backup or an archive.', output)
    .argument('<backup>', 'what backup made, or an archive-dir')
    .argument('<folder>', 'the new data folder')
    .option('--no-check', 'does not verify the backup first')
  if (!parsed(addPointOptions(command), argv)) return 0
  const [backup, folder] = command.args
  const flags = command.opts<Options & PointFlags>()
  if (isArchiveRestore(backup, flags)) {
    const plans = await findPoint(backup, flags, output)
    const restored = await buildDirectory(folder, draft => restorePoint(plans, draft, flags, output))
    output.out(`${folder}: ${restored}\n`)
    return 0
  }
  if (flags.check === true) await refuseCorrupt(backup, output)
  const report = await copyDirectory(backup, folder, output, systemClock)
  const { storeBytes, records } = report
  output.out(`${folder}: ${storeBytes} bytes of the store, ${records} journal records behind it${slotsText(report)}\n`)
  return 0
}

function slotsText({ slots }: CopyReport): string {
  return slots === undefined ? '' : `; slots ${slots || 'none'}`
}

async function refuseCorrupt(backup: string, output: ToolOutput): Promise<void> {
  if (isUsable(await checkDirectory(backup, output, systemClock))) return
  throw new UsageError(
    `The backup ${backup} is damaged: millrace check says where, and millrace check --repair makes a new folder of ` +
      'what is whole.',
  )
}
