// Combines the answers of a host's shards into the answer that one server with all their streams would give.

import { largestFirst } from '../../keyspace/stream-sizes.js'
import type {
  ClusterNode,
  ClusterView,
  Distance,
  GroupHealth,
  GroupRanking,
  MailboxList,
  PrefixDetail,
  PrefixList,
  PrefixQueue,
  StreamSizes,
  StreamsTotal,
} from '../api.js'
import { counted, distanceOf, SEVERITIES } from '../health/diagnosis.js'
import { worstShardFirst } from '../health/mailbox-shards.js'
import { worstQueueFirst } from '../health/queue-diagnosis.js'
import type { ShardLink } from './shard-link.js'

export interface Answer<T> {
  readonly shard: number
  readonly output: T
}

const WORST_STREAMS_MAX = 50
const LARGEST_MAX = 100
const ENTRY_COUNTS = ['backlog', 'lag', 'pending', 'deadLetters'] as const
const STREAM_COUNTS = ['streams', 'readyStreams', 'waitingStreams', 'warningStreams', 'stuckStreams'] as const
const SUMMED = [...ENTRY_COUNTS, ...STREAM_COUNTS, 'blockedReaders'] as const

function worstGroupFirst(a: GroupHealth, b: GroupHealth): number {
  const levels = SEVERITIES.indexOf(b.severity) - SEVERITIES.indexOf(a.severity)
  return levels || distanceOf(b, 'age') - distanceOf(a, 'age') || b.lag + b.pending - a.lag - a.pending
}

/** Healthy groups are sorted by name, so that the list stays the same from one request to the next. */
function displayOrder(a: GroupHealth, b: GroupHealth): number {
  const byTrouble = a.severity === 'ok' && b.severity === 'ok' ? 0 : worstGroupFirst(a, b)
  return byTrouble || ((a.stream === b.stream ? a.group < b.group : a.stream < b.stream) ? -1 : 1)
}

export function mergeRankings(answers: readonly Answer<GroupRanking>[], count: number, by?: Distance): GroupRanking {
  const rankings = answers.map(({ output }) => output)
  const groups = rankings.flatMap(ranking => ranking.groups).sort(displayOrder)
  if (by !== undefined) groups.sort((a, b) => distanceOf(b, by) - distanceOf(a, by))
  return {
    nowMs: rankings[0].nowMs,
    groups: groups.slice(0, count),
    truncated: groups.length > count || rankings.some(({ truncated }) => truncated),
    scanning: rankings.some(({ scanning }) => scanning),
  }
}

export function mergeMailboxLists(answers: readonly Answer<MailboxList>[], count: number): MailboxList {
  const lists = answers.map(({ output }) => output)
  const shards = lists.flatMap(list => list.shards).sort(worstShardFirst)
  return {
    shards: shards.slice(0, count),
    truncated: shards.length > count || lists.some(({ truncated }) => truncated),
    scanning: lists.some(({ scanning }) => scanning),
  }
}

export function mergeSizes(answers: readonly Answer<StreamSizes>[]): StreamSizes {
  const parts = answers.map(({ output }) => output)
  const add = (a: StreamsTotal, b: StreamsTotal): StreamsTotal => ({
    streams: a.streams + b.streams,
    diskBytes: a.diskBytes + b.diskBytes,
  })
  const none = { streams: 0, diskBytes: 0 }
  const sums = new Map<string, StreamsTotal>()
  for (const sum of parts.flatMap(({ prefixes }) => prefixes))
    sums.set(sum.prefix, add(sums.get(sum.prefix) ?? none, sum))
  const isScanning = parts.some(({ progress }) => progress !== null)
  return {
    ...parts.reduce(add, none),
    measuredAtMs: parts.reduce((ms, { measuredAtMs }) => Math.min(ms, measuredAtMs), Infinity),
    progress: isScanning ? parts.reduce((sum, { progress }) => sum + (progress ?? 1), 0) / parts.length : null,
    prefixes: Array.from(sums, ([prefix, sum]) => ({ prefix, ...sum })).sort(largestFirst),
    largest: parts
      .flatMap(({ largest }) => largest)
      .sort(largestFirst)
      .slice(0, LARGEST_MAX),
  }
}

/** A queue has streams on every shard, so it is not healthy while one of them does not answer. */
export function withAbsent<Queue extends PrefixQueue>(queue: Queue, absentShards: readonly number[] = []): Queue {
  if (absentShards.length === 0) return queue
  const reasons = [...queue.reasons, `${counted(absentShards.length, 'shard does', 'shards do')} not answer`]
  return { ...queue, severity: queue.severity === 'ok' ? 'unknown' : queue.severity, reasons }
}

/** The severity and its reasons come from the worst shard. */
function mergeQueue(parts: readonly Answer<PrefixQueue>[]): PrefixQueue {
  const [worst] = parts.toSorted((a, b) => worstQueueFirst(a.output, b.output))
  const all = <Field extends keyof PrefixQueue>(field: Field): PrefixQueue[Field][] =>
    parts.map(({ output }) => output[field])
  const ascending = (values: readonly (number | null)[]): number[] =>
    values.filter(value => value !== null).sort((a, b) => a - b)
  return {
    ...worst.output,
    reasons: worst.output.reasons.map(reason => `${reason} on shard ${worst.shard}`),
    ...Object.fromEntries(SUMMED.map(field => [field, all(field).reduce((a, b) => a + b)])),
    oldestMs: ascending(all('oldestMs')).at(-1) ?? null,
    oldestReadyMs: ascending(all('oldestReadyMs')).at(-1) ?? null,
    idleMs: ascending(all('idleMs')).at(0) ?? null,
  }
}

export function mergePrefixLists(answers: readonly Answer<PrefixList>[], count: number): PrefixList {
  const parts = answers.flatMap(({ shard, output }) => output.queues.map(queue => ({ shard, output: queue })))
  const byQueue = Map.groupBy(parts, ({ output }) => JSON.stringify([output.prefix, output.group]))
  const queues = Array.from(byQueue.values(), mergeQueue).sort(worstQueueFirst)
  // All shards have the same definitions.
  const { nowMs, plain } = answers[0].output
  return {
    nowMs,
    queues: queues.slice(0, count),
    plain: plain.slice(0, count),
    truncated: Math.max(queues.length, plain.length) > count || answers.some(({ output }) => output.truncated),
    scanning: answers.some(({ output }) => output.scanning),
  }
}

export function mergePrefixDetails(answers: readonly Answer<PrefixDetail>[]): PrefixDetail {
  const details = answers.map(({ output }) => output)
  const [first] = details
  const parts = answers.flatMap(({ shard, output: { queue } }) => (queue === null ? [] : [{ shard, output: queue }]))
  const worst = parts.flatMap(({ output }) => output.worst).sort(worstGroupFirst)
  return {
    ...first,
    streams: details.reduce((sum, { streams }) => sum + streams, 0),
    totalBytes: first.totalBytes === null ? null : details.reduce((sum, one) => sum + (one.totalBytes ?? 0), 0),
    holders: details
      .flatMap(({ holders }) => holders)
      .sort((a, b) => b.retentionHeldBytes - a.retentionHeldBytes)
      .slice(0, WORST_STREAMS_MAX),
    adopting: details.some(({ adopting }) => adopting),
    scanning: details.some(({ scanning }) => scanning),
    queue: first.queue && { ...first.queue, ...mergeQueue(parts), worst: worst.slice(0, WORST_STREAMS_MAX) },
  }
}

/**
 * Each shard knows the whole cluster, but only its own troubles and the lag of its own replicas. The supervisor knows
 * at once that one of its shards has ended, whereas etcd waits for a lease to expire.
 */
export function mergeClusterViews(answers: readonly Answer<ClusterView>[], links: readonly ShardLink[]): ClusterView {
  const views = answers.map(({ output }) => output)
  const reports = views.flatMap(({ shards }) => shards.flatMap(({ nodes }) => nodes))
  const unlinked = new Set(reports.filter(({ isUnlinked }) => isUnlinked).map(({ id }) => id))
  const lags = new Map(reports.filter(({ lag }) => lag !== null).map(({ id, lag }) => [id, lag]))
  const merge = (node: ClusterNode): ClusterNode => {
    const merged = {
      ...node,
      self: false,
      lag: lags.get(node.id) ?? null,
      isUnlinked: unlinked.has(node.id) || undefined,
    }
    const link = links.find(({ place }) => place.nodeId === node.id)
    if (link === undefined) return merged
    const hasAnswered = answers.some(({ shard }) => shard === link.index)
    const state = link.health.state === 'ready' && !hasAnswered ? 'busy' : link.health.state
    return { ...merged, self: true, online: node.online && link.isUp, onHost: { shard: link.index, state } }
  }
  const { shards: known } = views.find(view => view.shards.length > 0) ?? views[0]
  const shards = known.map(shard => ({ ...shard, nodes: shard.nodes.map(merge) }))
  return {
    enabled: true,
    ok: views.every(({ ok }) => ok) && shards.every(({ slots, nodes }) => slots.length === 0 || nodes[0].online),
    etcdConnected: views.every(({ etcdConnected }) => etcdConnected),
    etcdWritable: views.every(({ etcdWritable }) => etcdWritable),
    conflict: views.find(({ conflict }) => conflict !== undefined)?.conflict,
    keysOutsideSlots: views.reduce((sum, { keysOutsideSlots = 0 }) => sum + keysOutsideSlots, 0),
    writeRefusal: views.find(({ writeRefusal }) => writeRefusal !== null)?.writeRefusal ?? null,
    shards,
  }
}
