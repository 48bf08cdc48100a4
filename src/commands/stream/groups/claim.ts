// XCLAIM: pending entries change owner. It is journaled as an outcome.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { compareIds, formatId, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { oneMore } from '../../../types/stream/count.js'
import { listedIds } from '../../../types/stream/id-source.js'
import type { Count, WireSlice } from '../../../types/stream/stream-api.js'
import { findPending, preloadEntries, preloadExistence, requireEntries } from '../../../types/stream/preload.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { extensionOf } from '../extension.js'
import { withRoom } from '../forms.js'
import { groupOf, streamAt } from '../lookup.js'
import type { FoundGroup, KeyedGroup } from '../target.js'
import { requireConsumerRoom } from './disk-limits.js'
import { areStreamed, entryToSend, requireEntriesFit, streamedEntries, writeAllFound } from '../read/entries-by-id.js'
import { tryParse, unwrap, idAt, takeId } from '../arguments.js'
import { commit } from './commit.js'
import { DeliveryPlan } from './delivery-plan.js'
import type { Claim as PlannedClaim } from './delivery-plan.js'
import { preloadPipeline } from './pipeline-preload.js'
import type { PipelinedClaim } from './pipeline-preload.js'
import { openGroup } from './preload.js'

interface ClaimOptions {
  key: string
  group: string
  consumer: string
  /** Redis looks for the group before it complains about what follows. */
  claim: Claim | ReplyError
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

/** Reads what the bookkeeping needs. Returns the IDs whose entries the reply may contain. */
function preloadClaim({ stream, group }: FoundGroup, { consumer, claim }: ClaimOptions, nowMs: number): StreamId[] {
  const { ids, justId, force, minIdleMs } = unwrap(claim)
  const rows = findPending(group, ids, group.consumer(consumer))
  preloadExistence(stream, force ? ids : ids.filter((_, i) => rows[i] !== undefined))
  return justId ? [] : ids.filter((_, i) => rows[i]?.isIdle(nowMs, minIdleMs) ?? force)
}

function pipelined({ key, group, consumer, claim }: ClaimOptions): PipelinedClaim[] {
  if (claim instanceof ReplyError) return []
  return [{ key, group, consumer, ids: claim.ids, minIdleMs: claim.minIdleMs, justId: claim.justId }]
}

/** The plan for some IDs, none of which is named twice. */
function planClaim(ctx: CommandContext, target: KeyedGroup, options: ClaimOptions, ids: StreamId[]): DeliveryPlan {
  const { group } = target
  const claim = unwrap(options.claim)
  const rules = extensionOf(target.stream)?.claimRules(ctx, target, options.consumer, claim.justId)
  const [claims, removed]: [PlannedClaim[], StreamId[]] = [[], []]
  for (const id of ids) {
    const found = group.locatePending(id)
    if (found === undefined && !claim.force) continue
    if (!group.hasEntry(id) && rules?.renewsDeleted(found?.row) !== true) {
      if (found !== undefined && rules?.keepsDeleted(id, claim.minIdleMs) !== true) removed.push(id)
      continue
    }
    if (found !== undefined && !found.row.isIdle(ctx.nowMs, claim.minIdleMs)) continue
    if (rules?.admits(id, found?.row, claim.deliveries !== undefined) === false) continue
    // A row that FORCE makes has been delivered once already in Redis' eyes.
    const before = found === undefined ? 1 : found.row.deliveries
    claims.push({ id, deliveries: claim.deliveries ?? (claim.justId ? before : oneMore(before)), found })
  }
  const plan = new DeliveryPlan(target, options)
  plan.claims = claims
  plan.removed = removed
  plan.claimedMs = deliveryTimeMs(claim, ctx.nowMs)
  if (compareIds(claim.lastId, group.lastDeliveredId) > 0) plan.lastId = claim.lastId
  plan.impliesConsumer = true
  plan.extension = rules
  return plan
}

/** Cuts the list before each ID that is named again, because that is claimed as its first claim leaves it. */
function withoutRepeats(ids: StreamId[]): StreamId[][] {
  if (ascend(ids)) return [ids]
  const parts: StreamId[][] = [[]]
  const named = new Set<string>()
  for (const id of ids) {
    if (named.has(formatId(id))) {
      named.clear()
      parts.push([])
    }
    named.add(formatId(id))
    parts.at(-1)!.push(id)
  }
  return parts
}

function ascend(ids: readonly StreamId[]): boolean {
  return ids.every((id, i) => i === 0 || compareIds(ids[i - 1], id) < 0)
}

function runClaim(ctx: CommandContext, options: ClaimOptions): void {
  const { key } = options
  const { stream, group } = groupOf(withRoom(ctx, key, streamAt(ctx, key), options.consumer.length), key, options.group)
  const target = { key, stream, group }
  const { ids, justId } = unwrap(options.claim)
  const sent = preloadClaim(target, options, ctx.nowMs)
  const isStreamed = ascend(sent) && areStreamed(ctx, target, sent)
  if (!isStreamed) requireEntriesFit(ctx, target, sent)
  requireEntries(stream, sent)
  requireConsumerRoom(ctx, group, options.consumer)
  const claimed: StreamId[] = []
  const entries: (WireSlice | undefined)[] = []
  for (const part of withoutRepeats(ids)) {
    const plan = planClaim(ctx, target, options, part)
    for (const { id } of plan.claims) {
      claimed.push(id)
      if (!justId && !isStreamed) entries.push(entryToSend(target, id))
    }
    commit(ctx, plan)
  }
  ctx.reply.array(claimed.length)
  if (isStreamed) return ctx.stream(streamedEntries(target, listedIds(claimed)))
  if (justId) for (const id of claimed) ctx.reply.streamId(id)
  else writeAllFound(ctx.reply, claimed, entries)
}

export const xclaim = defineCommand<ClaimOptions>({
  name: 'xclaim',
  arity: -6,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '5.0.0',
  summary: 'Makes a consumer the owner of pending entries that were idle long enough.',
  complexity: 'O(log N) per ID',
  tips: ['nondeterministic_output'],
  parse: a => ({ key: a.key(), group: a.text(), consumer: a.text(), claim: tryParse(a, parseClaim) }),
  preload(db, options, nowMs) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadEntries(found.stream, preloadClaim(found, options, nowMs))
  },
  preloadAll: (db, all, nowMs) => preloadPipeline(db, all.flatMap(pipelined), nowMs),
  run: runClaim,
})
