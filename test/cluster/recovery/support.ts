// What the tests of evidence, recovery and health share.

import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { hashSlot } from 'millrace-shared/hash-slot'
import { until } from '../harness.js'
import type { ClusterNode, TestCluster } from '../harness.js'

/** No timeout fires unless a case shortens it. */
export const PATIENT = ['--cluster-node-timeout', '3600000']
export const LONG = { timeout: 600_000 }

export const shows = (node: ClusterNode, field: string, value: RegExp | string | number) =>
  until(`${node.name} shows ${field}:${value}`, async () => {
    const shown = (await node.info())[field]
    return value instanceof RegExp ? value.test(shown) : shown === String(value)
  })

export const setTimeouts = (nodes: readonly ClusterNode[], ms: number) =>
  Promise.all(nodes.map(node => node.call('CONFIG', 'SET', 'cluster-node-timeout', ms)))

export const killAll = (nodes: readonly ClusterNode[], signal?: NodeJS.Signals) =>
  Promise.all(nodes.map(node => node.kill(signal)))

export const startAll = (nodes: readonly ClusterNode[]) => Promise.all(nodes.map(node => node.start()))

export async function add(cluster: TestCluster, key: string, count: number, value = 'v'): Promise<string[]> {
  const first = await cluster.call<string>(key, 'XADD', key, '*', 'f', value)
  const primary = await cluster.primaryOf(key)
  const rest = Array.from({ length: count - 1 }, () => primary.call<string>('XADD', key, '*', 'f', value))
  return [first, ...(await Promise.all(rest))]
}

export async function idsOf(cluster: TestCluster, key: string): Promise<string[]> {
  return (await cluster.call<string[][]>(key, 'XRANGE', key, '-', '+')).map(([id]) => id)
}

export async function must(cluster: TestCluster, subcommand: string, ...args: string[]): Promise<string> {
  const { status, out, err } = await cluster.cli(subcommand, ...args)
  if (status !== 0) throw new Error(out + err)
  return out
}

export const move = (cluster: TestCluster, key: string, to: ClusterNode) =>
  must(cluster, 'rebalance', '--slots', String(hashSlot(key)), '--to', to.address)

export const statusOf = async (cluster: TestCluster) => JSON.parse((await cluster.cli('status', '--json')).out)

/** Unlike cpSync(), this skips the 128 MB that etcd preallocates. */
const copyEtcd = (from: string, to: string) => execFileSync('cp', ['-aT', '--sparse=always', from, to])

/** Copies the data of the one etcd member, and returns how to put that back. */
export async function snapshot(cluster: TestCluster): Promise<() => Promise<void>> {
  const [member] = cluster.etcd.members
  const copy = `${member.dir}.${(await cluster.topology()).revision}`
  await member.kill('SIGTERM')
  copyEtcd(member.dir, copy)
  await member.start()
  return () => replaceEtcd(cluster, copy)
}

/** With nothing, unless a copy is given. */
export async function replaceEtcd(cluster: TestCluster, copy?: string): Promise<void> {
  const [member] = cluster.etcd.members
  await member.kill()
  rmSync(member.dir, { recursive: true })
  if (copy !== undefined) copyEtcd(copy, member.dir)
  await member.start()
  await cluster.topology()
}
