// Removes consumers under a policy, so that their deliveries fail. CONSUMERTTL finds the idle ones in bounded steps.

import { ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import { deliveryOf, jobsOfGroup } from '../../../types/queue/accessors.js'
import { SKEW_MS, STEP_MS } from '../../../types/queue/policy/clock-steps.js'
import type { GroupConsumer, Pending } from '../../../types/stream/stream-api.js'
import { CHANGED_ROW_BYTES, stepEntries } from '../../stream/steps.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { queuesOf } from '../queues-of.js'
import { failuresThatFit, requireNackRoom, SPACE_POLL_MS } from './disk-limits.js'
import { fail, failureOf } from './failures.js'
import { PolicyOutcome } from './policy-outcome.js'
import { BATCH_ENTRIES, batchOf } from './timer-batch.js'

const SCAN_CONSUMERS_MAX = 1024
/** Limits the share of time that goes into looking at very many consumers. */
const CONSUMERS_PER_MS = 10

/** One step. Returns when to run again: within half the TTL, so that a blocked reader is never close to expiring. */
export function expireConsumers(ctx: CommandContext, target: KeyedGroup): number {
  const { key, group } = target
  const { nowMs, server } = ctx
  const delivery = deliveryOf(group)!
  const { consumerTtl, ackWait } = delivery.policy
  if (consumerTtl === undefined || group.consumerCount === 0) {
    delivery.consumerScan = undefined
    return Infinity
  }
  const queues = queuesOf(ctx.db).prefixes?.queuesOf(key) ?? []
  const waitKeys = [key, ...queues.map(queue => queue.waitKey)]
  for (const { reader } of waitKeys.flatMap(waitKey => [...ctx.waitsOn(waitKey)])) {
    if (reader?.group === group.name) group.consumer(reader.consumer)?.setSeen(nowMs)
  }
  // Empty polls are not journaled, and nobody can poll a replica or a server that is down.
  const acquiredAtMs = ctx.keyspace.scope?.acquiredAtMs ?? 0
  const { workerTime, steps } = server.timers!
  const starts = [server.replication.promotedAtMs, acquiredAtMs]
  const takenOverMs = Math.max(0, ...starts.filter(ms => ms <= nowMs + STEP_MS))
  const overdueMs = workerTime.overdueUpTo(consumerTtl, nowMs)
  const graceEndMs = workerTime.graceEndMs(ackWait ?? consumerTtl, nowMs)
  const scan = (delivery.consumerScan ??= { numbers: group.consumerNumbers(), at: 0, oldestSeenMs: nowMs })
  scan.waitsForRoom = false
  const end = Math.min(scan.at + SCAN_CONSUMERS_MAX, scan.numbers.length)
  for (let work = 0; scan.at < end && work < BATCH_ENTRIES; scan.at++) {
    const number = scan.numbers[scan.at]
    const found = group.peekConsumer(number)
    if (found === undefined) continue
    const isAhead = found.seenMs > nowMs + SKEW_MS
    if (isAhead) group.consumer(found.name)?.setSeen(nowMs)
    const heardMs = steps.timeline.translate(isAhead ? nowMs : found.seenMs)
    const seenMs = Math.max(heardMs, steps.timeline.translate(takenOverMs), workerTime.servingSinceMs)
    if (seenMs > overdueMs) {
      scan.oldestSeenMs = Math.min(scan.oldestSeenMs, seenMs)
      continue
    }
    const consumer = group.consumer(found.name)
    if (consumer?.number !== number) continue
    const mayReconnect = graceEndMs !== undefined && heardMs <= workerTime.servingSinceMs
    if (mayReconnect && consumer.pendingCount > 0) continue
    const released = releaseBatch(ctx, target, consumer)
    if (consumer.pendingCount > 0) {
      scan.waitsForRoom = released === 0
      return scan.waitsForRoom ? nowMs + SPACE_POLL_MS : nowMs
    }
    deleteConsumer(ctx, target, consumer.name)
    work += 1 + released
  }
  if (scan.at < scan.numbers.length) return nowMs
  delivery.consumerScan = undefined
  const expiryMs = workerTime.deadline(scan.oldestSeenMs, consumerTtl)
  const nextMs = Math.min(expiryMs, graceEndMs ?? Infinity, nowMs + Math.ceil(consumerTtl / 2))
  return Math.max(nextMs, nowMs + Math.max(Math.floor(group.consumerCount / CONSUMERS_PER_MS), 1))
}

/** Returns how many entries it took from the consumer. */
function releaseBatch(ctx: CommandContext, target: KeyedGroup, consumer: GroupConsumer): number {
  if (consumer.pendingCount === 0) return 0
  const { group } = target
  const owned = batchOf(target, group.pendingRange(ID_MIN, ID_MAX, consumer))
  return failAll(
    ctx,
    target,
    failuresThatFit(ctx, deliveryOf(group)!, owned, () => ctx.nowMs),
  )
}

/** See CommandExtension.takeBack(). The failures are journaled before the command, so replay adds none. */
export function takeBack(ctx: CommandContext, target: KeyedGroup, name: string, isFirstStep: boolean): number {
  const { stream, group } = target
  const count = ctx.replaying ? 0 : (group.consumer(name)?.pendingCount ?? 0)
  if (count === 0 || (deliveryOf(group)?.hasPolicy !== true && jobsOfGroup(stream, group) === undefined)) return 0
  const nextBatch = (): Pending[] => batchOf(target, group.pendingRange(ID_MIN, ID_MAX, group.consumer(name)))
  if (isFirstStep) {
    requireNackRoom(ctx, nextBatch)
    ctx.reserveMemory(count * (CHANGED_ROW_BYTES + stream.entryBytes / Math.max(stream.length, 1)))
  }
  return failAll(ctx, target, nextBatch().slice(0, stepEntries(ctx)))
}

function failAll(ctx: CommandContext, target: KeyedGroup, rows: readonly Pending[]): number {
  PolicyOutcome.record(ctx, target, outcome => {
    for (const row of rows) fail(outcome, failureOf(row, 'consumer-expired'), ctx.nowMs, 0)
  })
  return rows.length
}

function deleteConsumer(ctx: CommandContext, target: KeyedGroup, name: string): void {
  const { key, group } = target
  PolicyOutcome.record(ctx, target, outcome => {
    outcome.reserve(key.length + group.name.length + name.length)
    group.deleteConsumer(name)
    ctx.effect('XGROUP', 'DELCONSUMER', key, group.name, name)
    ctx.notify('t', 'xgroup-delconsumer', key)
    outcome.count('consumers-expired')
  })
}
