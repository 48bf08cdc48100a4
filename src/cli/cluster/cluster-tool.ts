// `millrace cluster`: picks the subcommand, and reports its failure in one line.

import { UsageError } from '../../base/errors.js'
import type { ToolOutput, ToolRun } from '../../base/tool.js'
import { EtcdError } from '../../cluster/etcd/gateway.js'
import { parsed, toolCommand } from '../admin/tool-arguments.js'
import { addCommand } from './add.js'
import { addAdminOptions, ClusterAdmin } from './admin.js'
import type { AdminFlags, Subcommand } from './admin.js'
import { createCommand } from './create.js'
import { DEV_SUMMARY, devTool } from './dev.js'
import { failoverCommand } from './failover.js'
import { importCommand } from './import.js'
import { rebalanceCommand } from './rebalance.js'
import { recoverCommand } from './recover.js'
import { removeCommand } from './remove.js'
import { statusCommand } from './status.js'

const SUBCOMMANDS: readonly Subcommand[] = [
  createCommand,
  statusCommand,
  addCommand,
  removeCommand,
  rebalanceCommand,
  failoverCommand,
  recoverCommand,
  importCommand,
]

const HOST_SUMMARY = 'Runs a shard for each core of this machine, in production.'

export const clusterTool: ToolRun = async ([name, ...argv], output) => {
  if (name === 'dev') return devTool(argv, output)
  if (name === 'host') return (await import('./host/host-tool.js')).hostTool(argv, output)
  const subcommand = SUBCOMMANDS.find(one => one.name === name)
  if (subcommand !== undefined) return run(subcommand, argv, output)
  const all = [...SUBCOMMANDS, { name: 'host', summary: HOST_SUMMARY }, { name: 'dev', summary: DEV_SUMMARY }]
  if (!['--help', '-h', 'help'].includes(name)) {
    throw new UsageError(`cluster: expected ${all.map(one => one.name).join('|')}. See: millrace cluster --help`)
  }
  const lines = all.map(one => `  ${one.name.padEnd(11)}${one.summary}\n`)
  output.out(`Usage: millrace cluster <command> [options]\n\n${lines.join('')}\nEach command takes --help.\n`)
  return 0
}

async function run(subcommand: Subcommand, argv: readonly string[], output: ToolOutput): Promise<number> {
  const command = toolCommand(`cluster ${subcommand.name}`, subcommand.summary, output)
  subcommand.configure(command)
  if (!parsed(addAdminOptions(command), argv)) return 0
  let admin: ClusterAdmin | undefined
  try {
    admin = new ClusterAdmin(command.opts<AdminFlags>(), output)
    return await subcommand.run(admin, command)
  } catch (error) {
    const { message } = error as Error
    const expected = error instanceof UsageError || error instanceof EtcdError || message === admin?.store.failure
    throw expected ? new UsageError(`cluster ${subcommand.name}: ${message}`) : error
  } finally {
    admin?.close()
  }
}
