// The faults that the history checker injects into a shard of three nodes. Each leaves a whole copy.
// When a fault's function has returned, its partitions are healed and the nodes resumed or restarted.

import type { Seeded } from '../../support/seeded.js'
import type { ClusterNode, TestCluster } from '../harness.js'
import type { Parties } from '../network.js'
import type { StreamWorkload } from './workload.js'

export interface Target {
  readonly cluster: TestCluster
  readonly primary: ClusterNode
  readonly replicas: readonly ClusterNode[]
  readonly stream: StreamWorkload
  readonly random: Seeded
  /** Adds to a figure of the run's summary. */
  count(what: string, amount?: number): void
  /** The node may reply with this error code until the load is stopped. */
  excuse(node: ClusterNode, code: string): void
  /** All nodes and etcd members but these. */
  others(...nodes: ClusterNode[]): Parties
  block(from: Parties, to: Parties): void
  partition(side: Parties, otherSide: Parties): void
  /** Sleeps for a random number of node timeouts in this range. */
  wait(min: number, max: number): Promise<void>
  /** While restarted nodes wait for the others; sometimes for longer than an election does. */
  waitAlone(): Promise<void>
  /** Until another node acknowledges a write. */
  failover(): Promise<void>
  /** Until any node acknowledges a new write. */
  progress(): Promise<void>
}

export type Fault = (target: Target) => Promise<unknown>

/** The shard must fail over while the fault lasts. */
export const PRIMARY_FAULTS: Record<string, Fault> = {
  kill: ({ primary, failover }) => Promise.all([primary.kill(), failover()]),
  pause: ({ primary, failover }) => Promise.all([primary.pause(), failover()]),
  isolate: ({ primary, partition, others, failover }) =>
    Promise.all([partition([primary], others(primary)), failover()]),
  'block-outbound': ({ primary, block, others, failover }) =>
    Promise.all([block([primary], others(primary)), failover()]),
  'block-inbound': ({ primary, block, others, failover }) =>
    Promise.all([block(others(primary), [primary]), failover()]),
  wipe: ({ primary, failover }) => Promise.all([primary.wipe().then(() => primary.start()), failover()]),
  'kill-with-lagging-replica': async ({ primary, replicas, block, wait, failover }) => {
    block([primary], [replicas[0]])
    await wait(0.1, 0.5)
    await Promise.all([primary.kill(), failover()])
  },
}

/** The shard may fail over, keep its primary, or refuse writes while the fault lasts. */
export const OTHER_FAULTS: Record<string, Fault> = {
  'cut-from-replicas': ({ primary, replicas, partition, progress }) =>
    Promise.all([partition([primary], replicas), progress()]),
  'cut-from-etcd': async ({ cluster, primary, replicas, partition, wait }) => {
    // Its transaction to drop the replica reaches etcd long after it has timed out.
    partition([primary], [...cluster.etcd.members, replicas[0]])
    await wait(2, 4)
  },
  'isolate-with-replica': async ({ primary, replicas: [replica], partition, others, wait }) => {
    partition([primary, replica], others(primary, replica))
    await wait(2, 4)
    await primary.kill()
  },
  'kill-with-stale-replica': async ({ primary, replicas, progress }) => {
    await replicas[0].kill()
    await progress()
    await Promise.all([primary.kill(), replicas[0].start()])
    await progress()
  },
  'kill-with-wiped-replica': async ({ primary, replicas, progress }) => {
    await Promise.all([primary.kill(), replicas[0].wipe()])
    await replicas[0].start()
    await progress()
  },
  'kill-during-election': async ({ primary, replicas, wait }) => {
    primary.pause()
    await wait(0.8, 1.3)
    await replicas[0].kill()
  },
  'pause-briefly': ({ primary, wait }) => Promise.all([primary.pause(), wait(0.7, 1.4)]),
  restart: ({ primary }) => primary.kill(),
  'kill-all': ({ primary, replicas }) => Promise.all([primary, ...replicas].map(node => node.kill())),
  handover: ({ cluster, replicas }) => cluster.cli('failover', replicas[0].address),
  'kill-during-handover': async ({ cluster, primary, replicas, wait }) => {
    await cluster.cli('failover', '--timeout', '0', replicas[0].address)
    await primary.kill()
    await wait(0, 2)
  },
}
