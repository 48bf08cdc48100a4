// XNACK: pending entries are given back to the group, for anybody to claim at once.
// The request is journaled unchanged, unless a policy applies or the request has an option that Redis lacks.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { addCounts, COUNT_MAX } from '../../../types/stream/count.js'
import { STACK_BYTES_MAX } from '../../../types/queue/jobs/job-failure.js'
import type { Count, StreamGroup } from '../../../types/stream/stream-api.js'
import { preloadExistence, preloadMarks, preloadPending } from '../../../types/stream/preload.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { failOwned, nackWithPolicy, takeDeliveryNumber } from '../../queue/delivery/failures.js'
import type { FailedDelivery } from '../../queue/delivery/failures.js'
import { errorText } from '../../queue/delivery/letter-header.js'
import { PolicyOutcome } from '../../queue/delivery/policy-outcome.js'
import type { KeyedGroup } from '../../queue/delivery/policy-outcome.js'
import { takePolicyNumber } from '../../queue/policy/group-options.js'
import { applyJobEvent } from '../../queue/jobs/job-events.js'
import { afterAcknowledgement } from '../../queue/policy/acknowledged.js'
import { tryParse, unwrap, groupOf, groupToWrite, policyGroup, withRoom } from '../arguments.js'
import { EFFECT_FRAMING_BYTES, ID_ARGUMENT_BYTES, writeValue } from '../../queue/policy/policies.js'
import { openGroup } from './preload.js'
import type { FoundGroup } from '../arguments.js'
import { idsOfBlock, takeIdBlock } from '../write/reference-policy.js'
import type { IdBlock } from '../write/reference-policy.js'

const IDS_ERRORS = { notPositive: streamErrors.nackIdsNotPositive, mismatch: streamErrors.nackIdsMismatch }
/** Redis counts them in an int. */
const IDS_MAX = 2 ** 31 - 1

type Mode = 'silent' | 'fail' | 'fatal'

interface Nack {
  readonly mode: Mode
  readonly ids: readonly StreamId[]
  /** undefined: what the mode makes of the count. */
  readonly deliveries: Count | undefined
  readonly force: boolean
  readonly delayMs: number | undefined
  readonly owner: string | undefined
  /** DELIVERY: the command applies only to deliveries with this number. */
  readonly number: Count | undefined
  /** REASON, as latin1. */
  readonly error: string | undefined
  readonly stack: string | undefined
  /** EACH: the reply has an answer for each ID. */
  readonly hasEach: boolean
  /** UNSTARTED: no work was done, so the deliveries return their tokens of RATE and RATEPER. */
  readonly isUnstarted: boolean
}

interface NackOptions {
  readonly key: string
  readonly group: string
  /** Redis looks for the group before it complains about what follows. */
  readonly nack: Nack | ReplyError
}

function parseNack(a: Args): Nack {
  const mode = takeMode(a)
  let block: IdBlock | undefined
  let deliveries: Count | undefined
  let force = false
  let isUnstarted = false
  let delayMs: number | undefined
  let owner: string | undefined
  let number: Count | undefined
  let error: string | undefined
  let stack: string | undefined
  let hasEach = false
  while (a.remaining > 0) {
    if (a.remaining > 1 && a.take('IDS')) {
      block = takeIdBlock(a, IDS_ERRORS, IDS_MAX)
    } else if (a.take('FORCE')) {
      force = true
    } else if (a.take('UNSTARTED')) {
      if (mode !== 'silent') throw new ReplyError('ERR UNSTARTED needs the mode SILENT')
      isUnstarted = true
    } else if (a.remaining > 1 && a.take('RETRYCOUNT')) {
      deliveries = a.int64()
      if (deliveries < 0) throw new ReplyError(streamErrors.nackRetryCount)
    } else if (a.remaining > 1 && a.take('DELAY')) {
      delayMs = takePolicyNumber(a, 'DELAY', 0)
      if (mode === 'fatal') throw new ReplyError('ERR DELAY contradicts FATAL, which allows no retry')
    } else if (a.remaining > 1 && a.take('OWNER')) {
      owner = a.text()
    } else if (a.remaining > 1 && a.take('DELIVERY')) {
      number = takeDeliveryNumber(a)
    } else if (a.remaining > 1 && a.take('REASON')) {
      error = errorText(a.bytes())
    } else if (a.remaining > 1 && a.take('STACK')) {
      stack = errorText(a.bytes(), STACK_BYTES_MAX)
    } else if (a.take('EACH')) {
      hasEach = true
    } else {
      throw new ReplyError(streamErrors.nackUnknown(a.text()))
    }
  }
  if (block === undefined) throw new ReplyError(streamErrors.nackIdsMissing)
  if (force && owner !== undefined) throw new ReplyError('ERR OWNER contradicts FORCE, which needs no owner')
  if (force && number !== undefined) throw new ReplyError('ERR DELIVERY contradicts FORCE, which needs no delivery')
  if (hasEach && (owner ?? number) === undefined) throw new ReplyError('ERR EACH needs OWNER or DELIVERY')
  return {
    mode,
    ids: idsOfBlock(a, block),
    deliveries,
    force,
    delayMs,
    owner,
    number,
    error,
    stack,
    hasEach,
    isUnstarted,
  }
}

function takeMode(a: Args): Mode {
  if (a.take('SILENT')) return 'silent'
  if (a.take('FAIL')) return 'fail'
  if (a.take('FATAL')) return 'fatal'
  throw new ReplyError(streamErrors.nackMode)
}

/** @param before undefined when the entry was not pending: it counts as never delivered */
function deliveriesAfter({ mode, deliveries }: Nack, before: Count | undefined): Count {
  if (deliveries !== undefined) return deliveries
  if (mode === 'fatal') return COUNT_MAX
  if (before === undefined) return 0
  return mode === 'silent' && before > 0 ? addCounts(before, -1) : before
}

function preloadNack({ stream, group }: FoundGroup, { ids, force }: Nack): void {
  preloadPending(group, ids)
  preloadMarks(group, ids)
  if (force) preloadExistence(stream, ids)
}

/** The IDs in flight that match OWNER and DELIVERY, without repeats: the first mention ends the delivery. */
function inFlightAmong(group: StreamGroup, { ids, owner, number }: Nack): StreamId[] {
  const owned = ids.filter(id => {
    const row = group.pending(id)
    if (row?.owner === undefined) return false
    return (owner === undefined || row.owner.name === owner) && (number === undefined || row.deliveries === number)
  })
  return distinct(owned)
}

function distinct(ids: readonly StreamId[]): StreamId[] {
  return Array.from(new Map(ids.map(id => [formatId(id), id])).values())
}

/** Returns `asked`, or a copy without the IDs that the command must leave alone. */
function narrowed(group: StreamGroup, asked: Nack): Nack {
  if ((asked.owner ?? asked.number) !== undefined) return { ...asked, ids: inFlightAmong(group, asked) }
  const skips = asked.force ? group.delivery?.scheduler.skips : undefined
  if (skips === undefined || skips.count === 0) return asked
  return { ...asked, ids: asked.ids.filter(id => !skips.has(id) || group.pending(id) !== undefined) }
}

/** In a form that Redis accepts. */
function journalPlainly(ctx: CommandContext, { key, group }: KeyedGroup, nack: Nack): void {
  const { mode, ids, deliveries, force } = nack
  const options = [...(deliveries === undefined ? [] : ['RETRYCOUNT', deliveries]), ...(force ? ['FORCE'] : [])]
  ctx.effect('XNACK', key, group.name, mode.toUpperCase(), 'IDS', ids.length, ids.map(formatId), options)
}

/** Returns the number of entries that it has released. */
function runNack(ctx: CommandContext, options: NackOptions): number {
  const { key } = options
  const found = groupToWrite(ctx, key, options.group)
  const asked = unwrap(options.nack)
  const { stream, group } = asked.force ? groupOf(withRoom(ctx, key, found.stream, 0), key, options.group) : found
  preloadNack({ stream, group }, asked)
  const nack = narrowed(group, asked)
  if (nack.ids.length === 0) return 0
  if (nack.delayMs !== undefined || (!ctx.replaying && group.delivery?.hasPolicy === true)) {
    const [fatal, isRefunded] = [nack.mode === 'fatal', nack.mode === 'silent']
    // A dead letter shows the true count.
    const counted: Nack = fatal ? { ...nack, mode: 'fail' } : nack
    const request = {
      ...nack,
      fatal,
      isRefunded,
      deliveriesAfter: (before?: Count) => deliveriesAfter(counted, before),
    }
    const target = { key, ...policyGroup(ctx, key, options.group) }
    return withFinished(ctx, target, () => nackWithPolicy(ctx, target, request))
  }
  const marks = group.delivery?.scheduler.marks
  const isCancelled = (id: StreamId): boolean => marks?.isCancelled(id) === true
  const cancelled = marks === undefined ? [] : distinct(nack.ids.filter(isCancelled))
  const others = cancelled.length === 0 ? nack : { ...nack, ids: nack.ids.filter(id => !isCancelled(id)) }
  const target = { key, stream, group }
  if (cancelled.length > 0) PolicyOutcome.record(ctx, target, outcome => cancelled.forEach(id => outcome.ack(id)))
  const isRewritten = others !== asked || (nack.error ?? nack.stack) !== undefined || nack.isUnstarted
  const released = release(ctx, target, others, isRewritten)
  if (cancelled.length > 0) afterAcknowledgement(ctx, key, stream, group, cancelled.length)
  return cancelled.length + released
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
  if (group.delivery?.hasPolicy === true)
    return withFinished(ctx, target, () => failOwned(ctx, target, owner, failures))
  const common = {
    mode: 'fail',
    owner,
    deliveries: undefined,
    force: false,
    isUnstarted: false,
    stack: undefined,
    hasEach: false,
  } as const
  let released = 0
  for (const { id, ...own } of failures) {
    released += runNack(ctx, { key, group: group.name, nack: { ...common, ...own, ids: [id] } })
    ctx.settlePrefixes?.()
  }
  return released
}

/**
 * Releases entries as Redis does, and returns their number.
 * @param isRewritten whether the request must be rewritten for the journal
 */
function release(ctx: CommandContext, target: KeyedGroup, nack: Nack, isRewritten: boolean): number {
  const { key, stream, group } = target
  if (isRewritten) {
    ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + group.name.length + nack.ids.length * ID_ARGUMENT_BYTES)
  }
  const error = nack.mode === 'silent' ? undefined : { message: nack.error || 'nack', stack: nack.stack ?? '' }
  let released = 0
  applyJobEvent(ctx, target, nack.ids, { kind: 'failed', error }, () => {
    for (const id of nack.ids) {
      const row = group.pending(id)
      if (row === undefined && !(nack.force && stream.has(id))) continue
      group.release(id, deliveriesAfter(nack, row?.deliveries))
      released++
    }
  })
  if (released === 0) return 0
  if (isRewritten) journalPlainly(ctx, target, nack)
  else ctx.changed(released)
  ctx.wake(key)
  return released
}

/** For EACH: 1 for a delivery that the command will end, -1 if that is cancelled, and otherwise 0. */
function answersFor(ctx: CommandContext, { key, group: name, nack }: NackOptions): number[] | undefined {
  if (nack instanceof ReplyError || !nack.hasEach) return undefined
  const { group } = groupToWrite(ctx, key, name)
  const ended = new Set(inFlightAmong(group, nack))
  return nack.ids.map(id => (!ended.has(id) ? 0 : group.delivery?.scheduler.marks.isCancelled(id) === true ? -1 : 1))
}

export const xnack = defineCommand<NackOptions>({
  name: 'xnack',
  arity: -7,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
  categories: ['stream'],
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '8.8.0',
  summary: 'Gives pending entries back to their group, for the next consumer that claims some.',
  complexity: 'O(log N) per ID',
  syntax:
    'key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE] [DELAY ms] [OWNER consumer]' +
    ' [DELIVERY number:integer] [REASON text] [STACK stack] [UNSTARTED] [EACH]',
  parse: a => ({ key: a.key(), group: a.text(), nack: tryParse(a, parseNack) }),
  preload(db, options) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadNack(found, unwrap(options.nack))
  },
  run(ctx, options) {
    const answers = answersFor(ctx, options)
    const released = runNack(ctx, options)
    writeValue(ctx.reply, answers ?? released)
  },
})
