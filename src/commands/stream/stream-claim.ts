// XCLAIM and XAUTOCLAIM: pending entries change owner.
// Both are journaled as outcomes.

import { ReplyError } from '../../base/errors.js'
import { streamErrors } from '../../base/stream-errors.js'
import { compareIds, ID_MAX, ID_MIN } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { Reply } from '../../resp/reply.js'
import { oneMore } from '../../types/stream/count.js'
import type { Count, PelMatches, WireSlice } from '../../types/stream/stream-api.js'
import { preloadClaims, preloadPending, requireEntries } from '../../types/stream/preload.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import { ClaimRules } from './delivery/claim-rules.js'
import { requireConsumerRoom } from './delivery/disk-limits.js'
import { tryParse, unwrap, groupOf, idAt, startAt, streamAt, takeId, withRoom } from './stream-arguments.js'
import { ClaimOutcome } from './stream-outcomes.js'
import { openGroup, preloadEntriesOf } from './stream-preload.js'
import type { FoundGroup } from './stream-arguments.js'
import { useConsumer } from './stream-readgroup.js'
import { requireClaimFits } from './stream-reply-size.js'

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

function groupToClaim(ctx: CommandContext, { key, group, consumer }: ClaimOptions | AutoClaimOptions): FoundGroup {
  return groupOf(withRoom(ctx, key, streamAt(ctx, key), consumer.length), key, group)
}

function preloadClaim({ stream, group }: FoundGroup, { consumer, claim }: ClaimOptions): void {
  const { ids } = unwrap(claim)
  preloadPending(group, ids, group.consumer(consumer))
  requireEntries(stream, ids)
}

function runClaim(ctx: CommandContext, options: ClaimOptions): void {
  const { key } = options
  const { stream, group } = groupToClaim(ctx, options)
  const claim = unwrap(options.claim)
  if (!ctx.replaying) requireClaimFits(stream, claim.ids.length, () => claim.ids)
  preloadClaim({ stream, group }, options)
  const outcome = new ClaimOutcome(ctx, key, options, claim.ids.length)
  const lastIdMoves = compareIds(claim.lastId, group.lastDeliveredId) > 0
  if (lastIdMoves) group.raiseLastDeliveredId(claim.lastId)
  requireConsumerRoom(ctx, group, options.consumer)
  const { consumer, created } = useConsumer(ctx, key, group, options.consumer)
  const deliveredMs = deliveryTimeMs(claim, ctx.nowMs)
  const claimed: Claimed[] = []
  const rules = ClaimRules.of(ctx, { key, stream, group }, consumer, claim.justId)
  for (const id of claim.ids) {
    const found = group.locatePending(id)
    const entry = group.entry(id)
    if (entry === undefined && rules?.renewsDeleted(found?.row) !== true) {
      if (found === undefined || rules?.keepsDeleted(id, claim.minIdleMs) === true) continue
      group.ack(id)
      outcome.removed(id)
      continue
    }
    if (found === undefined && !claim.force) continue
    if (found !== undefined && !found.row.isIdle(ctx.nowMs, claim.minIdleMs)) continue
    if (rules?.admits(id, found?.row, claim.deliveries !== undefined) === false) continue
    // A row that FORCE makes has been delivered once already in Redis' eyes.
    const before = found === undefined ? 1 : found.row.deliveries
    const deliveries = claim.deliveries ?? (claim.justId ? before : oneMore(before))
    if (found === undefined) group.setPending(id, consumer, deliveredMs, deliveries)
    else group.setLocated(found, consumer, deliveredMs, deliveries)
    outcome.assigned(id, deliveries)
    claimed.push({ id, entry })
  }
  group.settlePending()
  if (claimed.length > 0) consumer.setActive(ctx.nowMs)
  // Those who wait for entries that are idle long enough may find some earlier than they thought.
  if (claimed.length > 0 && deliveredMs < ctx.nowMs) ctx.wake(key)
  const journaled = outcome.journal(deliveredMs, claimed.length > 0, lastIdMoves ? claim.lastId : undefined)
  if (created && !journaled) ctx.effect('XGROUP', 'CREATECONSUMER', key, options.group, options.consumer)
  rules?.finish()
  writeClaimed(ctx.reply, claimed, claim.justId)
}

interface Claimed {
  readonly id: StreamId
  /** May be undefined with JUSTID. */
  readonly entry: WireSlice | undefined
}

function writeClaimed(reply: Reply, claimed: readonly Claimed[], justId: boolean): void {
  reply.array(claimed.length)
  for (const { id, entry } of claimed) {
    if (justId || entry === undefined) reply.streamId(id)
    else reply.wire(entry.bytes, entry.from, entry.to)
  }
}

export const xclaim = defineCommand<ClaimOptions>({
  name: 'xclaim',
  arity: -6,
  flags: Flag.Write | Flag.Fast,
  categories: ['stream'],
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '5.0.0',
  summary: 'Makes a consumer the owner of pending entries that were idle long enough.',
  complexity: 'O(log N) per ID',
  tips: ['nondeterministic_output'],
  parse: a => ({ key: a.key(), group: a.text(), consumer: a.text(), claim: tryParse(a, parseClaim) }),
  preload(db, options) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadClaim(found, options)
  },
  run: runClaim,
})

interface AutoClaimOptions {
  key: string
  group: string
  consumer: string
  minIdleMs: number
  start: StreamId
  count: number
  justId: boolean
}

const AUTO_CLAIM_COUNT_DEFAULT = 100
/** Redis' bound, which leaves room for ten times as many rows in 63 bits. */
const AUTO_CLAIM_COUNT_MAX = 576460752303423487n
/** Rows looked at per entry asked for, before the search either ends or goes on by pages. */
const ROWS_PER_ENTRY = 10
/**
 * In a longer PEL the search goes on behind those rows and passes over pages that hold nothing idle, unread: what is
 * idle is found in one call however many busy rows lie before it. In a shorter one the cursor says what Redis' would.
 */
const SKIPPING_PENDING_MIN = 1000

function parseAutoClaim(a: Args): AutoClaimOptions {
  const options: AutoClaimOptions = {
    key: a.key(),
    group: a.text(),
    consumer: a.text(),
    minIdleMs: a.integer(streamErrors.autoClaimMinIdle),
    start: startAt(a.request, a.at),
    count: AUTO_CLAIM_COUNT_DEFAULT,
    justId: false,
  }
  a.at++
  while (a.remaining > 0) {
    if (a.remaining > 1 && a.take('COUNT')) {
      const count = a.int64(streamErrors.autoClaimCount)
      if (count < 1 || count > AUTO_CLAIM_COUNT_MAX) throw new ReplyError(streamErrors.autoClaimCount)
      options.count = Number(count)
    } else if (a.take('JUSTID')) {
      options.justId = true
    } else {
      a.end()
    }
  }
  return options
}

/** What an XAUTOCLAIM will do is found before anything changes, since changes would disturb the search. */
function search({ stream, group }: FoundGroup, options: AutoClaimOptions, nowMs: number): PelMatches {
  const { minIdleMs, start, count } = options
  const { misses } = stream.rows
  if (misses.retrying) misses.gather(1, () => preloadSearch({ stream, group }, options, nowMs))
  const { delivery } = group
  const look = group.searchIdle({
    start,
    deliveredMaxMs: minIdleMs <= 0 ? Infinity : nowMs - minIdleMs,
    foundMax: count,
    rowsMax: count * ROWS_PER_ENTRY,
    // Without an idle time, the search could not skip the pages of entries that a policy holds.
    goesOn: group.pendingCount > SKIPPING_PENDING_MIN && (delivery === undefined || minIdleMs > 0),
    accepts: delivery && (row => delivery.mayClaim(row, nowMs)),
  })
  preloadClaims(group, look.claims, group.consumer(options.consumer))
  preloadPending(group, look.deletedIds)
  return look
}

/** The search reads the entries of idle rows, and of the first rows on the way to them. */
function preloadSearch(
  { stream, group }: FoundGroup,
  { minIdleMs, start, count }: AutoClaimOptions,
  nowMs: number,
): void {
  const idle = preloadEntriesOf(stream, group.pendingIdleRange(start, ID_MAX, nowMs - minIdleMs), count)
  preloadEntriesOf(stream, group.pendingRange(start, idle[count - 1] ?? ID_MAX), count * ROWS_PER_ENTRY)
}

function requireFits({ stream, group }: FoundGroup, options: AutoClaimOptions, nowMs: number): void {
  const count = Math.min(options.count, group.pendingCount)
  requireClaimFits(stream, count, () => group.pendingIdleRange(options.start, ID_MAX, nowMs - options.minIdleMs))
}

function runAutoClaim(ctx: CommandContext, options: AutoClaimOptions): void {
  const { stream, group } = groupToClaim(ctx, options)
  if (!ctx.replaying) requireFits({ stream, group }, options, ctx.nowMs)
  const look = search({ stream, group }, options, ctx.nowMs)
  const outcome = new ClaimOutcome(ctx, options.key, options, look.claims.length + look.deletedIds.length)
  requireConsumerRoom(ctx, group, options.consumer)
  const { consumer, created } = useConsumer(ctx, options.key, group, options.consumer)
  const rules = ClaimRules.of(ctx, { key: options.key, stream, group }, consumer, options.justId)
  const { claims, deletedIds, next } = rules?.filter(look, options.minIdleMs) ?? look
  // Before anything is removed: what was found has its place.
  for (const found of claims) {
    const deliveries = options.justId ? found.row.deliveries : oneMore(found.row.deliveries)
    group.setLocated(found, consumer, ctx.nowMs, deliveries)
    outcome.assigned(found.row.id, deliveries)
  }
  group.settlePending()
  for (const id of deletedIds) {
    group.ack(id)
    outcome.removed(id)
  }
  if (claims.length > 0) consumer.setActive(ctx.nowMs)
  const journaled = outcome.journal(ctx.nowMs, claims.length > 0)
  if (created && !journaled) ctx.effect('XGROUP', 'CREATECONSUMER', options.key, options.group, options.consumer)
  rules?.finish()
  const reply = ctx.reply
  reply.array(3)
  reply.streamId(next ?? ID_MIN)
  const claimed = claims.map(({ row, entry }) => ({ id: row.id, entry }))
  writeClaimed(reply, claimed, options.justId)
  reply.array(deletedIds.length)
  for (const id of deletedIds) reply.streamId(id)
}

export const xautoclaim = defineCommand<AutoClaimOptions>({
  name: 'xautoclaim',
  arity: -6,
  flags: Flag.Write | Flag.Fast,
  categories: ['stream'],
  keys: keysAt(['RW', 'delete'], 1),
  group: 'stream',
  since: '6.2.0',
  summary: 'Makes a consumer the owner of the pending entries, from an ID on, that were idle long enough.',
  complexity: 'O(log N) per entry claimed; pages of the PEL that hold nothing idle are passed over',
  tips: ['nondeterministic_output'],
  parse: parseAutoClaim,
  preload(db, options, nowMs) {
    const found = openGroup(db, options.key, options.group)
    if (found === undefined) return
    requireFits(found, options, nowMs)
    search(found, options, nowMs)
  },
  run: runAutoClaim,
})
