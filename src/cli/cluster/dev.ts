// `millrace cluster dev`: runs etcd and a cluster on loopback until it is interrupted.

import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { UsageError } from '../../base/errors.js'
import { orExplain } from '../../base/failures.js'
import type { ToolOutput } from '../../base/tool.js'
import { readCommandLine } from '../../config/command-line.js'
import { withEnvironmentDefaults } from '../../config/environment.js'
import { wholeNumber } from '../admin/tool-connection.js'
import { DirectoryLock } from '../../storage/lock.js'
import { tool } from '../admin/tool-arguments.js'
import { ClusterAdmin } from './admin.js'
import { createCluster, REPLICAS_MAX, untilServing } from './create.js'
import { isHostDirectory } from './host/directory.js'
import { ETCD_READY, etcdArguments, listenFault, LOOPBACK, requireEtcd } from './local-process.js'
import { formatStatus, readStatus } from './status.js'
import { stopCluster, supervisedNode, SupervisedProcess } from './supervisor.js'

export const DEV_SUMMARY = 'Runs etcd and a cluster on this machine, until Ctrl-C.'

const NODES_MAX = 64
const FIRST_PORT = 7000
const PORT_MAX = 65_535
/** Long enough for a replica to take over. */
const BACKOFF = { firstMs: 10_000, maxMs: 10_000 }
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

interface Plan {
  readonly etcdProgram: string
  readonly dir: string
  /** Of the first node. The other nodes and etcd's two ports follow. */
  readonly port: number
  readonly nodes: number
  readonly replicas: number
  readonly directives: readonly string[]
  readonly stopSignal: NodeJS.Signals
}

export const devTool = tool('cluster dev', {
  summary: DEV_SUMMARY,
  '[directives...]': 'for every node, after --, such as: -- --appendfsync always',
  '--shards <n>': { help: 'number of shards', default: '3' },
  '--replicas <n>': { help: 'replicas per shard', default: '2' },
  '--port <n>': `the first of consecutive ports (default: free ones from ${FIRST_PORT})`,
  '--dir <dir>': 'keep the cluster here between runs (default: a temporary directory)',
}).action(async (directives, flags, output) => {
  const replicas = wholeNumber('--replicas', flags.replicas, REPLICAS_MAX)
  if (flags.dir !== undefined && isHostDirectory(flags.dir))
    throw new UsageError(`cluster dev: ${flags.dir} is the directory of 'millrace cluster host'`)
  const existing = existingNodes(flags.dir)
  const nodes = existing.length || wholeNumber('--shards', flags.shards, NODES_MAX) * (replicas + 1)
  if (nodes < 1 || nodes > NODES_MAX) throw new UsageError(`cluster dev: it runs 1 to ${NODES_MAX} nodes, not ${nodes}`)
  const etcdProgram = orExplain(requireEtcd, why => `cluster dev: ${why}`)
  const port = await findPorts(wholeNumber('--port', flags.port ?? '0', PORT_MAX - nodes - 1), nodes + 2)
  if (existing.some(home => DirectoryLock.isHeld(home)))
    throw new UsageError(`cluster dev: the cluster in ${flags.dir} is already running`)
  if (existing.length > 0) output.err(`Restarting the ${nodes} nodes in ${flags.dir}, in their existing layout\n`)
  const dir = resolve(flags.dir ?? mkdtempSync(join(tmpdir(), 'millrace-cluster-')))
  const stopSignal = flags.dir === undefined ? 'SIGKILL' : 'SIGTERM'
  try {
    await runCluster({ etcdProgram, dir, port, nodes, replicas, directives, stopSignal }, output)
  } catch (error) {
    throw new UsageError(`cluster dev: ${(error as Error).message}`)
  } finally {
    if (flags.dir === undefined) rmSync(dir, { recursive: true, force: true })
  }
})

/** The data directories that an earlier run left. */
function existingNodes(dir: string | undefined): string[] {
  if (dir === undefined || !existsSync(dir)) return []
  return readdirSync(dir).flatMap(name => (/^node\d+$/.test(name) ? join(dir, name) : []))
}

/** The first of `count` free ports, which is `wanted` unless that is 0. */
async function findPorts(wanted: number, count: number): Promise<number> {
  let first = wanted || FIRST_PORT
  for (let port = first; port < first + count; port++) {
    const error = await listenFault(LOOPBACK, port)
    if (error === undefined) continue
    if (wanted !== 0 || port + count > PORT_MAX) throw new UsageError(`cluster dev: ${error.message}`)
    first = port + 1
  }
  return first
}

async function runCluster(plan: Plan, output: ToolOutput): Promise<void> {
  const { etcdProgram, dir, port, directives } = plan
  const interrupted = new Promise(done => SIGNALS.forEach(signal => process.on(signal, done)))
  const [url, peerUrl] = [0, 1].map(i => `http://${LOOPBACK}:${port + plan.nodes + i}`)
  const supervision = { backoff: BACKOFF, mustStart: true, report: (message: string) => output.err(`${message}\n`) }
  const etcdCommand = [etcdProgram, ...etcdArguments(join(dir, 'etcd'), url, peerUrl)]
  const etcd = new SupervisedProcess('etcd', etcdCommand, ETCD_READY, supervision)
  const pass = directives.find((_, i) => directives[i - 1] === '--requirepass')
  const nodes = Array.from({ length: plan.nodes }, (_, i) => {
    const home = join(dir, `node${i}`)
    const place = ['--bind', LOOPBACK, '--port', String(port + i), '--dir', home]
    const words = [
      [...place, '--logfile', `${home}.log`],
      ['--cluster-enabled', 'yes', '--cluster-etcd', url, '--memory-budget', '256mb', '--shutdown-timeout', '0'],
      pass === undefined ? [] : ['--masterauth', pass],
      directives,
    ]
    const commandLine = withEnvironmentDefaults(
      readCommandLine(words.flat(), () => ''),
      process.env,
    )
    mkdirSync(home, { recursive: true })
    return supervisedNode(`${LOOPBACK}:${port + i}`, { place, commandLine: () => commandLine }, supervision)
  })
  const admin = new ClusterAdmin({ etcd: url, pass }, output)
  const start = async (): Promise<void> => {
    await etcd.supervise()
    const exists = (await admin.store.refresh()).shards.size > 0
    await Promise.all(nodes.map(node => node.supervise()))
    const addresses = nodes.map(({ name }) => name)
    await (exists ? untilServing(admin) : createCluster(admin, addresses, plan.replicas))
    const all = [...nodes, etcd]
    const lines = [
      formatStatus(await readStatus(admin)),
      `Data and logs: ${dir}`,
      `Process ids:   ${all.map(({ name, pid }) => `${name.replace(`${LOOPBACK}:`, '')}=${pid}`).join(' ')}`,
      `Connect:       redis-cli -c -p ${port}`,
      `Inspect:       millrace cluster status --etcd ${url}`,
      'The cluster is ready. Press Ctrl-C to stop it.\n',
    ]
    output.out(lines.join('\n'))
  }
  try {
    await Promise.race([interrupted, start().then(() => interrupted)])
  } finally {
    admin.close()
    await stopCluster(nodes, etcd, plan.stopSignal)
  }
}
