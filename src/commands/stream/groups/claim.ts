// XCLAIM: pending entries change owner. It is journaled as an outcome.

import { untilDone } from '../../../base/steps.js'
import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { compareIds, ID_MIN, idKey } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { oneMore } from '../../../types/stream/count.js'
import type { Findings } from '../../../types/stream/entries/entry-reads.js'
import { listedIds } from '../../../types/stream/id-source.js'
import type { Redelivery } from '../../../types/stream/pel/pending.js'
import type { Count, Pending } from '../../../types/stream/stream-api.js'
import { findPending } from '../../../types/stream/preload.js'
import { ascends } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { extensionOf } from '../extension.js'
import { withRoom } from '../forms.js'
import { groupOf, streamAt } from '../lookup.js'
import type { KeyedGroup } from '../target.js'
import { requireConsumerRoom } from './disk-limits.js'
import { areHeld, findEntriesInSteps, streamedEntries, writeAllFound } from '../read/entries-by-id.js'
import type { FoundEntry } from '../read/entries-by-id.js'
import { tryParse, unwrap, idAt, takeId } from '../arguments.js'
import { commit } from './commit.js'
import { DeliveryPlan } from './delivery-plan.js'
import { preloadPipeline } from './pipeline-preload.js'
import type { PipelinedClaim } from './pipeline-preload.js'

interface ClaimOptions {
  key: string
  group: string
  consumer: string
  /** Redis looks for the group before it complains about what follows. */
  claim: Claim | ReplyError
  /** Of the earlier steps. */
  findings?: Findings
}

interface Claim {
  minIdleMs: number
  ids: StreamId[]
  /** undefined: now. */
  deliveredAtMs: number | undefined
  deliveredBeforeMs: number | undefined
  /** undefined: one more than before. */
  deliveries: Count | undefined
  force: boolean
  justId: boolean
  lastId: StreamId
}

function parseClaim(a: Args): Claim {
  const claim: Claim = {
    minIdleMs: a.integer(streamErrors.claimMinIdle),
    ids: [],
    deliveredAtMs: undefined,
    deliveredBeforeMs: undefined,
    deliveries: undefined,
    force: false,
    justId: false,
    lastId: ID_MIN,
  }
  for (; a.remaining > 0; a.at++) {
    const id = idAt(a.request, a.at)
    if (id === undefined) break
    claim.ids.push(id)
  }
  while (a.remaining > 0) takeClaimOption(a, claim)
  return claim
}

function takeClaimOption(a: Args, claim: Claim): void {
  const hasValue = a.remaining > 1
  if (a.take('FORCE')) {
    claim.force = true
  } else if (a.take('JUSTID')) {
    claim.justId = true
  } else if (hasValue && a.take('IDLE')) {
    claim.deliveredBeforeMs = a.integer(streamErrors.claimOption('IDLE'))
    claim.deliveredAtMs = undefined
  } else if (hasValue && a.take('TIME')) {
    claim.deliveredAtMs = a.integer(streamErrors.claimOption('TIME'))
    claim.deliveredBeforeMs = undefined
  } else if (hasValue && a.take('RETRYCOUNT')) {
    const deliveries = a.int64(streamErrors.claimOption('RETRYCOUNT'))
    claim.deliveries = deliveries < 0 ? undefined : deliveries
  } else if (hasValue && a.take('LASTID')) {
    claim.lastId = takeId(a)
  } else {
    throw new ReplyError(streamErrors.claimUnknown(a.text()))
  }
}

/** The delivery time that a claim sets: what was asked for unless that lies in the future or before 1970. */
function deliveryTimeMs(claim: Claim, nowMs: number): number {
  const asked = claim.deliveredBeforeMs === undefined ? claim.deliveredAtMs : nowMs - claim.deliveredBeforeMs
  return asked === undefined || asked < 0 || asked > nowMs ? nowMs : asked
}

function pipelined({ key, group, consumer, claim }: ClaimOptions): PipelinedClaim[] {
  if (claim instanceof ReplyError) return []
  const { ids, minIdleMs, justId, force } = claim
  return [{ key, group, consumer, ids, minIdleMs, justId, force }]
}

/**
 * Reads the entries that the reply may contain, and asks only whether the others exist. By the place of the ID.
 * Undefined if that takes a further step.
 */
function entriesOf(
  ctx: CommandContext,
  target: KeyedGroup,
  { ids, justId, force, minIdleMs }: Claim,
  rows: readonly (Pending | undefined)[],
  findings: Findings | undefined,
): readonly FoundEntry[] | undefined {
  const isSent = (i: number): boolean => !justId && (rows[i]?.isIdle(ctx.nowMs, minIdleMs) ?? force)
  const isProbed = (i: number): boolean => !isSent(i) && (force || rows[i] !== undefined)
  const sentIds = ids.filter((_, i) => isSent(i))
  const sent = findEntriesInSteps(ctx, target, sentIds, ascends(sentIds) ? 'send' : 'hold', findings)
  if (sent === undefined || sentIds.length === ids.length) return sent
  const probedIds = ids.filter((_, i) => isProbed(i))
  const probed = findEntriesInSteps(ctx, target, probedIds, 'probe', findings)
  if (probed === undefined) return undefined
  let [nextSent, nextProbed] = [0, 0]
  return ids.map((_, i) => (isSent(i) ? sent[nextSent++] : isProbed(i) ? probed[nextProbed++] : undefined))
}

/** Returns the plan, and the entry of each of its claims. @throws PageMiss, CorruptionError, ReplyError */
function planClaim(
  ctx: CommandContext,
  target: KeyedGroup,
  options: ClaimOptions,
  rows: readonly (Pending | undefined)[],
  found: readonly FoundEntry[],
): [DeliveryPlan, FoundEntry[]] {
  const { group } = target
  const claim = unwrap(options.claim)
  const { ids, minIdleMs } = claim
  const rules = extensionOf(target.stream)?.claimRules(ctx, target, options.consumer, claim.justId)
  const [claims, removed, entries]: [Redelivery[], StreamId[], FoundEntry[]] = [[], [], []]
  const claimedMs = deliveryTimeMs(claim, ctx.nowMs)
  /** The count of deliveries that each ID has got so far, if it was claimed. */
  const named = ascends(ids) ? undefined : new Map<string, Count | undefined>()
  for (let i = 0; i < ids.length; i++) {
    const [id, row] = [ids[i], rows[i]]
    // A row that FORCE makes has been delivered once already in Redis' eyes.
    let before: Count | undefined = row?.deliveries ?? 1
    if (named?.has(idKey(id)) === true) {
      // Redis claims it as the earlier claim has left it.
      before = named.get(idKey(id))
      if (before === undefined || rules?.claimsOnce === true || ctx.nowMs - claimedMs < minIdleMs) continue
    } else {
      named?.set(idKey(id), undefined)
      if (row === undefined && !claim.force) continue
      if (found[i] === undefined && rules?.renewsDeleted(row) !== true) {
        if (row !== undefined && rules?.keepsDeleted(id, minIdleMs) !== true) removed.push(id)
        continue
      }
      if (row?.isIdle(ctx.nowMs, minIdleMs) === false) continue
      if (rules?.admits(id, row, claim.deliveries !== undefined) === false) continue
    }
    const deliveries = claim.deliveries ?? (claim.justId ? before : oneMore(before))
    named?.set(idKey(id), deliveries)
    claims.push({ id, deliveries })
    entries.push(found[i])
  }
  const plan = new DeliveryPlan(target, options)
  plan.claims = claims
  plan.removed = removed
  plan.claimedMs = claimedMs
  if (compareIds(claim.lastId, group.lastDeliveredId) > 0) plan.lastId = claim.lastId
  plan.impliesConsumer = true
  plan.extension = rules
  return [plan, entries]
}

/** False if it has only read pages, and needs a further step. */
function runClaim(ctx: CommandContext, options: ClaimOptions): boolean {
  const { key } = options
  const { stream, group } = groupOf(withRoom(ctx, key, streamAt(ctx, key), options.consumer.length), key, options.group)
  extensionOf(stream)?.onUse(ctx, { key, stream, group })
  const target = { key, stream, group }
  const claim = unwrap(options.claim)
  const rows = findPending(group, claim.ids, group.consumer(options.consumer))
  const found = entriesOf(ctx, target, claim, rows, stream.mayBeCold ? (options.findings ??= new Map()) : undefined)
  if (found === undefined) return false
  const [plan, entries] = planClaim(ctx, target, options, rows, found)
  requireConsumerRoom(ctx, group, options.consumer)
  commit(ctx, plan)
  const ids = plan.claims.map(({ id }) => id)
  ctx.reply.array(ids.length)
  if (claim.justId) for (const id of ids) ctx.reply.streamId(id)
  else if (areHeld(entries)) writeAllFound(ctx.reply, ids, entries)
  else ctx.stream(streamedEntries(target, listedIds(ids)))
  return true
}

export const xclaim = defineStreamCommand<ClaimOptions>({
  name: 'xclaim',
  arity: -6,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Makes a consumer the owner of pending entries that were idle long enough.',
  complexity: 'O(log N) per ID',
  tips: ['nondeterministic_output'],
  parse: a => ({ key: a.key(), group: a.text(), consumer: a.text(), claim: tryParse(a, parseClaim) }),
  preload: (db, options, nowMs) => preloadPipeline(db, pipelined(options), nowMs),
  preloadAll: (db, all, nowMs) => preloadPipeline(db, all.flatMap(pipelined), nowMs),
  run: (ctx, options) => untilDone(runClaim, ctx, options),
})
