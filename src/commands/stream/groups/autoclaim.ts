// XAUTOCLAIM: the idle pending entries from an ID on change owner. One call claims at once, within the bound
// on a delivery, and its cursor leaves the rest to the next. Only the search before that may take steps.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { untilDone } from '../../../base/steps.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { compareIds, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { itemsThatFit, UNCHECKED_BYTES } from '../../../base/working-memory.js'
import { oneMore } from '../../../types/stream/count.js'
import type { Findings } from '../../../types/stream/entries/entry-reads.js'
import { listedIds } from '../../../types/stream/id-source.js'
import {
  countFittingAmong,
  preloadClaims,
  preloadExistence,
  preloadPending,
  requestEntries,
} from '../../../types/stream/preload.js'
import { ConsumerGroup } from '../../../types/stream/stream-api.js'
import type { PelMatches, Pending } from '../../../types/stream/stream-api.js'
import { JoinedReply, ListedReply, ShortReply } from '../../shared/long-reply.js'
import { writeValue } from '../../shared/reply-fields.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { extensionOf } from '../extension.js'
import { withRoom } from '../forms.js'
import { groupOf, streamAt } from '../lookup.js'
import type { FoundGroup } from '../target.js'
import { requireConsumerRoom } from './disk-limits.js'
import { areHeld, findEntriesInSteps, streamedEntries, writeAllFound } from '../read/entries-by-id.js'
import type { FoundEntry } from '../read/entries-by-id.js'
import { CHANGED_ROW_BYTES } from '../steps.js'
import { startAt } from '../arguments.js'
import { commit } from './commit.js'
import { CLAIMED_ROW_BYTES, deliveredBytesMax } from './delivery-bound.js'
import { DeliveryPlan } from './delivery-plan.js'
import { firstIds, openGroup } from './preload.js'

interface AutoClaimOptions {
  key: string
  group: string
  consumer: string
  minIdleMs: number
  start: StreamId
  count: number
  justId: boolean
  rowsSeen: number
  findings: Findings | undefined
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
const PRELOADED_MAX = 10_000
/** A search that opens more pages than this in vain claims what it has found, or goes on in another step. */
const STEP_PAGES = 256

function parseAutoClaim(a: Args): AutoClaimOptions {
  const options = {
    key: a.key(),
    group: a.text(),
    consumer: a.text(),
    minIdleMs: a.integer(streamErrors.autoClaimMinIdle),
    start: startAt(a.request, a.at),
    count: AUTO_CLAIM_COUNT_DEFAULT,
    justId: false,
    /** What the steps leave for each other, beside `start`. */
    rowsSeen: 0,
    findings: undefined as Findings | undefined,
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

/** Changes nothing. @param rowsMax the most rows to find */
function search(
  found: FoundGroup,
  { start, count, minIdleMs, rowsSeen }: AutoClaimOptions,
  { nowMs, rowsMax, pagesMax }: { nowMs: number; rowsMax: number; pagesMax: number },
): PelMatches {
  const { stream, group } = found
  const deliveredMaxMs = minIdleMs <= 0 ? Infinity : nowMs - minIdleMs
  const foundMax = Math.min(count, rowsMax)
  const { misses } = stream.rows
  if (misses.retrying && deliveredMaxMs < Infinity) misses.gather(1, () => preloadSearch(found, start, foundMax))
  const { extension } = group
  const accepts = extension && ((row: Pending) => extension.mayClaim(row, nowMs))
  // Without an idle time, the search could not skip the pages of entries that an extension holds.
  const goesOn = group.pendingCount > SKIPPING_PENDING_MIN && (extension === undefined || minIdleMs > 0)
  const rowsLeft = count * ROWS_PER_ENTRY - rowsSeen
  return group.searchIdle({ start, deliveredMaxMs, foundMax, rowsMax: rowsLeft, goesOn, pagesMax, accepts })
}

/** All that the command claims: what the bound on a delivery allows, or everything. @throws ReplyError OOM */
function matchesOf(ctx: CommandContext, found: FoundGroup, options: AutoClaimOptions): PelMatches {
  const { nowMs } = ctx
  const bytesMax = deliveredBytesMax(ctx)
  if (bytesMax === Infinity) {
    const isSmall = Math.min(options.count, found.group.pendingCount) * CHANGED_ROW_BYTES <= UNCHECKED_BYTES
    const fitting = isSmall || ctx.replaying ? Infinity : itemsThatFit(CHANGED_ROW_BYTES)
    const matches = search(found, options, { nowMs, rowsMax: fitting + 1, pagesMax: Infinity })
    if (matches.claims.length + matches.deletedIds.length > fitting) throw new ReplyError(replyErrors.noMemory)
    return matches
  }
  const matches = search(found, options, { nowMs, rowsMax: bytesMax / CLAIMED_ROW_BYTES, pagesMax: STEP_PAGES })
  const { claims, deletedIds } = matches
  if (options.justId || found.stream.entryBytes + claims.length * CLAIMED_ROW_BYTES <= bytesMax) return matches
  // That count includes the entry that exceeds the bytes, or is the whole list.
  const ids = claims.map(({ row }) => row.id)
  const count = Math.max(countFittingAmong(found.stream, [...ids, ID_MAX], bytesMax, CLAIMED_ROW_BYTES) - 1, 1)
  if (count >= claims.length) return matches
  const next = ids[count]
  return {
    ...matches,
    claims: claims.slice(0, count),
    deletedIds: deletedIds.filter(id => compareIds(id, next) < 0),
    next,
  }
}

/** The search asks one by one whether the entries exist that a trim or deletion may have reached. */
function preloadSearch({ stream, group }: FoundGroup, start: StreamId, count: number): void {
  if (!(group instanceof ConsumerGroup)) return
  const end = group.intactFrom() ?? ID_MAX
  if (compareIds(start, end) < 0)
    preloadExistence(stream, firstIds(group.pendingRange(start, end), Math.min(count * ROWS_PER_ENTRY, STEP_PAGES)))
}

/**
 * Plans and commits what the group's extension leaves of a search, and replies.
 * @param entries of the claims
 * @throws PageMiss, CorruptionError, ReplyError
 */
function claim(
  ctx: CommandContext,
  found: FoundGroup,
  options: AutoClaimOptions,
  matches: PelMatches,
  entries: readonly FoundEntry[],
): void {
  const { key, justId, consumer } = options
  const { stream, group } = found
  let done = matches
  if (entries.includes(undefined)) {
    const goneIds = matches.claims.flatMap(({ row }, i) => (entries[i] === undefined ? row.id : []))
    const deletedIds = matches.deletedIds.concat(goneIds).sort(compareIds)
    done = { ...matches, claims: matches.claims.filter((_, i) => entries[i] !== undefined), deletedIds }
  }
  preloadClaims(group, done.claims, group.consumer(consumer))
  preloadPending(group, done.deletedIds)
  requireConsumerRoom(ctx, group, consumer)
  const target = { key, stream, group }
  const rules = extensionOf(stream)?.claimRules(ctx, target, consumer, justId)
  done = rules?.filter(done, options.minIdleMs) ?? done
  if (done.claims.length < matches.claims.length) {
    const left = new Set(done.claims)
    entries = entries.filter((_, i) => left.has(matches.claims[i]))
  }
  const plan = new DeliveryPlan(target, options)
  plan.claims = done.claims.map(({ row: { id, deliveries } }) => ({
    id,
    deliveries: justId ? deliveries : oneMore(deliveries),
  }))
  plan.removed = done.deletedIds
  plan.impliesConsumer = true
  plan.extension = rules
  commit(ctx, plan)
  writeClaimed(ctx, found, done, justId ? undefined : entries)
}

/** @param entries undefined for JUSTID */
function writeClaimed(
  ctx: CommandContext,
  found: FoundGroup,
  { claims, deletedIds, next }: PelMatches,
  entries: readonly FoundEntry[] | undefined,
): void {
  const { reply } = ctx
  const ids = claims.map(({ row }) => row.id)
  reply.array(3)
  reply.streamId(next ?? ID_MIN)
  reply.array(ids.length)
  if (entries === undefined) for (const id of ids) reply.streamId(id)
  else if (areHeld(entries)) writeAllFound(reply, ids, entries)
  else {
    const head = new ShortReply(out => out.array(deletedIds.length))
    return ctx.stream(
      new JoinedReply([streamedEntries(found, listedIds(ids)), head, new ListedReply(deletedIds, writeValue)]),
    )
  }
  writeValue(reply, deletedIds)
}

/** False if it has only read pages, and needs a further step. */
function runAutoClaim(ctx: CommandContext, options: AutoClaimOptions): boolean {
  const { key } = options
  const found = groupOf(withRoom(ctx, key, streamAt(ctx, key), options.consumer.length), key, options.group)
  extensionOf(found.stream)?.onUse(ctx, { key, ...found })
  const matches = matchesOf(ctx, found, options)
  if (matches.isPaused === true && matches.claims.length + matches.deletedIds.length === 0) {
    options.start = matches.next!
    options.rowsSeen = options.count * ROWS_PER_ENTRY - matches.rowsLeft
    return false
  }
  const ids = matches.claims.map(({ row }) => row.id)
  const findings = found.stream.mayBeCold ? (options.findings ??= new Map()) : undefined
  const entries = findEntriesInSteps(ctx, found, ids, options.justId ? 'probe' : 'send', findings)
  if (entries !== undefined) claim(ctx, found, options, matches, entries)
  return entries !== undefined
}

export const xautoclaim = defineStreamCommand<AutoClaimOptions>({
  name: 'xautoclaim',
  arity: -6,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
  keys: keysAt(['RW', 'delete'], 1),
  since: '6.2.0',
  summary: 'Makes a consumer the owner of the pending entries, from an ID on, that were idle long enough.',
  complexity: 'O(log N) per entry claimed; pages of the PEL that hold nothing idle are passed over',
  tips: ['nondeterministic_output'],
  parse: parseAutoClaim,
  preload(db, options, nowMs) {
    const found = openGroup(db, options.key, options.group)
    if (found === undefined) return
    const { claims } = search(found, options, { nowMs, rowsMax: PRELOADED_MAX, pagesMax: STEP_PAGES })
    const ids = claims.map(({ row }) => row.id)
    preloadClaims(found.group, claims, found.group.consumer(options.consumer))
    if (options.justId) preloadExistence(found.stream, ids)
    else requestEntries(found.stream, ids)
  },
  run: (ctx, options) => untilDone(runAutoClaim, ctx, options),
})
