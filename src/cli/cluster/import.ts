// `millrace cluster import`: loads Redis' files into a temporary directory, copies each key to its shard, and compares.
// The cluster is not changed unless all files could be read.

import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempDisposableSync } from 'node:fs'
import type { DisposableTempDir } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '../../base/errors.js'
import { orExplain } from '../../base/failures.js'
import { silentLog } from '../../base/log.js'
import type { ToolOutput } from '../../base/tool.js'
import { startServer } from '../../index.js'
import { withRuntimeTuning } from '../../runtime/tuning.js'
import type { ImportRun } from '../admin/import-run.js'
import { serverTarget } from '../admin/tool-connection.js'
import { sourceFiles } from '../../server/import/import-source.js'
import { Endpoint } from '../admin/endpoint.js'
import { IMPORT_OPTIONS, importRun, interruptible } from '../admin/import-run.js'
import { Verification } from '../admin/verify.js'
import { ServerPair } from '../admin/verify-pair.js'
import { subcommand } from './admin.js'
import type { ClusterAdmin } from './admin.js'
import { copyKeys } from './key-copy.js'
import { LOOPBACK } from './local-process.js'

export const importCommand = subcommand('import', {
  summary: 'Spreads the files of Redis, Valkey or their clusters over the shards, and verifies the result.',
  '<source...>': "one RDB file for each of Redis' shards, or a single RDB file, AOF or appendonlydir",
  '--replace': 'the cluster may have data; keys and libraries of the same name are replaced',
  '--temp-dir <directory>': "where to keep a copy of all data meanwhile (default: the system's)",
  ...IMPORT_OPTIONS,
}).action(async (admin, sources, { replace = false, tempDir = tmpdir(), ...flags }) => {
  const { output } = admin
  const origin = sources.length > 1 ? 'shards' : 'server'
  const run = importRun(sources.flatMap(sourceFiles), flags, output, origin)
  const withCluster = async <T>(use: (cluster: Endpoint) => Promise<T>): Promise<T> => {
    using cluster = await connectCluster(admin)
    return await use(cluster)
  }
  if (!replace) await withCluster(refuseData)
  const makeScratch = (): DisposableTempDir => mkdtempDisposableSync(join(tempDir, 'millrace-import-'))
  using scratch = orExplain(makeScratch, why => `--temp-dir: ${why}`)
  const dir = join(scratch.path, 'data')
  mkdirSync(dir)
  return await interruptible(async signal => {
    await load(run, dir, output, signal)
    await withCluster(cluster => copyKeys(dir, cluster, output, signal)).catch((error: Error) => {
      if (!(error instanceof UsageError)) throw error
      throw new UsageError(`${error.message.replace(/\.$/, '')}. Run the command again with --replace`)
    })
    output.out('Copied all keys; verifying\n')
    return withCluster(cluster => {
      signal.addEventListener('abort', () => cluster[Symbol.dispose]())
      return verify(dir, run.values.memoryBudget, cluster, replace, output)
    })
  })
})

async function connectCluster(admin: ClusterAdmin): Promise<Endpoint> {
  const topology = await admin.topology()
  const { primary } = topology.shardOfSlot(0)!
  return Endpoint.connect(admin.targetOf(admin.addressOf(topology.nodes.get(primary)!)), true)
}

async function refuseData({ nodes }: Endpoint): Promise<void> {
  const infos = await Promise.all(nodes.map(node => node.info('keyspace', 'memory'))).catch((error: Error) => {
    throw new UsageError(error.message)
  })
  const held = [
    ...(infos.some(info => /^db\d+:keys=[1-9]/m.test(info)) ? ['keys'] : []),
    ...(infos.some(info => /^number_of_libraries:[1-9]/m.test(info)) ? ['function libraries'] : []),
  ]
  if (held.length === 0) return
  throw new UsageError(
    `the cluster has ${held.join(' and ')}; --replace adds to them, and replaces those of the same name`,
  )
}

async function load(run: ImportRun, dir: string, output: ToolOutput, signal: AbortSignal): Promise<void> {
  const { keys, libraries, databases, skipped } = await withRuntimeTuning(true, () => run.into(dir, signal))
  if (databases > 1) throw new UsageError(`database ${databases - 1} has keys, but a cluster has only database 0`)
  output.out(`Read ${keys} keys and ${libraries} function libraries from ${run.bytes} bytes\n`)
  for (const [what, count] of Object.entries(skipped)) output.out(`Skipped ${what}: ${count}\n`)
}

/** Serves `dir` to this process alone. Resolves with the exit status. */
async function verify(
  dir: string,
  memoryBudget: number,
  cluster: Endpoint,
  secondMayHaveMore: boolean,
  output: ToolOutput,
): Promise<number> {
  const pass = randomBytes(32).toString('hex')
  const log = silentLog()
  const server = await startServer({ dir, bind: [LOOPBACK], port: 0, requirepass: pass, memoryBudget, log })
  try {
    const target = serverTarget({ host: LOOPBACK, port: String(server.port), pass })
    using files = await Endpoint.connect(target, false)
    const pair = new ServerPair([files, cluster], ['the source', 'the cluster'])
    return await new Verification(pair, { retries: '3', secondMayHaveMore }, output).run()
  } finally {
    await server.close({ save: false })
  }
}
