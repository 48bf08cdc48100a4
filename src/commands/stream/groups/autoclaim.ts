// XAUTOCLAIM: the idle pending entries from an ID on change owner. Each step is journaled as an outcome.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { ID_MAX, ID_MIN, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { buffersFit, itemsThatFit, UNCHECKED_BYTES } from '../../../base/working-memory.js'
import type { Reply } from '../../../resp/reply.js'
import { oneMore, subtractCounts } from '../../../types/stream/count.js'
import { listedIds } from '../../../types/stream/id-source.js'
import type { IdList } from '../../../types/stream/id-source.js'
import {
  preloadClaims,
  preloadEntries,
  preloadExistence,
  preloadPending,
  requireEntries,
} from '../../../types/stream/preload.js'
import type { Count, Pending, PelMatches, StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import { JoinedReply, ListedReply, ShortReply } from '../../shared/long-reply.js'
import type { LongReply } from '../../shared/long-reply.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { extensionOf } from '../extension.js'
import { withRoom } from '../forms.js'
import { groupOf, streamAt } from '../lookup.js'
import type { FoundGroup } from '../target.js'
import { requireConsumerRoom } from './disk-limits.js'
import {
  areStreamed,
  isStreamable,
  requireEntriesFit,
  streamedEntries,
  entryToSend,
  writeAllFound,
} from '../read/entries-by-id.js'
import { CHANGED_ROW_BYTES, identityOf, prefersSteps, stepEntries, stepRows } from '../steps.js'
import { startAt } from '../arguments.js'
import { commit } from './commit.js'
import { DeliveryPlan } from './delivery-plan.js'
import { openGroup } from './preload.js'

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
const PRELOADED_MAX = 10_000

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

/** Where the search stands, and the IDs of the reply so far. */
interface Progress {
  readonly groupId: number | undefined
  /** Undefined at the end of the PEL. */
  next: StreamId | undefined
  rowsLeft: number
  readonly goesOn: boolean
  /** A last attempt has ended the reply. */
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

/**
 * What one step will do is found before anything changes, since changes would disturb the search. The result's
 * `rowsLeft` is that of the whole command.
 */
function search(
  found: FoundGroup,
  options: AutoClaimOptions,
  progress: Progress,
  step: number,
  nowMs: number,
): PelMatches {
  const { stream, group } = found
  const { minIdleMs } = options
  const start = progress.next!
  const foundMax = Math.min(options.count - progress.claimed.count - progress.deleted.count, step)
  const rowsMax = Math.min(progress.rowsLeft, step * ROWS_PER_ENTRY)
  const { misses } = stream.rows
  if (misses.retrying) misses.gather(1, () => preloadSearch(found, start, foundMax, nowMs - minIdleMs))
  const { extension } = group
  const look = group.searchIdle({
    start,
    deliveredMaxMs: minIdleMs <= 0 ? Infinity : nowMs - minIdleMs,
    foundMax,
    rowsMax,
    goesOn: progress.goesOn && rowsMax === progress.rowsLeft,
    accepts: extension && (row => extension.mayClaim(row, nowMs)),
  })
  preloadClaims(group, look.claims, group.consumer(options.consumer))
  preloadPending(group, look.deletedIds)
  return rowsMax === progress.rowsLeft ? look : { ...look, rowsLeft: progress.rowsLeft - rowsMax + look.rowsLeft }
}

/** The search asks whether the entries exist of idle rows, and of the first rows on the way to them. */
function preloadSearch({ stream, group }: FoundGroup, start: StreamId, count: number, deliveredMaxMs: number): void {
  const idle = firstIds(group.pendingIdleRange(start, ID_MAX, deliveredMaxMs), count)
  preloadExistence(stream, idle)
  preloadExistence(stream, firstIds(group.pendingRange(start, idle[count - 1] ?? ID_MAX), count * ROWS_PER_ENTRY))
}

function firstIds(rows: Iterable<Pending>, max: number): StreamId[] {
  const ids: StreamId[] = []
  for (const { id } of rows) if (ids.push(id) >= Math.min(max, PRELOADED_MAX)) break
  return ids
}

/** Commits what the group's extension leaves of a search, and returns that. */
function carryOut(
  ctx: CommandContext,
  found: FoundGroup,
  options: AutoClaimOptions,
  look: PelMatches,
  hasEarlier = false,
): PelMatches {
  const { key, justId } = options
  const target = { key, ...found }
  requireConsumerRoom(ctx, found.group, options.consumer)
  const rules = extensionOf(found.stream)?.claimRules(ctx, target, options.consumer, justId)
  const done = rules?.filter(look, options.minIdleMs, hasEarlier) ?? look
  const plan = new DeliveryPlan(target, options)
  plan.claims = done.claims.map(found => {
    const { id, deliveries } = found.row
    return { id, deliveries: justId ? deliveries : oneMore(deliveries), found }
  })
  plan.removed = done.deletedIds
  plan.impliesConsumer = true
  plan.extension = rules
  commit(ctx, plan)
  return done
}

function runAutoClaim(ctx: CommandContext, options: AutoClaimOptions): void {
  const { key } = options
  const found = groupOf(withRoom(ctx, key, streamAt(ctx, key), options.consumer.length), key, options.group)
  const most = Math.min(options.count, found.group.pendingCount)
  const earlier = ctx.progress as Progress | undefined
  if (earlier !== undefined && earlier.groupId === identityOf(found.group)) return runStep(ctx, found, options, earlier)
  const mayStep = ctx.mayContinue && isStreamable(found)
  if (mayStep && prefersSteps(ctx) && most > stepEntries(ctx))
    return runStep(ctx, found, options, firstProgress(found, options))
  // One row more than fits shows that the command must take steps, or be refused.
  const rowsMax =
    most * CHANGED_ROW_BYTES <= UNCHECKED_BYTES || ctx.replaying ? Infinity : itemsThatFit(CHANGED_ROW_BYTES)
  const progress = firstProgress(found, options)
  const look = search(found, { ...options, count: Math.min(options.count, rowsMax + 1) }, progress, Infinity, ctx.nowMs)
  if (look.claims.length + look.deletedIds.length > rowsMax) {
    if (mayStep) return runStep(ctx, found, options, firstProgress(found, options))
    throw new ReplyError(replyErrors.noMemory)
  }
  const sent = options.justId ? [] : look.claims.map(({ row }) => row.id)
  const isStreamed = areStreamed(ctx, found, sent)
  if (!isStreamed) requireEntriesFit(ctx, found, sent)
  requireEntries(found.stream, sent)
  const entries = isStreamed ? [] : sent.map(id => entryToSend(found, id))
  const { claims, deletedIds, next } = carryOut(ctx, found, options, look)
  const ids = claims === look.claims && !options.justId ? sent : claims.map(({ row }) => row.id)
  const { reply } = ctx
  writeHead(reply, next, ids.length)
  if (isStreamed) return ctx.stream(withDeleted(streamedEntries(found, listedIds(ids)), deletedIds))
  if (options.justId) for (const id of ids) reply.streamId(id)
  else writeAllFound(reply, ids, ids === sent ? entries : entriesAmong(ids, sent, entries))
  reply.array(deletedIds.length)
  for (const id of deletedIds) reply.streamId(id)
}

/** The entries of `ids`, which an extension has left of `all`. */
function entriesAmong(
  ids: readonly StreamId[],
  all: readonly StreamId[],
  entries: readonly (WireSlice | undefined)[],
): (WireSlice | undefined)[] {
  const byId = new Map(all.map((id, i) => [id, entries[i]]))
  return ids.map(id => byId.get(id))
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
    const look = search(found, options, progress, stepRows(ctx), ctx.nowMs)
    const done = carryOut(ctx, found, options, look, claimed.count > 0)
    const isLast = done.claims.some(
      ({ row }) => !options.justId && found.group.extension?.isLastAttempt(row.id, row.deliveries) === true,
    )
    for (const { row } of done.claims) claimed.push(row.id)
    for (const id of done.deletedIds) deleted.push(id)
    progress.next = done.next
    progress.rowsLeft = look.rowsLeft
    progress.isCut = isLast || done.next !== look.next
    return ctx.continueWith(progress)
  }
  ctx.keyspace.rows.misses.disarm()
  const ids = options.justId || removedFrom(found.stream) === progress.removed ? claimed : existing(found, claimed)
  writeHead(ctx.reply, progress.next, ids.count)
  ctx.stream(
    withDeleted(options.justId ? new ListedReply(ids, writeId) : streamedEntries(found, listedIds(ids)), deleted),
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

function writeId(reply: Reply, id: StreamId): void {
  reply.streamId(id)
}

function withDeleted(claimed: LongReply, deleted: IdList): LongReply {
  return new JoinedReply([
    claimed,
    new ShortReply(reply => reply.array(deleted.length)),
    new ListedReply(deleted, writeId),
  ])
}

export const xautoclaim = defineCommand<AutoClaimOptions>({
  name: 'xautoclaim',
  arity: -6,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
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
    const { claims } = search(found, options, firstProgress(found, options), PRELOADED_MAX, nowMs)
    if (!options.justId)
      preloadEntries(
        found.stream,
        claims.map(({ row }) => row.id),
      )
  },
  run: runAutoClaim,
})
