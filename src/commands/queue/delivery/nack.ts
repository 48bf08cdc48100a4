// XNACK under a policy, or with options that Redis lacks. The request is journaled unchanged only if Redis would do the
// same with it.

import { ReplyError } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { STACK_BYTES_MAX } from '../../../types/queue/jobs/job-failure.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { preloadMarks } from '../../../types/queue/scheduler/preload-turns.js'
import { subQueueOf, tenantOf } from '../../../types/queue/scheduler/route.js'
import type { Count, StreamGroup } from '../../../types/stream/stream-api.js'
import { writeValue } from '../../shared/reply-fields.js'
import type { Nack, NackOptions } from '../../stream/groups/nack-request.js'
import { deliveriesAfter, releaseEntries } from '../../stream/groups/nack.js'
import { groupToWrite } from '../../stream/lookup.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { takeOwnToken } from '../jobs/job-arguments.js'
import { applyJobEvent } from '../jobs/job-events.js'
import { requireUnrevoked } from '../jobs/job-once.js'
import { afterAcknowledgement } from '../policy/acknowledged.js'
import { takePolicyNumber } from '../policy/group-options.js'
import { EFFECT_FRAMING_BYTES, ID_ARGUMENT_BYTES, policyGroup } from '../policy/policies.js'
import { requireNackRoom } from './disk-limits.js'
import { fail, failOwned, takeDeliveryNumber } from './failures.js'
import type { FailedDelivery } from './failures.js'
import { errorText } from './letter-header.js'
import { PolicyOutcome } from './policy-outcome.js'

export class FailureOptions implements NackOptions {
  delayMs: number | undefined = undefined
  owner: string | undefined = undefined
  /** DELIVERY: the command applies only to deliveries with this number. */
  number: Count | undefined = undefined
  /** REASON, as latin1. */
  error: string | undefined = undefined
  stack: string | undefined = undefined
  token: string | undefined = undefined
  /** EACH: the reply has an answer for each ID. */
  hasEach = false
  /** UNSTARTED: no work was done, so the deliveries return their tokens of RATE and RATEPER. */
  isUnstarted = false

  take(a: Args, mode: Nack['mode']): boolean {
    const hasValue = a.remaining > 1
    if (a.take('UNSTARTED')) {
      if (mode !== 'silent') throw new ReplyError('ERR UNSTARTED needs the mode SILENT')
      this.isUnstarted = true
    } else if (hasValue && a.take('DELAY')) {
      this.delayMs = takePolicyNumber(a, 'DELAY', 0)
      if (mode === 'fatal') throw new ReplyError('ERR DELAY contradicts FATAL, which allows no retry')
    } else if (hasValue && a.take('OWNER')) this.owner = a.text()
    else if (hasValue && a.take('DELIVERY')) this.number = takeDeliveryNumber(a)
    else if (hasValue && a.take('REASON')) this.error = errorText(a.bytes())
    else if (hasValue && a.take('STACK')) this.stack = errorText(a.bytes(), STACK_BYTES_MAX)
    else if (hasValue && a.take('TOKEN')) this.token = takeOwnToken(a)
    else if (a.take('EACH')) this.hasEach = true
    else return false
    return true
  }

  check(force: boolean): void {
    const { owner, number, hasEach } = this
    if (force && owner !== undefined) throw new ReplyError('ERR OWNER contradicts FORCE, which needs no owner')
    if (force && number !== undefined) throw new ReplyError('ERR DELIVERY contradicts FORCE, which needs no delivery')
    if (hasEach && (owner ?? number) === undefined) throw new ReplyError('ERR EACH needs OWNER or DELIVERY')
  }
}

const NO_OPTIONS = new FailureOptions()

export function runNack(ctx: CommandContext, target: KeyedGroup, asked: Nack): void {
  const options = (asked.options ?? NO_OPTIONS) as FailureOptions
  requireUnrevoked(ctx, target.key, options.token)
  preloadMarks(target.group, asked.ids)
  const nack = narrowed(target.group, asked, options)
  const answers = options.hasEach ? answersFor(target.group, asked.ids, new Set(nack.ids)) : undefined
  const released = nack.ids.length === 0 ? 0 : failAll(ctx, target, nack, options, nack !== asked)
  writeValue(ctx.reply, answers ?? released)
}

/** For EACH: 1 for a delivery that the command will end, -1 if that is cancelled, and otherwise 0. */
function answersFor(group: StreamGroup, ids: readonly StreamId[], ended: ReadonlySet<StreamId>): number[] {
  return ids.map(id => (!ended.has(id) ? 0 : deliveryOf(group)?.scheduler.marks.isCancelled(id) === true ? -1 : 1))
}

/** Returns `asked`, or a copy without the IDs that the command must leave alone. */
function narrowed(group: StreamGroup, asked: Nack, { owner, number }: FailureOptions): Nack {
  const isInFlight = (id: StreamId): boolean => {
    const pending = group.pending(id)
    if (pending?.owner === undefined) return false
    return (owner ?? pending.owner.name) === pending.owner.name && (number ?? pending.deliveries) === pending.deliveries
  }
  // An ID that is named twice ends its delivery once.
  if ((owner ?? number) !== undefined) return { ...asked, ids: distinct(asked.ids.filter(isInFlight)) }
  const skips = asked.force ? deliveryOf(group)?.scheduler.skips : undefined
  if (skips === undefined || skips.count === 0) return asked
  return { ...asked, ids: asked.ids.filter(id => !skips.has(id) || group.pending(id) !== undefined) }
}

function distinct(ids: readonly StreamId[]): StreamId[] {
  return Array.from(new Map(ids.map(id => [formatId(id), id])).values())
}

/** Returns the number of entries that it has released. @param isNarrowed the IDs are not those of the request */
function failAll(
  ctx: CommandContext,
  target: KeyedGroup,
  nack: Nack,
  options: FailureOptions,
  isNarrowed: boolean,
): number {
  const { key, stream, group } = target
  const { delayMs, error, stack, isUnstarted } = options
  if (delayMs !== undefined || (!ctx.replaying && deliveryOf(group)?.hasPolicy === true)) {
    const roomy = { key, ...policyGroup(ctx, key, group.name) }
    return withFinished(ctx, roomy, () => nackWithPolicy(ctx, roomy, nack, options))
  }
  const marks = deliveryOf(group)?.scheduler.marks
  const isCancelled = (id: StreamId): boolean => marks?.isCancelled(id) === true
  const cancelled = marks === undefined ? [] : distinct(nack.ids.filter(isCancelled))
  const others = cancelled.length === 0 ? nack : { ...nack, ids: nack.ids.filter(id => !isCancelled(id)) }
  if (cancelled.length > 0) PolicyOutcome.record(ctx, target, outcome => cancelled.forEach(id => outcome.ack(id)))
  const isRewritten = isNarrowed || others !== nack || (error ?? stack ?? options.token) !== undefined || isUnstarted
  if (isRewritten) {
    ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + group.name.length + others.ids.length * ID_ARGUMENT_BYTES)
  }
  const failure = nack.mode === 'silent' ? undefined : { message: error || 'nack', stack: stack ?? '' }
  const event = { kind: 'failed', error: failure } as const
  const released = applyJobEvent(ctx, target, others.ids, event, () => releaseEntries(target, others))
  if (released > 0) {
    if (isRewritten) journalPlainly(ctx, target, others)
    else ctx.changed(released)
    ctx.wake(key)
  }
  if (cancelled.length > 0) afterAcknowledgement(ctx, key, stream, group, cancelled.length)
  return cancelled.length + released
}

/** XNACK under a policy or with DELAY. Returns how many entries it released. */
function nackWithPolicy(ctx: CommandContext, target: KeyedGroup, nack: Nack, options: FailureOptions): number {
  const { stream, group } = target
  const { delayMs, error, stack, isUnstarted } = options
  const [fatal, isRefunded] = [nack.mode === 'fatal', nack.mode === 'silent']
  // A dead letter shows the true count.
  const counted: Nack = fatal ? { ...nack, mode: 'fail' } : nack
  requireNackRoom(ctx, () =>
    nack.ids.map(id => group.pending(id)).filter(row => nack.force || row?.owner !== undefined),
  )
  return PolicyOutcome.record(ctx, target, outcome => {
    let released = 0
    for (const id of nack.ids) {
      const row = group.pending(id)
      if (row === undefined && !(nack.force && stream.has(id))) continue
      const queue = deliveryOf(group)?.scheduler.holdOf(id)?.queue
      if (queue === Queue.Dead || (queue === Queue.New && !fatal)) continue
      const deliveries = deliveriesAfter(counted, row?.deliveries)
      const reason = fatal ? 'fatal' : 'nack'
      const failure = { id, deliveries, consumer: row?.ownerName ?? '', reason, error, isRefunded, stack }
      const returnsTokens = isUnstarted && row?.owner !== undefined && deliveryOf(group) !== undefined
      const subQueue = returnsTokens ? subQueueOf(outcome.delivery.scheduler.survivingRouteOf(id)) : ''
      fail(outcome, failure, ctx.nowMs, delayMs)
      if (returnsTokens) outcome.returnToken(subQueue === '' ? undefined : tenantOf(subQueue))
      outcome.count('nacked')
      released++
    }
    return released
  })
}

/** In a form that Redis accepts. */
function journalPlainly(ctx: CommandContext, { key, group }: KeyedGroup, { mode, ids, deliveries, force }: Nack): void {
  const options = [...(deliveries === undefined ? [] : ['RETRYCOUNT', deliveries]), ...(force ? ['FORCE'] : [])]
  ctx.effect('XNACK', key, group.name, mode.toUpperCase(), 'IDS', ids.length, ids.map(formatId), options)
}

/** Runs `work`, and treats the entries that became dead letters or were discarded as acknowledged. */
function withFinished(ctx: CommandContext, { key, stream, group }: KeyedGroup, work: () => number): number {
  const { pendingCount } = group
  const released = work()
  const finished = pendingCount - group.pendingCount
  if (finished > 0) afterAcknowledgement(ctx, key, stream, group, finished)
  return released
}

/** As one XNACK FAIL with OWNER and DELIVERY for each failure. Returns the number of entries that it has released. */
export function failDeliveries(
  ctx: CommandContext,
  target: KeyedGroup,
  owner: string,
  failures: readonly FailedDelivery[],
): number {
  const { key, group } = target
  if (deliveryOf(group)?.hasPolicy === true)
    return withFinished(ctx, target, () => failOwned(ctx, target, owner, failures))
  let released = 0
  for (const { id, ...own } of failures) {
    const found = { key, ...groupToWrite(ctx, key, group.name) }
    const options = Object.assign(new FailureOptions(), own, { owner })
    const nack = narrowed(
      found.group,
      { mode: 'fail', ids: [id], deliveries: undefined, force: false, options },
      options,
    )
    if (nack.ids.length > 0) released += failAll(ctx, found, nack, options, true)
    ctx.settlePrefixes()
  }
  return released
}
