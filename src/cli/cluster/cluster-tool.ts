// `millrace cluster`: picks the subcommand.

import { UsageError } from '../../base/errors.js'
import type { ToolRun } from '../../base/tool.js'
import { addCommand } from './add.js'
import { createCommand } from './create.js'
import { DEV_SUMMARY, devTool } from './dev.js'
import { failoverCommand } from './failover.js'
import { importCommand } from './import.js'
import { rebalanceCommand } from './rebalance.js'
import { recoverCommand } from './recover.js'
import { removeCommand } from './remove.js'
import { statusCommand } from './status.js'

const hostTool: ToolRun = async (argv, output) => (await import('./host/host-tool.js')).hostTool(argv, output)

const SUBCOMMANDS = [
  createCommand,
  statusCommand,
  addCommand,
  removeCommand,
  rebalanceCommand,
  failoverCommand,
  recoverCommand,
  importCommand,
  { name: 'host', summary: 'Runs a shard for each core of this machine, in production.', run: hostTool },
  { name: 'dev', summary: DEV_SUMMARY, run: devTool },
]

export const clusterTool: ToolRun = async ([name, ...argv], output) => {
  const subcommand = SUBCOMMANDS.find(one => one.name === name)
  if (subcommand !== undefined) return subcommand.run(argv, output)
  if (!['--help', '-h', 'help'].includes(name)) {
    throw new UsageError(
      `cluster: expected ${SUBCOMMANDS.map(one => one.name).join('|')}. See: millrace cluster --help`,
    )
  }
  const lines = SUBCOMMANDS.map(one => `  ${one.name.padEnd(11)}${one.summary}\n`)
  output.out(`Usage: millrace cluster <command> [options]\n\n${lines.join('')}\nEach command takes --help.\n`)
  return 0
}
