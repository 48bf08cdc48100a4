// The faults of a shard's disks: unsynced data is dropped, space runs out, or the store is corrupt.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import type { Fault, Target } from './faults.js'
import { corruptStore, dropUnsynced } from './node-files.js'
import type { Mark } from './workload.js'

const NEVER_MS = 600_000
const SYNC_INTERVAL_MS = 1000
const REFILLS = 20

const shardOf = ({ primary, replicas }: Target): ClusterNode[] => [primary, ...replicas]

function configure(nodes: readonly ClusterNode[], name: string, value: string | number): Promise<unknown> {
  return Promise.all(
    nodes.map(node => until(`${node.name} sets ${name}`, () => node.call('CONFIG', 'SET', name, value))),
  )
}

function untilShown(node: ClusterNode, field: string): Promise<unknown> {
  return until(`${node.name} shows ${field}`, async () => (await node.call<string>('CLUSTER', 'INFO')).includes(field))
}

/** journal.mark is not synced with each write either, so it may be older or newer than the journal. */
async function losePower({ progress, random, count }: Target, nodes: readonly ClusterNode[]): Promise<void> {
  const marks = nodes.map(({ dir }) => join(dir, 'journal.mark')).filter(path => random.chance(0.5) && existsSync(path))
  const earlier = marks.map(path => readFileSync(path))
  await progress()
  await Promise.all(nodes.map(node => node.cutPower()))
  marks.forEach((path, i) => writeFileSync(path, earlier[i]))
  for (const { dir } of nodes) count('records dropped', dropUnsynced(dir, random))
  count('power losses', nodes.length)
}

/** The shard's nodes crash, and `node` loses acknowledged records without a reboot. Resolves with their number. */
export async function crashAndLoseTail(
  shard: readonly ClusterNode[],
  node: ClusterNode,
  { stream, random }: Pick<Target, 'stream' | 'random'>,
): Promise<number> {
  await configure([node], 'appendfsync', 'no')
  // A sync that was already scheduled must be over.
  await sleep(SYNC_INTERVAL_MS)
  await stream.mark(true)
  await Promise.all(shard.map(one => one.kill()))
  return dropUnsynced(node.dir, random)
}

/** The node is alone for a while. */
async function loseTail(target: Target, node: ClusterNode): Promise<void> {
  target.count('records dropped', await crashAndLoseTail(shardOf(target), node, target))
  target.count('lost tails')
  await node.start()
  await target.waitAlone()
}

async function exceedQuota({ excuse, count }: Target, node: ClusterNode): Promise<void> {
  excuse(node, 'MISCONF')
  await configure([node], 'max-disk-bytes', 1)
  await untilShown(node, 'cluster_disk_full:1')
  count('full quotas')
}

/** Another program takes all the space for a while, also what the node releases from its reserve. */
async function fillDisk({ excuse, count, wait }: Target, node: ClusterNode): Promise<void> {
  const { disk } = node
  if (disk === undefined) throw new Error('it needs small disks')
  excuse(node, 'MISCONF')
  // The node may take a part of what was free.
  const fill = (): Promise<unknown> => until(`the disk of ${node.name} is full`, () => (disk.fill(0), true))
  await fill()
  // A checkpoint ends the journal's segment and its preallocated space.
  await node.call('BGSAVE').catch(() => undefined)
  for (let i = 0; i < REFILLS; i++) await wait(1.5 / REFILLS, 3.5 / REFILLS).then(fill)
  count('full disks')
}

/** Resolves once the node's store holds the entry, which is to be corrupted. */
async function storeMark(target: Target, node: ClusterNode, buried: boolean): Promise<Mark> {
  // A packed stream may be Huffman-encoded, and then the store's file does not show the text.
  const [, packedMaxBytes] = await until(`${node.name} answers`, () => node.call('CONFIG', 'GET', 'packed-max-bytes'))
  await configure([node], 'packed-max-bytes', 0)
  const mark = await target.stream.mark(buried)
  // The consumer moves past it, or else its page would be read by the replay after the restart.
  if (buried) await target.progress()
  await target.stream.readMark(node, mark)
  await until(`${node.name} saves`, () => node.call('SAVE'))
  await configure([node], 'packed-max-bytes', packedMaxBytes)
  target.excuse(node, 'CORRUPT')
  target.count('corrupt stores')
  return mark
}

/** Leaves the node stopped. Resolves with the function that waits until it has been rebuilt. */
async function corrupt(target: Target, node: ClusterNode): Promise<() => Promise<void>> {
  const mark = await storeMark(target, node, target.random.chance(0.6))
  await node.kill()
  corruptStore(node.dir, mark.text)
  return () => target.stream.readMark(node, mark)
}

export const DISK_FAULTS: Record<string, Fault> = {
  'power-loss': target => losePower(target, [target.primary]),
  'power-loss-of-replicas': target => losePower(target, target.replicas),
  'power-loss-of-two': async target => {
    const { primary, replicas, waitAlone } = target
    await losePower(target, [primary, replicas[0]])
    // They must wait for the only whole member.
    await replicas[1].kill()
    await Promise.all([primary.start(), replicas[0].start()])
    await waitAlone()
  },
  'power-loss-of-all': async target => {
    await configure(shardOf(target), 'appendfsync', 'always')
    await losePower(target, shardOf(target))
  },
  'lose-tail': target => loseTail(target, target.primary),
  'lose-tail-of-replica': target => loseTail(target, target.replicas[0]),
  quota: async target => {
    await exceedQuota(target, target.primary)
    await target.wait(0.5, 1.5)
    await configure([target.primary], 'max-disk-bytes', 0)
  },
  'kill-with-replica-over-quota': async target => {
    const { primary, replicas, failover } = target
    await exceedQuota(target, replicas[0])
    await Promise.all([primary.kill(), failover()])
    await configure([replicas[0]], 'max-disk-bytes', 0)
  },
  corrupt: async target => {
    const { primary, replicas } = target
    // It is to be the primary still when it finds the corruption.
    await configure(replicas, 'cluster-node-timeout', NEVER_MS)
    const rebuilt = await corrupt(target, primary)
    await primary.start()
    await rebuilt()
  },
  'corrupt-while-running': async target => {
    const node = target.random.pick([target.primary, target.replicas[0]])
    corruptStore(node.dir, (await storeMark(target, node, true)).text)
    // Its cache has a good copy of the page, so only the scrub notices.
    const passes = async (): Promise<string> => (await node.info()).scrub_passes
    const before = await passes()
    await node.call('SCRUB')
    await until(`${node.name} has scrubbed`, async () => (await passes()) !== before)
  },
  'corrupt-replica': async target => {
    const rebuilt = await corrupt(target, target.replicas[0])
    await target.replicas[0].start()
    await rebuilt()
  },
  'kill-with-corrupt-replica': async target => {
    const { primary, replicas } = target
    const rebuilt = await corrupt(target, replicas[0])
    await Promise.all([primary.kill(), replicas[0].start()])
    await primary.start()
    await rebuilt()
  },
}

/** With real ENOSPC. They need a file system for each node. */
export const SMALL_DISK_FAULTS: Record<string, Fault> = {
  'fill-disk': async target => {
    await fillDisk(target, target.primary)
    if (target.random.chance(0.5)) await target.primary.kill()
    target.primary.disk!.release()
  },
  'kill-with-full-replica': async target => {
    const { primary, replicas, wait } = target
    await Promise.all([fillDisk(target, replicas[0]), wait(0.3, 1.5).then(() => primary.kill())])
    replicas[0].disk!.release()
  },
}
