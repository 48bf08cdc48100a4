// XAUTOCLAIM: the idle pending entries from an ID on change owner. Each step is journaled as an outcome.

import { CorruptionError, ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { compareIds, ID_MAX, ID_MIN, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { buffersFit, itemsThatFit, UNCHECKED_BYTES } from '../../../base/working-memory.js'
import type { Reply } from '../../../resp/reply.js'
import { oneMore, subtractCounts } from '../../../types/stream/count.js'
import { listedIds } from '../../../types/stream/id-source.js'
import type { IdList } from '../../../types/stream/id-source.js'
import { preloadClaims, preloadExistence, preloadPending, requestEntries } from '../../../types/stream/preload.js'
import { ConsumerGroup } from '../../../types/stream/stream-api.js'
import type { Count, PelMatches, Pending, StreamValue } from '../../../types/stream/stream-api.js'
import { JoinedReply, ListedReply, ShortReply } from '../../shared/long-reply.js'
import type { LongReply } from '../../shared/long-reply.js'
import { writeValue } from '../../shared/reply-fields.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { extensionOf } from '../extension.js'
import { withRoom } from '../forms.js'
import { groupOf, streamAt } from '../lookup.js'
import type { FoundGroup } from '../target.js'
import { requireConsumerRoom } from './disk-limits.js'
import { areHeld, findEntries, isStreamable, streamedEntries, writeAllFound } from '../read/entries-by-id.js'
import type { EntryUse, FoundEntry } from '../read/entries-by-id.js'
import { CHANGED_ROW_BYTES, identityOf, prefersSteps, stepEntries, stepRows } from '../steps.js'
import { startAt } from '../arguments.js'
import { commit } from './commit.js'
import { DeliveryPlan } from './delivery-plan.js'
import { firstIds, openGroup } from './preload.js'

type AutoClaimOptions = ReturnType<typeof parseAutoClaim>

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
/** A search that opens more pages than this in vain goes on in another step. */
const STEP_PAGES = 256

function parseAutoClaim(a: Args) {
  const options = {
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

/** Where the search stands, and the IDs of the reply so far. */
interface Progress {
  readonly groupId: number | undefined
  /** Undefined at the end of the PEL. */
  next: StreamId | undefined
  rowsLeft: number
  readonly goesOn: boolean
  /** A last attempt or a corrupt page has ended the reply. */
  isCut: boolean
  readonly claimed: StreamIdList
  readonly deleted: StreamIdList
  /** How many entries the stream had lost when the command began. */
  readonly removed: Count
}

function firstProgress({ stream, group }: FoundGroup, { start, count, minIdleMs }: AutoClaimOptions): Progress {
  return {
    groupId: identityOf(group),
    next: start,
    rowsLeft: count * ROWS_PER_ENTRY,
    // Without an idle time, the search could not skip the pages of entries that an extension holds.
    goesOn: group.pendingCount > SKIPPING_PENDING_MIN && (group.extension === undefined || minIdleMs > 0),
    isCut: false,
    claimed: new StreamIdList(),
    deleted: new StreamIdList(),
    removed: removedFrom(stream),
  }
}

function removedFrom(stream: StreamValue): Count {
  return subtractCounts(stream.entriesAdded, stream.length)
}

/** Changes nothing. @param step the most rows to find */
function search(
  found: FoundGroup,
  options: AutoClaimOptions,
  progress: Progress,
  { nowMs, step, pagesMax }: { nowMs: number; step: number; pagesMax: number },
): PelMatches {
  const { stream, group } = found
  const start = progress.next!
  const deliveredMaxMs = options.minIdleMs <= 0 ? Infinity : nowMs - options.minIdleMs
  const foundMax = Math.min(options.count - progress.claimed.count - progress.deleted.count, step)
  const { misses } = stream.rows
  if (misses.retrying && deliveredMaxMs < Infinity) misses.gather(1, () => preloadSearch(found, start, foundMax))
  const { extension } = group
  const accepts = extension && ((row: Pending) => extension.mayClaim(row, nowMs))
  const { rowsLeft: rowsMax, goesOn } = progress
  return group.searchIdle({ start, deliveredMaxMs, foundMax, rowsMax, goesOn, pagesMax, accepts })
}

/** The search asks one by one whether the entries exist that a trim or deletion may have reached. */
function preloadSearch({ stream, group }: FoundGroup, start: StreamId, count: number): void {
  if (!(group instanceof ConsumerGroup)) return
  const end = group.intactFrom() ?? ID_MAX
  if (compareIds(start, end) < 0)
    preloadExistence(stream, firstIds(group.pendingRange(start, end), Math.min(count * ROWS_PER_ENTRY, STEP_PAGES)))
}

/** What was committed, with the entry of each claim. */
interface Claimed extends PelMatches {
  readonly entries: readonly FoundEntry[]
  readonly endsReply: boolean
}

/** Plans and commits what the group's extension leaves of a search. @throws PageMiss, CorruptionError, ReplyError */
function carryOut(
  ctx: CommandContext,
  found: FoundGroup,
  options: AutoClaimOptions,
  matches: PelMatches,
  { use, hasEarlier }: { use: EntryUse; hasEarlier: boolean },
): Claimed {
  const { key, justId, consumer } = options
  const { stream, group } = found
  const ids = matches.claims.map(({ row }) => row.id)
  let entries = findEntries(ctx, found, ids, justId ? 'probe' : use)
  let done = matches
  if (entries.includes(undefined)) {
    const deletedIds = matches.deletedIds.concat(ids.filter((_, i) => entries[i] === undefined)).sort(compareIds)
    done = { ...matches, claims: matches.claims.filter((_, i) => entries[i] !== undefined), deletedIds }
  }
  preloadClaims(group, done.claims, group.consumer(consumer))
  preloadPending(group, done.deletedIds)
  requireConsumerRoom(ctx, group, consumer)
  const target = { key, stream, group }
  const rules = extensionOf(stream)?.claimRules(ctx, target, consumer, justId)
  done = rules?.filter(done, options.minIdleMs, hasEarlier) ?? done
  if (done.claims.length < ids.length) {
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
  const { claims, deletedIds, next } = done
  return { claims, deletedIds, next, rowsLeft: matches.rowsLeft, entries, endsReply: rules?.endsReply === true }
}

function runAutoClaim(ctx: CommandContext, options: AutoClaimOptions): void {
  const { key } = options
  const found = groupOf(withRoom(ctx, key, streamAt(ctx, key), options.consumer.length), key, options.group)
  const most = Math.min(options.count, found.group.pendingCount)
  const earlier = ctx.progress as Progress | undefined
  if (earlier !== undefined && earlier.groupId === identityOf(found.group)) return runStep(ctx, found, options, earlier)
  const mayStep = ctx.mayContinue && isStreamable(found)
  const progress = firstProgress(found, options)
  if (mayStep && prefersSteps(ctx) && most > stepEntries(ctx)) return runStep(ctx, found, options, progress)
  // One row more than fits shows that the command must take steps, or be refused.
  const rowsMax =
    most * CHANGED_ROW_BYTES <= UNCHECKED_BYTES || ctx.replaying ? Infinity : itemsThatFit(CHANGED_ROW_BYTES)
  const limits = { nowMs: ctx.nowMs, step: rowsMax + 1, pagesMax: mayStep ? STEP_PAGES : Infinity }
  const matches = search(found, options, progress, limits)
  if (matches.isPaused === true || matches.claims.length + matches.deletedIds.length > rowsMax) {
    if (mayStep) return ctx.continueWith(progress, false)
    throw new ReplyError(replyErrors.noMemory)
  }
  const { claims, deletedIds, next, entries } = carryOut(ctx, found, options, matches, {
    use: 'send',
    hasEarlier: false,
  })
  const ids = claims.map(({ row }) => row.id)
  const { reply } = ctx
  writeHead(reply, next, ids.length)
  if (options.justId) for (const id of ids) reply.streamId(id)
  else if (areHeld(entries)) writeAllFound(reply, ids, entries)
  else return ctx.stream(withDeleted(streamedEntries(found, listedIds(ids)), deletedIds))
  writeValue(reply, deletedIds)
}

function claimSome(ctx: CommandContext, found: FoundGroup, options: AutoClaimOptions, progress: Progress): void {
  const { claimed, deleted } = progress
  const matches = search(found, options, progress, { nowMs: ctx.nowMs, step: stepRows(ctx), pagesMax: STEP_PAGES })
  const done = carryOut(ctx, found, options, matches, { use: 'verify', hasEarlier: claimed.count > 0 })
  for (const { row } of done.claims) claimed.push(row.id)
  for (const id of done.deletedIds) deleted.push(id)
  progress.next = done.next
  progress.rowsLeft = done.rowsLeft
  progress.isCut = done.endsReply || done.next !== matches.next
}

/** The reply's IDs take 16 bytes each. If memory has no room for more, the cursor leaves the rest to the next call. */
function runStep(ctx: CommandContext, found: FoundGroup, options: AutoClaimOptions, progress: Progress): void {
  const { claimed, deleted } = progress
  const listed = claimed.count + deleted.count
  const hasRows = progress.rowsLeft > 0 || progress.goesOn
  if (
    progress.next !== undefined &&
    hasRows &&
    !progress.isCut &&
    listed < options.count &&
    buffersFit(2 * listed * STREAM_ID_BYTES)
  ) {
    try {
      claimSome(ctx, found, options, progress)
    } catch (error) {
      // What was committed must be sent. The next call meets the error before it takes anything.
      if (!(error instanceof CorruptionError) || listed === 0) throw error
      progress.isCut = true
    }
    return ctx.continueWith(progress)
  }
  ctx.keyspace.rows.misses.disarm()
  const ids = options.justId || removedFrom(found.stream) === progress.removed ? claimed : existing(found, claimed)
  writeHead(ctx.reply, progress.next, ids.count)
  ctx.stream(
    withDeleted(options.justId ? new ListedReply(ids, writeValue) : streamedEntries(found, listedIds(ids)), deleted),
  )
}

/** An entry that was deleted between two steps stays pending, and the next call reports it. */
function existing({ stream }: FoundGroup, ids: StreamIdList): StreamIdList {
  const left = new StreamIdList()
  for (let i = 0; i < ids.count; i++) if (stream.has(ids.at(i))) left.push(ids.at(i))
  return left
}

function writeHead(reply: Reply, next: StreamId | undefined, claimed: number): void {
  reply.array(3)
  reply.streamId(next ?? ID_MIN)
  reply.array(claimed)
}

function withDeleted(claimed: LongReply, deleted: IdList): LongReply {
  return new JoinedReply([
    claimed,
    new ShortReply(reply => reply.array(deleted.length)),
    new ListedReply(deleted, writeValue),
  ])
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
    const limits = { nowMs, step: PRELOADED_MAX, pagesMax: STEP_PAGES }
    const { claims } = search(found, options, firstProgress(found, options), limits)
    const ids = claims.map(({ row }) => row.id)
    preloadClaims(found.group, claims, found.group.consumer(options.consumer))
    if (options.justId) preloadExistence(found.stream, ids)
    else requestEntries(found.stream, ids)
  },
  run: runAutoClaim,
})
