// Which nodes form each shard of a recovered cluster, and whose data it continues from.

import { randomBytes } from 'node:crypto'
import type { NodeAccount } from '../../cluster/evidence/account.js'
import { claimOf, covers, isWaived } from '../../cluster/evidence/claim.js'
import type { ShardEvidence } from '../../cluster/evidence/shard-evidence.js'
import { isSameData } from '../../cluster/failover/identity.js'
import { compareHealth } from '../../cluster/failover/preference.js'
import type { NodeRecord, ShardRecord } from '../../cluster/records.js'
import { minInSync } from '../../cluster/settings.js'
import type { Topology } from '../../cluster/topology.js'

export interface Copy extends NodeAccount {
  readonly address: string
}

export interface RecoveredShard {
  readonly record: ShardRecord
  /** It works, and its record stays as it is. */
  readonly isKept: boolean
  /** The primary. */
  readonly best: Copy
  readonly copies: readonly Copy[]
  /** Nodes that did not answer, and stay in the shard. */
  readonly absent: readonly NodeRecord[]
  /** How it may lose acknowledged writes. Each needs --force. */
  readonly risks: readonly string[]
}

interface Group {
  readonly id: string
  readonly copies: Copy[]
  /** The latest that any of its nodes has. */
  newest?: ShardEvidence
}

const hasKeys = ({ keys }: Copy): boolean => keys.length > 0

/** Empty nodes that no shard needs are left out. */
export function recoverShards(topology: Topology, copies: readonly Copy[]): RecoveredShard[] {
  const answered = new Set(copies.map(({ node }) => node.id))
  const groups = groupCopies(topology, copies)
  return groups.map(group => workingShard(topology, group, answered) ?? rebuiltShard(topology, group, copies))
}

function groupCopies(topology: Topology, copies: readonly Copy[]): Group[] {
  const groups = new Map<string, Group>()
  const join = (id: string, copy: Copy): Group => {
    const group = groups.getOrInsert(id, { id, copies: [] })
    group.copies.push(copy)
    return group
  }
  const witnesses = copies.filter(copy => isWitness(copy, copies))
  for (const copy of witnesses) {
    const group = join(copy.evidence!.shard.id, copy)
    if (group.newest === undefined || compareEvidence(copy.evidence!, group.newest) > 0) group.newest = copy.evidence
  }
  const others = copies.filter(copy => !witnesses.includes(copy))
  for (const copy of others.filter(hasKeys)) {
    const isSibling = ({ journal }: Copy): boolean => journal.history[0].historyId === copy.journal.history[0].historyId
    join([...groups.values()].find(group => group.copies.some(isSibling))?.id ?? randomBytes(20).toString('hex'), copy)
  }
  const sizeOf = ({ id, newest }: Group): number => (newest?.shard ?? topology.shards.get(id))?.nodes.length ?? Infinity
  for (const copy of others.filter(one => !hasKeys(one))) {
    const vacant = [...groups.values()].filter(group => group.copies.length < sizeOf(group))
    const former = vacant.find(({ newest }) => newest?.nodes.some(node => isSamePlace(node, copy.node)))
    const group = former ?? vacant.sort((a, b) => a.copies.length - b.copies.length)[0]
    group?.copies.push(copy)
  }
  return [...groups.values()]
}

/**
 * Whether a node's evidence helps to decide which shards exist and which of their records is the newest. The evidence
 * of a node with keys always does. An empty node may come from another cluster, so its evidence counts only if it
 * shares a cluster with a node that has keys, or if no such node has evidence. Any other empty node only fills a
 * vacancy in a shard.
 */
function isWitness(copy: Copy, copies: readonly Copy[]): boolean {
  const { evidence } = copy
  if (evidence === undefined || hasKeys(copy)) return evidence !== undefined
  const knows = (a: ShardEvidence, b: ShardEvidence): boolean =>
    a.shard.id === b.shard.id || a.map.ranges.some(({ shard }) => shard === b.shard.id)
  const ofData = copies.filter(hasKeys).flatMap(other => other.evidence ?? [])
  return ofData.length === 0 || ofData.some(other => knows(other, evidence) || knows(evidence, other))
}

function compareEvidence(a: ShardEvidence, b: ShardEvidence): number {
  return a.map.generation - b.map.generation || a.shard.epoch - b.shard.epoch || a.revision - b.revision
}

export function addressOf({ host, port, tlsPort }: NodeRecord): string {
  return `${host}:${port || tlsPort}`
}

export function isSamePlace(a: NodeRecord, b: NodeRecord): boolean {
  return a.id === b.id || (a.host === b.host && a.port === b.port && a.tlsPort === b.tlsPort)
}

function workingShard(topology: Topology, { id, copies }: Group, answered: Set<string>): RecoveredShard | undefined {
  const record = topology.shards.get(id)
  const best = copies.find(({ node, isPrimary }) => isPrimary && node.id === record?.primary)
  if (record === undefined || best === undefined || copies.some(({ conflict }) => conflict !== undefined)) return
  const members = copies.filter(({ node }) => record.nodes.includes(node.id))
  const absent = record.nodes.filter(one => !answered.has(one))
  if (members.length + absent.length < record.nodes.length) return undefined
  const records = absent.flatMap(one => topology.nodes.get(one) ?? [])
  return { record, isKept: true, best, copies: members, absent: records, risks: [] }
}

function rebuiltShard(topology: Topology, group: Group, answering: readonly Copy[]): RecoveredShard {
  const { id, copies, newest } = group
  const known = [topology.shards.get(id) ?? [], ...copies.map(({ evidence }) => evidence?.shard ?? [])]
    .flat()
    .filter(shard => shard.id === id)
  const highest = (field: 'epoch' | 'forcedEpoch'): number =>
    known.reduce((max, one) => Math.max(max, one[field] ?? 0), 0)
  const epoch = highest('epoch') + 1
  const lacked = (copy: Copy): Copy[] =>
    copies.filter(
      ({ claim }) => claim && !isWaived(claim, { forcedEpoch: highest('forcedEpoch') }) && !covers(copy.journal, claim),
    )
  const [best] = copies.toSorted(
    (a, b) => Number(lacked(a).length > 0) - Number(lacked(b).length > 0) || compareCopies(group, a, b),
  )
  const risks = lacked(best).map(({ address }) => `${address} has writes that ${best.address} lacks, and discards them`)
  const silent = silentNodes(topology, group, answering)
  const doubt = newest && doubtAbout(best, copies, newest.shard, silent)
  if (doubt !== undefined) risks.push(doubt)
  const absent = absentNodes(group, best, silent)
  const record: ShardRecord = {
    id,
    epoch,
    primary: best.node.id,
    nodes: [best.node, ...copies.filter(copy => copy !== best).map(({ node }) => node), ...absent].map(node => node.id),
    inSync: { [best.node.id]: best.node.incarnation },
    forcedEpoch: risks.length > 0 ? epoch : highest('forcedEpoch') || undefined,
  }
  return { record, isKept: false, best, copies, absent, risks }
}

/** Negative if `a` is the better. Every member of the last in-sync set has all that was acknowledged. */
function compareCopies({ newest }: Group, a: Copy, b: Copy): number {
  const merits = ({ node, isPrimary, evidence, health, journal }: Copy): number[] => [
    // It may still be taking writes.
    Number(isPrimary && evidence?.shard.epoch === newest?.shard.epoch),
    Number(newest?.shard.inSync[node.id] === node.incarnation),
    Number(health.corrupt !== true && evidence?.copy !== 'repair'),
    journal.sequence,
  ]
  const [ofA, ofB] = [merits(a), merits(b)]
  return ofB.map((merit, i) => merit - ofA[i]).find(difference => difference !== 0) ?? compareHealth(a.health, b.health)
}

/** The shard's nodes, as etcd or the evidence has them, for which nothing answered under their id or address. */
function silentNodes(topology: Topology, { id, newest }: Group, answering: readonly Copy[]): NodeRecord[] {
  const listed = topology.shards.get(id)?.nodes.flatMap(one => topology.nodes.get(one) ?? []) ?? []
  const all = [...(newest?.nodes ?? []), ...listed]
  const distinct = all.filter((node, i) => all.findIndex(other => isSamePlace(other, node)) === i)
  return distinct.filter(node => !answering.some(copy => isSamePlace(copy.node, node)))
}

/** Why `best` may lack acknowledged writes that no node can show. */
function doubtAbout(
  best: Copy,
  copies: readonly Copy[],
  shard: ShardRecord,
  silent: readonly NodeRecord[],
): string | undefined {
  const { address, node, journal, evidence } = best
  const unheard = `${silent.map(addressOf).join(', ')} did not answer`
  if (evidence?.copy !== undefined || (evidence?.held === undefined && hasKeys(best))) {
    return silent.length === 0 ? undefined : `${unheard}, and may have more than the copy on ${address}`
  }
  const incarnation = shard.inSync[node.id]
  const isIntact = copies.some(member => isMember(member, shard) && (member === best || hasAllOf(best, member, shard)))
  if (!isIntact && (incarnation === undefined || !isSameData(incarnation, node.incarnation))) {
    return `${address} was not in sync, and no node that was has its data`
  }
  // Only a member can have begun a later epoch or set, and it would have recorded that.
  const isMemberSilent = silent.some(({ id }) => id in shard.inSync)
  if (isMemberSilent && silent.length >= minInSync({ clusterMinInSync: best.minInSync }, shard)) {
    return `${unheard}, and may have gone on without the others`
  }
  if (isIntact) return undefined
  const isShort = copies.some(({ lostUpTo = 0 }) => lostUpTo > journal.sequence)
  return isShort || isMemberSilent ? `the journal of ${address} has lost records` : undefined
}

function isMember({ node }: Copy, shard: ShardRecord): boolean {
  return shard.inSync[node.id] === node.incarnation
}

/** Of what may have been acknowledged. Only a primary knows exactly how much that is. */
function hasAllOf({ journal }: Copy, member: Copy, shard: ShardRecord): boolean {
  const all = { promised: 0, confirmed: member.journal.sequence, epoch: shard.epoch }
  const claim = member.node.id === shard.primary ? member.claim : claimOf(member.journal, all, hasKeys(member))
  return claim === undefined || covers(journal, claim)
}

/** Those whose places no other node has taken, unless waiting for them would stop writes. */
function absentNodes({ copies, newest }: Group, best: Copy, silent: readonly NodeRecord[]): NodeRecord[] {
  if (newest === undefined || best.evidence?.copy !== undefined) return []
  const absent = silent.slice(0, Math.max(newest.shard.nodes.length - copies.length, 0))
  const nodes = [...copies.map(({ node }) => node), ...absent].map(({ id }) => id)
  return copies.length < minInSync({ clusterMinInSync: best.minInSync }, { nodes }) ? [] : absent
}
