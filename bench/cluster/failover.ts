// npm run bench -- cluster: the time until writes resume after the loss of a primary. Everything runs on this machine
// with default settings and a three-member etcd.

import { NodeClient } from '../../test/cluster/client.js'
import { needsEtcd, startCluster, until, withTeardown } from '../../test/cluster/harness.js'
import type { ClusterNode } from '../../test/cluster/harness.js'
import type { Teardown } from '../../test/support/temp-dir.js'
import { UsageError } from '../harness/benchmark.js'
import type { Benchmark, Output } from '../harness/benchmark.js'
import { median } from '../harness/figures.js'
import { onlyOption, option, whole } from '../harness/options.js'

const LAYOUT = { replicas: 2, etcdMembers: 3, etcdArgs: ['--unsafe-no-fsync=false'] }
const KEY = 's'

async function measure(t: Teardown, rounds: number, output: Output): Promise<void> {
  const cluster = await startCluster(t, { ...LAYOUT, proxied: true })
  let heal: (() => void) | undefined
  const faults: Record<string, (primary: ClusterNode) => unknown> = {
    'kill -9': primary => primary.kill(),
    SIGSTOP: primary => primary.pause(),
    partition: primary => (heal = cluster.network.partition([primary], [...cluster.nodes, ...cluster.etcd.members])),
    '`cluster failover`': primary => cluster.cli('failover', primary.address),
  }
  for (const [name, inject] of Object.entries(faults)) {
    const seconds: number[] = []
    while (seconds.length < rounds) {
      const [primary, ...replicas] = cluster.nodesOf(await cluster.shardOf(KEY))
      const clients = replicas.map(({ port }) => new NodeClient(port))
      await primary.call('XADD', KEY, '*', 'f', 'v')
      const startMs = performance.now()
      const injected = inject(primary)
      await until('writes resume', () => Promise.any(clients.map(client => client.call('XADD', KEY, '*', 'f', 'v'))))
      seconds.push((performance.now() - startMs) / 1000)
      await injected
      for (const client of clients) client.close()
      heal?.()
      primary.resume()
      await primary.start()
      await cluster.healthy()
    }
    output.row(name, median(seconds).toFixed(2), Math.max(...seconds).toFixed(2))
  }
}

export const benchmark: Benchmark<{ rounds: number }> = {
  options: [onlyOption(['resume']), option('--rounds <n>', 'per fault', whole, 3)],
  columns: ['Loss of the primary', 'Writes resume after, median s', 'Longest, s'],
  async run({ rounds }, output) {
    if (needsEtcd.skip) throw new UsageError(needsEtcd.skip)
    await withTeardown(t => measure(t, rounds, output))
  },
}
