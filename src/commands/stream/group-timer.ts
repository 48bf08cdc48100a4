// The background work of a group's delivery policy, in bounded batches: timeouts, idle consumers, dead letters that
// were refused, and the lanes of pending entries after ORDERBY has changed.

import { formatId, ID_MAX, ID_MIN, nextId } from '../../base/stream-id.js'
import { Queue } from '../../types/stream/delivery/delivery-index.js'
import { REINDEX_FROM } from '../../types/stream/delivery/group-delivery.js'
import { preloadEntries, preloadPending } from '../../types/stream/preload.js'
import type { ConsumerGroup, Pending, Stream } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { deadLetter } from './delivery/dead-letters.js'
import { adopt, fail, failureOf } from './delivery/failures.js'
import { PolicyOutcome } from './delivery/policy-outcome.js'
import type { KeyedGroup } from './delivery/policy-outcome.js'

const BATCH_ENTRIES = 256
const BATCH_BYTES = 4 << 20
const DEAD_LETTER_RETRY_MS = 1000
/** Limits the share of time that goes into looking at very many consumers. */
const CONSUMERS_PER_MS = 10

/** Returns when to run again, in Unix ms. */
export function runGroupTimer(ctx: CommandContext, key: string, stream: Stream, group: ConsumerGroup): number {
  const delivery = group.delivery!
  const { index } = delivery
  const target = { key, stream, group }
  PolicyOutcome.record(ctx, target, reindexLanes)
  expireDeliveries(ctx, target)
  if (delivery.consumersDueMs <= ctx.nowMs) delivery.consumersDueMs = expireConsumers(ctx, target)
  if (index.length(Queue.Dead) > 0 && delivery.deadLettersDueMs <= ctx.nowMs) {
    delivery.deadLettersDueMs = PolicyOutcome.record(ctx, target, retryDeadLetters)
  }
  if (delivery.reindexFrom !== undefined) return ctx.nowMs
  const deadLettersDueMs = index.length(Queue.Dead) > 0 ? delivery.deadLettersDueMs : Infinity
  return Math.min(delivery.timeoutsDueMs, delivery.consumersDueMs, deadLettersDueMs)
}

/** The first of `rows`, with their pages in memory. */
function batchOf({ stream, group }: KeyedGroup, rows: Iterable<Pending>): Pending[] {
  const batch: Pending[] = []
  for (const row of rows) if (batch.push(row) === BATCH_ENTRIES) break
  const ids = batch.map(row => row.id)
  preloadPending(group, ids)
  preloadEntries(stream, ids)
  let bytes = 0
  const last = ids.findIndex(id => (bytes += group.entry(id)?.bytesOf(1) ?? 0) > BATCH_BYTES)
  return last < 0 ? batch : batch.slice(0, last + 1)
}

export function reindexLanes(outcome: PolicyOutcome): void {
  const { delivery, target } = outcome
  const from = delivery.reindexFrom
  if (from === undefined) return
  const rows = batchOf(target, target.group.pendingRange(from, ID_MAX))
  for (const { id } of rows) {
    if (delivery.index.holdOf(id)?.queue !== Queue.Dead) outcome.setLane(id, delivery.laneFor(target.group.entry(id)))
  }
  const after = rows.length === 0 ? undefined : nextId(rows[rows.length - 1].id)
  const [next] = after === undefined ? [] : target.group.pendingRange(after, ID_MAX)
  outcome.setValue(REINDEX_FROM, next && formatId(next.id))
}

/** Fails a batch of the deliveries whose ACKWAIT has passed, and adopts released entries. */
export function expireDeliveries(ctx: CommandContext, target: KeyedGroup): void {
  const { group } = target
  const delivery = group.delivery!
  if (delivery.timeoutsDueMs > ctx.nowMs) return
  if (!delivery.hasPolicy) return void (delivery.timeoutsDueMs = Infinity)
  const { ackWait = Infinity } = delivery.policy
  const rows = batchOf(target, group.oldestUnheld(ctx.nowMs - ackWait))
  PolicyOutcome.record(ctx, target, outcome => {
    for (const row of rows) {
      if (row.owner === undefined) {
        adopt(outcome, row)
        continue
      }
      // From the deadline, so that a late timer or a restart does not lengthen the backoff.
      fail(outcome, failureOf(row, 'timeout'), row.deliveredMs + ackWait)
      outcome.count('timed-out')
    }
  })
  const [next] = group.oldestUnheld(ackWait === Infinity ? -1 : Infinity)
  if (next === undefined) delivery.timeoutsDueMs = Infinity
  else delivery.timeoutsDueMs = next.owner === undefined ? 0 : next.deliveredMs + ackWait
}

function retryDeadLetters(outcome: PolicyOutcome): number {
  const { ctx, delivery, target } = outcome
  const { index, policy } = delivery
  if ((policy.deadLetter ?? policy.maxDeliver) === undefined) return Infinity
  for (let entries = 0, bytes = 0; entries < BATCH_ENTRIES && bytes < BATCH_BYTES; entries++) {
    const [id] = index.due(Queue.Dead, 0)
    if (id === undefined) break
    const [row, hold, entry] = [target.group.pending(id), index.holdOf(id), target.group.entry(id)]
    if (row === undefined || hold === undefined || entry === undefined) outcome.ack(id, 'deleted')
    else if (deadLetter(outcome, { ...hold, id, deliveries: row.deliveries }, entry)) bytes += entry.bytesOf(1)
    else return ctx.nowMs + DEAD_LETTER_RETRY_MS
  }
  return 0
}

/** Returns when to look again: within half the TTL, so that a blocked reader is never close to expiring. */
function expireConsumers(ctx: CommandContext, target: KeyedGroup): number {
  const { key, group } = target
  const { nowMs } = ctx
  const { consumerTtl } = group.delivery!.policy
  if (consumerTtl === undefined || group.consumerCount === 0) return Infinity
  for (const { reader } of ctx.waitsOn?.(key) ?? []) {
    if (reader?.group === group.name) group.consumer(reader.consumer)?.setSeen(nowMs)
  }
  const idle: string[] = []
  let nextMs = nowMs + Math.ceil(consumerTtl / 2)
  // Empty polls are not journaled, and nobody can poll a replica or a server that is down.
  const acquiredAtMs = ctx.keyspace.scope?.acquiredAtMs ?? 0
  const servingSinceMs = Math.max(ctx.server.startedAtMs, ctx.server.replication.promotedAtMs, acquiredAtMs)
  group.inspectConsumers(({ name, seenMs }) => {
    const expiresMs = Math.max(seenMs, servingSinceMs) + consumerTtl
    if (expiresMs > nowMs) nextMs = Math.min(nextMs, expiresMs)
    else if (idle.length < BATCH_ENTRIES) idle.push(name)
  })
  let work = 0
  for (const name of idle) {
    const consumer = group.consumer(name)!
    const rows = batchOf(target, group.pendingRange(ID_MIN, ID_MAX, consumer))
    PolicyOutcome.record(ctx, target, outcome => {
      for (const row of rows) fail(outcome, failureOf(row, 'consumer-expired'), nowMs, 0)
    })
    if (consumer.pendingCount > 0) return nowMs
    deleteConsumer(ctx, target, name)
    work += 1 + rows.length
    if (work >= BATCH_ENTRIES) return nowMs
  }
  return Math.max(nextMs, nowMs + Math.floor(group.consumerCount / CONSUMERS_PER_MS))
}

function deleteConsumer(ctx: CommandContext, target: KeyedGroup, name: string): void {
  const { key, group } = target
  PolicyOutcome.record(ctx, target, outcome => {
    outcome.reserve(key.length + group.name.length + name.length)
    group.deleteConsumer(name)
    ctx.effectList(['XGROUP', 'DELCONSUMER', key, group.name, name])
    ctx.notify('t', 'xgroup-delconsumer', key)
    outcome.count('consumers-expired')
  })
}
