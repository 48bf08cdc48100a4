// Replaces the data of all etcd members by a snapshot or by nothing, and then does what an operator would.

import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { promisify } from 'node:util'
import { findOnPath } from '../../../src/cli/cluster/local-process.js'
import type { Topology } from '../../../src/cluster/topology.js'
import { needsEtcd, until } from '../harness.js'
import type { ClusterNode, TestCluster } from '../harness.js'
import { askEtcd, etcdLeader } from './etcd-faults.js'
import type { Target } from './faults.js'

export const needsEtcdctl = { skip: needsEtcd.skip || (!findOnPath('etcdctl') && 'etcdctl is not installed') }

export const RESTORES = {
  /** With 'after-empty', the nodes see an empty etcd before the snapshot. */
  etcd: ['plain', 'bumped', 'after-empty', 'empty'],
  /** 'any' is one of all that the run has taken. */
  snapshot: ['before-faults', 'any', 'after-faults'],
  nodes: ['running', 'restarted'],
} as const

export type Restore = { readonly [Name in keyof typeof RESTORES]: (typeof RESTORES)[Name][number] }

interface Scene extends Pick<Target, 'cluster' | 'wait' | 'waitAlone' | 'count'> {
  readonly file: string
  /** The nodes that missed the latest failovers. They come back first. */
  readonly stale: readonly ClusterNode[]
  /** Ends their partitions. */
  heal(): void
  log(line: string): void
}

const MEMBER_FLAGS = /^--(name|data-dir|initial-cluster|initial-advertise-peer-urls)=/
const PUTS_AT_ONCE = 50

const etcdctl = (...args: string[]): Promise<unknown> =>
  promisify(execFile)('etcdctl', args, { env: { PATH: process.env.PATH, ETCDCTL_API: '3' } })

export async function saveSnapshot(cluster: TestCluster, file: string): Promise<void> {
  await until('etcd saves a snapshot', async () =>
    etcdctl('snapshot', 'save', `--endpoints=127.0.0.1:${(await etcdLeader(cluster)).port}`, file),
  )
}

export async function restoreEtcd({ etcd, nodes }: Restore, scene: Scene): Promise<void> {
  const { cluster, stale, wait, waitAlone, count } = scene
  const bringBack = (some: readonly ClusterNode[]) => Promise.all(some.flatMap(node => [node.resume(), node.start()]))
  const steps = etcd === 'after-empty' ? (['empty', 'plain'] as const) : [etcd]
  let latest: Topology | undefined
  let restored: Topology | undefined
  for (const step of steps) {
    if (nodes === 'restarted') await Promise.all(cluster.nodes.map(node => node.kill()))
    const reconnect = cluster.network.partition(cluster.nodes, cluster.etcd.members)
    latest ??= await cluster.topology()
    await replaceData(cluster, step === 'empty' ? undefined : scene.file)
    if (step === 'bumped') await bumpRevision(cluster, latest.revision)
    restored = await cluster.topology()
    reconnect()
    scene.heal()
    await bringBack(stale)
    if (nodes === 'restarted' && step === steps.at(-1)) await waitAlone()
    await bringBack(cluster.nodes)
    await wait(1.5, 2.5)
  }
  count('etcd restores')
  if (outline(restored!) === outline(latest!)) return
  await recover(scene)
  count('etcd restores that needed recover')
}

/** A snapshot that has the latest of these needs no operator. */
function outline({ shards, ranges }: Topology): string {
  return JSON.stringify([Array.from(shards.values(), ({ id, epoch }) => [id, epoch]), ranges])
}

async function replaceData(cluster: TestCluster, file: string | undefined): Promise<void> {
  const { members } = cluster.etcd
  await Promise.all(members.map(member => member.kill()))
  await Promise.all(
    members.map(async member => {
      rmSync(member.dir, { recursive: true })
      if (file) await etcdctl('snapshot', 'restore', file, ...member.command.filter(flag => MEMBER_FLAGS.test(flag)))
      await member.start()
    }),
  )
  cluster.reopenStore()
}

/** As `--bump-revision --mark-compacted` of later etcd versions does: the records keep their old revisions. */
async function bumpRevision(cluster: TestCluster, past: number): Promise<void> {
  await until('the revision is bumped', async () => {
    const leader = await etcdLeader(cluster)
    const put = async () => Number((await askEtcd(leader, 'kv/put', { key: btoa('/bump') })).header.revision)
    let revision = 0
    while (revision <= past + PUTS_AT_ONCE) {
      revision = Math.max(...(await Promise.all(Array.from({ length: PUTS_AT_ONCE }, put))))
    }
    return askEtcd(leader, 'kv/compaction', { revision })
  })
}

async function recover({ cluster, log }: Scene): Promise<void> {
  const addresses = cluster.nodes.map(({ address }) => address)
  const { status, text } = await until('recover succeeds', async () => {
    const { status, out, err } = await cluster.cli('recover', '--yes', ...addresses)
    if (status === 0 || err.includes('--force')) return { status, text: out + err }
    log(`recover failed and is repeated: ${err.trim()}`)
    throw new Error(out + err)
  })
  if (status !== 0) throw new Error(`recover needs --force although all nodes are up:\n${text}`)
}
