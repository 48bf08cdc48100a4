// `millrace cluster status`: the records in etcd, combined with what each node reports.

import { UsageError } from '../../base/errors.js'
import { printable } from '../../base/printable.js'
import { RECOVER_ADVICE } from '../../cluster/evidence/guard.js'
import { SLOT_COUNT } from '../../cluster/records.js'
import { formatSpans } from '../../cluster/reshard/plan.js'
import type { Topology } from '../../cluster/topology.js'
import { subcommand } from './admin.js'
import type { ClusterAdmin } from './admin.js'
import { corruptPrimaryAdvice } from './corrupt-primary.js'
import { formatResharding, readResharding } from './slot-moves.js'
import type { ReshardingStatus } from './slot-moves.js'

/** Degraded: writes are accepted, but a node or etcd has a problem. Down: some writes are not. */
type Health = 'ok' | 'degraded' | 'down'

export interface NodeStatus {
  readonly id: string
  readonly address: string
  readonly role: 'primary' | 'replica' | 'spare'
  /** It holds a lease in etcd. */
  readonly online: boolean
  readonly inSync: boolean
  /** It takes all kinds of write. */
  readonly writable?: boolean
  readonly diskFull?: boolean
  readonly corrupt?: boolean
  /** Its evidence contradicts etcd, or another node's does. */
  readonly conflict?: boolean
  readonly etcd?: string
  readonly keysOutsideSlots?: number
  readonly keys?: number
  /** In journal records. */
  readonly offset?: number
  readonly lag?: number
  /** Why it did not answer, why its link to the primary is down, or what else is wrong with it. */
  readonly error?: string
}

interface ShardStatus {
  readonly id: string
  readonly state: Health
  readonly epoch: number
  readonly slots: readonly (readonly [from: number, to: number])[]
  /** The primary is first. */
  readonly nodes: readonly NodeStatus[]
  /** What to run, if the shard will not recover by itself. */
  readonly advice?: string
}

export interface ClusterStatus {
  readonly state: Health
  readonly slotsServed: number
  /** Read-only: no failover is possible. */
  readonly etcd: 'up' | 'read-only'
  readonly shards: readonly ShardStatus[]
  readonly spares: readonly NodeStatus[]
  readonly resharding?: ReshardingStatus
}

export const statusCommand = subcommand('status', {
  summary: 'Shows shards, slots, roles and lag; exits with 2 if any slot takes no writes.',
  '--json': 'the report as JSON',
  '--wait': 'wait until the state is ok, and fail after --timeout',
  '--if-exists': 'succeed without a report if the cluster has not been created',
}).action(async (admin, _, { json, wait, ifExists }) => {
  if (ifExists === true && isUncreated(await admin.store.refresh())) return 0
  const status = wait === true ? await untilState(admin, ['ok']) : await readStatus(admin)
  admin.output.out(json === true ? `${JSON.stringify(status)}\n` : formatStatus(status))
  return status.state === 'down' ? 2 : 0
})

/** Nodes that object to an empty etcd show that it has lost a cluster. */
export function isUncreated({ shards, presence }: Topology): boolean {
  return shards.size === 0 && [...presence.values()].every(({ conflict }) => conflict === undefined)
}

/** Resolves with the first report that has one of `states`. @throws UsageError after --timeout */
export async function untilState(admin: ClusterAdmin, states: readonly Health[]): Promise<ClusterStatus> {
  let status!: ClusterStatus
  await admin.until(async () => {
    status = await readStatus(admin)
    return states.includes(status.state) ? undefined : printable(`the cluster is ${status.state}: ${causeOf(status)}`)
  })
  return status
}

/** One of the reasons why the state is not ok, from a shard that is down if there is one. */
function causeOf({ etcd, shards, spares }: ClusterStatus): string {
  const suspects = shards.find(({ state }) => state === 'down')?.nodes ?? shards.flatMap(({ nodes }) => nodes)
  const node = suspects.find(one => !isWhole(one)) ?? spares.find(({ conflict }) => conflict)
  if (node !== undefined) return formatNode(node).trim().replace(/ +/g, ' ')
  return etcd === 'read-only' ? 'etcd takes no writes' : 'some slots have no shard'
}

function isWhole({ inSync, online, error }: NodeStatus): boolean {
  return inSync && online && error === undefined
}

/**
 * A shard's primary is its first node, and `advice` says what to run if it will not recover by itself. While etcd is
 * read-only, no failover is possible.
 */
export async function readStatus(admin: ClusterAdmin): Promise<ClusterStatus> {
  const topology = await admin.topology()
  if (admin.flags.tls !== true && [...topology.nodes.values()].every(({ port }) => port === 0)) {
    throw new UsageError('the nodes accept only TLS; use --tls')
  }
  const ids = new Set([...[...topology.shards.values()].flatMap(({ nodes }) => nodes), ...topology.nodes.keys()])
  const all = await Promise.all([...ids].map(id => readNode(admin, topology, id)))
  const reading = [...topology.shards.values()].map(async shard => {
    const primary = all.find(({ id }) => id === shard.primary)!
    const replicas = all.filter(node => node !== primary && shard.nodes.includes(node.id))
    const nodes = [primary, ...replicas.map(node => ({ ...node, lag: lagOf(primary, node) }))]
    const state: Health = primary.writable !== true ? 'down' : nodes.every(isWhole) ? 'ok' : 'degraded'
    const slots = topology.rangesOf(shard.id).map(({ from, to }) => [from, to] as const)
    const advice = await corruptPrimaryAdvice(admin, topology, nodes)
    return { id: shard.id, state, epoch: shard.epoch, slots, nodes, advice }
  })
  const shards = await Promise.all(reading)
  shards.sort((a, b) => (a.slots[0]?.[0] ?? SLOT_COUNT) - (b.slots[0]?.[0] ?? SLOT_COUNT))
  const served = shards.flatMap(({ state, slots }) => (state === 'down' ? [] : slots))
  const slotsServed = served.reduce((sum, [from, to]) => sum + to - from + 1, 0)
  const etcd = all.some(node => node.etcd === 'read-only') ? 'read-only' : 'up'
  const isOk = shards.every(shard => shard.state === 'ok') && etcd === 'up' && !all.some(node => node.conflict)
  const state: Health = slotsServed < SLOT_COUNT ? 'down' : isOk ? 'ok' : 'degraded'
  const spares = all.filter(({ role }) => role === 'spare')
  return { state, slotsServed, etcd, shards, spares, resharding: await readResharding(admin, topology) }
}

/** Without a link, the two journals may not be comparable. */
function lagOf({ offset: ahead }: NodeStatus, { offset, error }: NodeStatus): number | undefined {
  return ahead === undefined || offset === undefined || error !== undefined ? undefined : Math.max(0, ahead - offset)
}

async function readNode(admin: ClusterAdmin, topology: Topology, id: string): Promise<NodeStatus> {
  const record = topology.nodes.get(id)
  const shard = topology.shardOfNode(id)
  const node: NodeStatus = {
    id,
    address: record === undefined ? id : admin.addressOf(record),
    role: shard === undefined ? 'spare' : shard.primary === id ? 'primary' : 'replica',
    online: topology.isOnline(id),
    inSync: topology.isInSync(id),
  }
  if (record === undefined) return { ...node, error: 'not registered' }
  try {
    const info = await admin.fields(node.address, ['INFO', 'replication', 'keyspace'])
    const cluster = await admin.fields(node.address, ['CLUSTER', 'INFO'])
    const [diskFull, isStalled, corrupt, conflict] = ['disk_full', 'disk_stalled', 'corrupt', 'conflict'].map(
      name => cluster[`cluster_${name}`] === '1',
    )
    const writable = cluster.cluster_writable === '1' && !diskFull && !isStalled
    const keysOutsideSlots = Number(cluster.cluster_keys_outside_slots ?? 0)
    const isTroubled = diskFull || isStalled || corrupt || conflict || (node.role === 'primary' && !writable)
    const problems = [
      info.master_link_status === 'down' && `link down: ${info.master_link_last_error || 'syncing'}`,
      isTroubled && (cluster.cluster_last_error || 'waiting for an election or for its replicas'),
      keysOutsideSlots > 0 && `${keysOutsideSlots} keys are hidden outside its shard's slots; ${RECOVER_ADVICE}`,
    ]
    return {
      ...node,
      writable,
      diskFull,
      corrupt,
      conflict,
      etcd: cluster.cluster_etcd_status,
      keysOutsideSlots,
      keys: Number(/keys=(\d+)/.exec(info.db0 ?? '')?.[1] ?? 0),
      offset: Number(info.slave_repl_offset ?? info.master_repl_offset),
      error: problems.filter(Boolean).join('; ') || undefined,
    }
  } catch (error) {
    // Wrong credentials say nothing about the cluster's health.
    if (!(error instanceof UsageError) || /: (NOAUTH|WRONGPASS|NOPERM) /.test(error.message)) throw error
    return { ...node, error: error.message }
  }
}

export function formatStatus({ state, slotsServed, etcd, shards, spares, resharding }: ClusterStatus): string {
  const sections = shards.map(shard => {
    const slots = formatSpans(shard.slots) || 'none'
    const heading = `Shard ${shard.id}: ${shard.state}, epoch ${shard.epoch}, slots ${slots}`
    return [heading, ...shard.nodes.map(formatNode), ...(shard.advice === undefined ? [] : [`  ${shard.advice}`])]
  })
  if (spares.length > 0) sections.push(['In no shard:', ...spares.map(formatNode)])
  if (resharding !== undefined) sections.push([`Resharding: ${formatResharding(resharding)}`])
  if (etcd === 'read-only')
    sections.push(["etcd takes no writes, so no failover is possible; see a node's CLUSTER INFO"])
  sections.push([`Cluster ${state}: ${slotsServed} of ${SLOT_COUNT} slots accept writes`])
  return `${sections.flat().map(printable).join('\n')}\n`
}

function formatNode({ address, role, inSync, online, diskFull, corrupt, keys, lag, error }: NodeStatus): string {
  const facts = [
    role !== 'spare' && (inSync ? 'in sync' : 'not in sync'),
    keys !== undefined && `${keys} keys`,
    lag !== undefined && `lag ${lag}`,
    diskFull === true && 'disk full',
    corrupt === true && 'corrupt',
    !online && 'no lease in etcd',
    error,
  ]
  return `  ${address.padEnd(21)} ${role.padEnd(8)} ${facts.filter(Boolean).join(', ')}`
}
