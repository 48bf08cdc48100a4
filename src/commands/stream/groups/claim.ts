// XCLAIM: pending entries change owner. It is journaled as an outcome.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { compareIds, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { oneMore } from '../../../types/stream/count.js'
import { listedIds } from '../../../types/stream/id-source.js'
import type { Count, WireSlice } from '../../../types/stream/stream-api.js'
import { findPending, preloadEntries, preloadExistence, requireEntries } from '../../../types/stream/preload.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { extensionOf } from '../extension.js'
import { groupOf, streamAt, useConsumer, withRoom } from '../lookup.js'
import type { FoundGroup } from '../target.js'
import { requireConsumerRoom } from './disk-limits.js'
import { areStreamed, entryToSend, requireEntriesFit, streamedEntries, writeAllFound } from '../read/entries-by-id.js'
import { tryParse, unwrap, idAt, takeId } from '../arguments.js'
import { ClaimOutcome } from './outcomes.js'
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

function runClaim(ctx: CommandContext, options: ClaimOptions): void {
  const { key } = options
  const target = groupOf(withRoom(ctx, key, streamAt(ctx, key), options.consumer.length), key, options.group)
  const { stream, group } = target
  const claim = unwrap(options.claim)
  const sent = preloadClaim(target, options, ctx.nowMs)
  const isStreamed = sent.every((id, i) => i === 0 || compareIds(sent[i - 1], id) < 0) && areStreamed(ctx, target, sent)
  if (!isStreamed) requireEntriesFit(ctx, target, sent)
  requireEntries(stream, sent)
  const outcome = new ClaimOutcome(ctx, key, options, claim.ids.length)
  const lastIdMoves = compareIds(claim.lastId, group.lastDeliveredId) > 0
  requireConsumerRoom(ctx, group, options.consumer)
  if (lastIdMoves) group.raiseLastDeliveredId(claim.lastId)
  const { consumer, created } = useConsumer(ctx, key, group, options.consumer)
  const deliveredMs = deliveryTimeMs(claim, ctx.nowMs)
  const claimed: StreamId[] = []
  const entries: (WireSlice | undefined)[] = []
  const rules = extensionOf(stream)?.claimRules(ctx, { key, stream, group }, consumer, claim.justId)
  for (const id of claim.ids) {
    const found = group.locatePending(id)
    if (found === undefined && !claim.force) continue
    if (!group.hasEntry(id) && rules?.renewsDeleted(found?.row) !== true) {
      if (found === undefined || rules?.keepsDeleted(id, claim.minIdleMs) === true) continue
      group.ack(id)
      outcome.removed(id)
      continue
    }
    if (found !== undefined && !found.row.isIdle(ctx.nowMs, claim.minIdleMs)) continue
    if (rules?.admits(id, found?.row, claim.deliveries !== undefined) === false) continue
    // A row that FORCE makes has been delivered once already in Redis' eyes.
    const before = found === undefined ? 1 : found.row.deliveries
    const deliveries = claim.deliveries ?? (claim.justId ? before : oneMore(before))
    if (found === undefined) group.setPending(id, consumer, deliveredMs, deliveries)
    else group.setLocated(found, consumer, deliveredMs, deliveries)
    outcome.assigned(id, deliveries)
    claimed.push(id)
    if (!claim.justId && !isStreamed) entries.push(entryToSend(target, id))
  }
  group.settlePending()
  if (claimed.length > 0) consumer.setActive(ctx.nowMs)
  // Those who wait for entries that are idle long enough may find some earlier than they thought.
  if (claimed.length > 0 && deliveredMs < ctx.nowMs) ctx.wake(key)
  const journaled = outcome.journal(deliveredMs, claimed.length > 0, lastIdMoves ? claim.lastId : undefined)
  if (created && !journaled) ctx.effect('XGROUP', 'CREATECONSUMER', key, options.group, options.consumer)
  rules?.finish()
  ctx.reply.array(claimed.length)
  if (isStreamed) return ctx.stream(streamedEntries(target, listedIds(claimed)))
  if (claim.justId) for (const id of claimed) ctx.reply.streamId(id)
  else writeAllFound(ctx.reply, claimed, entries)
}

export const xclaim = defineCommand<ClaimOptions>({
  name: 'xclaim',
  arity: -6,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
  categories: ['stream'],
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
