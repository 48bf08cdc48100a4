// XTRIM, and the one place where a stream command trims. What a search has removed is journaled in commands that need
// no search: an exact MAXLEN for the entries at the front, and an XDEL for the others that ACKED removed.

import type { BulkValue } from '../../../base/bulk.js'
import { compareIds, formatId, ID_MIN, STREAM_ID_TEXT_BYTES_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { mayBeCold, preloadDeletion, preloadTrimWithReferences } from '../../../types/stream/preload.js'
import { hasManyGroups, Stream, trimWithReferences, untilSearched } from '../../../types/stream/stream-api.js'
import type { ReferenceSearch, SearchRange, StreamValue, Trim, Trimmable } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { defineStreamCommand, keysAt } from '../../table/spec.js'
import { extensionOf } from '../extension.js'
import type { RemovalObserver } from '../extension.js'
import { noteRemoval } from '../forms.js'
import { streamToWrite } from '../lookup.js'
import { nodeLimits } from './node-limits.js'
import { PAGED_ROW_BYTES, stepEntries, stepRows } from '../steps.js'
import { TrimClause } from './trim-clause.js'

const ID_ARGUMENT_BYTES_MAX = STREAM_ID_TEXT_BYTES_MAX + '$41\r\n\r\n'.length
/** The pages that one step of an ACKED trim may rewrite, and the most that one hole leaves of its page. */
const STEP_BYTES = 16 << 20
const PAGE_SHARE_BYTES = 8 << 10
/** What a trim holds for an entry that it deletes. */
const HOLE_BYTES = 256
/** What a trim holds for a page that it removes, until a checkpoint. */
const REMOVED_PAGE_BYTES = 256
/** A step removes the pages of so many bytes from the front for each of its `stream-step-entries`. */
const FRONT_BYTES_PER_ENTRY = 1024
/** Passing an entry costs much less than removing it. */
const PASSED_PER_REMOVED = 4
const SAMPLED_ENTRIES = 1024
const NO_HOLES: readonly StreamId[] = []

/**
 * Before any change: reads what the trim needs once `added` entries are added. Of an ACKED trim, it searches what may
 * go and reserves the outcome. The plan has a `next` if it is only a step.
 * @throws PageMiss, ReplyError, CorruptionError
 */
function planTrim(
  ctx: CommandContext,
  trim: TrimClause,
  stream: StreamValue,
  added: number,
  search: ReferenceSearch | undefined,
): Trimmable | undefined {
  const limits = nodeLimits(ctx)
  const leading = firstStep(ctx, trim, stream, added)
  if (leading > 0) return { leading, free: NO_HOLES, removable: 0, end: undefined, next: ID_MIN }
  trim.prepare(stream, limits, added)
  if (trim.policy !== 'acked') return undefined
  const plan = trim.find(stream, limits, added, rangeOf(ctx, stream, trim.searchFrom ?? ID_MIN, search))
  if (plan === undefined) return undefined
  if (plan.next !== undefined && trim.removedEarlier === 0 && plan.leading + plan.free.length > 0)
    ctx.reserveMemory(holesOf(stream, plan) * holeBytes(stream, plan.next))
  const { from, to, lengths } = ctx.request
  ctx.reserveEffects(to - from + lengths[1] + plan.free.length * ID_ARGUMENT_BYTES_MAX)
  // `end` asks for a second search, of the added entry.
  return added === 0 ? { ...plan, end: undefined } : plan
}

/** Of a trim that needs no search: the entries that a step removes, or 0 if the rest needs no more steps. */
function firstStep(ctx: CommandContext, clause: TrimClause, stream: StreamValue, added: number): number {
  const limits = nodeLimits(ctx)
  if (clause.policy === 'drop' && stream.groupCount > 0) {
    // Behind a hole each ID is noted by itself, and has several of the many groups catch up.
    const isNoted = hasManyGroups(stream) && compareIds(stream.firstId, stream.maxDeletedId) <= 0
    const step = isNoted
      ? Math.ceil(stepRows(ctx) / PASSED_PER_REMOVED)
      : stream.isExtended
        ? stepRows(ctx)
        : stepEntries(ctx)
    const count = clause.countOver(stream, limits, added, step)
    if (count <= step + added) return 0
    ctx.reserveMemory(referencesTo(stream, count) * PAGED_ROW_BYTES)
    return step
  }
  if (stream.entryBytes <= frontBytes(ctx) || !(stream instanceof Stream)) return 0
  const count = clause.countOver(stream, limits, added, stepRows(ctx)) - added
  const step = frontStep(ctx, stream, count)
  if (step >= count) return 0
  const pages = Math.min(count, (stream.entryBytes * (count / stream.length)) / PAGE_SHARE_BYTES)
  ctx.reserveMemory(pages * REMOVED_PAGE_BYTES)
  const trim = clause.trim(limits)
  if (clause.policy !== 'keep' || !trim.approximate) return step
  // Only a macro node that is longer than a step goes in parts.
  return stream.countInNodes({ ...trim, limit: step }) || Math.min(stream.countInNodes(trim), step)
}

function frontBytes(ctx: CommandContext): number {
  return stepEntries(ctx) * FRONT_BYTES_PER_ENTRY
}

/** How many of `count` entries at the front one step removes. Each of their pages is a record to delete. */
function frontStep(ctx: CommandContext, stream: StreamValue, count: number): number {
  if (count <= stepRows(ctx)) return count
  return Math.max(stream.countFitting(ID_MIN, count, frontBytes(ctx)), stepRows(ctx))
}

/** At most so many pending entries change when `count` entries go with their references. */
function referencesTo(stream: StreamValue, count: number): number {
  // Among more groups, a trim notes what it removes, and changes only a few of them.
  if (hasManyGroups(stream)) return count
  let references = 0
  for (const group of stream.groups()) references += Math.min(count, group.pendingCount)
  return references
}

/** At most so many holes are made by an ACKED trim that begins with this step. */
function holesOf(stream: StreamValue, { leading, removable, end }: Trimmable): number {
  const groups = hasManyGroups(stream) ? [] : stream.groups()
  const pending = groups.reduce((max, group) => Math.max(max, group.countPending(stream.firstId, end!)), 0)
  return Math.min(removable, stream.length - stream.countAfter(end!) - leading - pending)
}

/** A hole makes its page dirty, unless the entry fills that page. */
function holeBytes(stream: StreamValue, from: StreamId): number {
  const sample = Math.min(SAMPLED_ENTRIES, stream.length + 1)
  return HOLE_BYTES + Math.min(stream.bytesFrom(from, sample) / sample, PAGE_SHARE_BYTES)
}

/** One step of an ACKED trim. */
function rangeOf(ctx: CommandContext, stream: StreamValue, from: StreamId, search?: ReferenceSearch): SearchRange {
  const freeMax = Math.min(stepRows(ctx), Math.ceil(STEP_BYTES / holeBytes(stream, from)))
  const seenMax = Math.min(stepEntries(ctx), PASSED_PER_REMOVED * stepRows(ctx))
  return { from, seenMax, freeMax, frontStep: count => frontStep(ctx, stream, count), search }
}

export class PlannedTrim {
  removed = 0
  readonly #plan: Trimmable | undefined
  readonly #observer: RemovalObserver | undefined
  /** The stream's length with only the entries at the front removed. */
  #length = 0
  /** The other removed entries. */
  #holes = NO_HOLES

  /** Before the command's first change. @param added entries that it adds first @throws as planTrim() */
  constructor(
    private readonly ctx: CommandContext,
    private readonly key: string,
    private readonly clause: TrimClause,
    stream: StreamValue | undefined,
    added: number,
    search: ReferenceSearch | undefined,
  ) {
    this.#plan = stream && planTrim(ctx, clause, stream, added, search)
    this.#observer = extensionOf(stream)?.beforeRemoval(ctx, key, stream!)
  }

  /** Whether the trim is too long for this run. The command then calls takeStep(), and runs again. */
  get isStep(): boolean {
    return this.#plan?.next !== undefined
  }

  takeStep(stream: StreamValue): void {
    const { ctx, clause } = this
    const { leading, free, next } = this.#plan!
    if (leading + free.length > 0) {
      this.#length = stream.length - leading
      const front: Trim = { by: 'maxlen', length: this.#length, approximate: false, limit: 0 }
      if (mayBeCold(stream)) {
        if (clause.policy === 'drop') preloadTrimWithReferences(stream, front, 0)
        else stream.prepareTrim(front, 0)
        preloadDeletion(stream, free, 'keep')
      }
      ctx.keyspace.rows.misses.disarm()
      if (clause.policy === 'drop') this.removed = trimWithReferences(stream, front)
      else this.apply(stream)
      this.journal(stream, true)
    }
    clause.removedEarlier += this.removed
    clause.searchFrom = next
  }

  apply(stream: StreamValue): void {
    const plan = this.#plan
    this.removed = this.clause.apply(stream, nodeLimits(this.ctx), plan)
    this.#length = stream.length
    if (plan === undefined || this.removed === 0 || stream.length === 0) return
    const { firstId } = stream
    const holes = plan.free.filter(id => compareIds(id, firstId) > 0)
    if (this.removed > plan.leading + plan.free.length) holes.push(stream.lastId)
    this.#holes = holes
    this.#length += holes.length
  }

  /** The trim clause that removes the same entries from the front. */
  get exactClause(): BulkValue[] {
    return this.clause.policy === 'drop' ? ['MAXLEN', '=', this.#length, 'DELREF'] : ['MAXLEN', '=', this.#length]
  }

  /** Journals the trim as an XTRIM of its own, and finishes it. @param isExact in place of the request */
  journal(stream: StreamValue, isExact: boolean): void {
    const { ctx, key } = this
    if (this.removed === 0) return
    if (isExact) ctx.effect('XTRIM', key, this.exactClause)
    else ctx.changed(this.removed)
    noteRemoval(ctx, key, stream)
    ctx.signalModified(key)
    this.finish()
  }

  /** Once the removal of the entries at the front is journaled. */
  finish(): void {
    const { ctx, key } = this
    if (this.removed === 0) return
    if (this.#holes.length > 0) ctx.effect('XDEL', key, this.#holes.map(formatId))
    ctx.notify('t', 'xtrim', key)
    this.#observer?.onTrimmed()
  }
}

/** False if the trim needs a further step. */
function trimSome(
  ctx: CommandContext,
  { key, trim }: { readonly key: string; readonly trim: TrimClause },
  search?: ReferenceSearch,
): boolean {
  const stream = streamToWrite(ctx, key)
  if (stream === undefined) {
    ctx.reply.integer(trim.removedEarlier)
    return true
  }
  const planned = new PlannedTrim(ctx, key, trim, stream, 0, search)
  if (planned.isStep) {
    planned.takeStep(stream)
    return false
  }
  const { changes } = ctx.keyspace.rows.attempt
  const hadChanged = changes.hasUnjournaled
  planned.apply(stream)
  if (planned.removed === 0 && !hadChanged) changes.exempted('empty-nodes')
  ctx.reply.integer(trim.removedEarlier + planned.removed)
  planned.journal(stream, trim.needsOutcome)
  return true
}

export const xtrim = defineStreamCommand({
  name: 'xtrim',
  arity: -4,
  flags: Flag.Write | Flag.Frees,
  keys: keysAt(['RW', 'delete'], 1),
  summary: 'Removes the oldest entries until a length or a lowest ID is reached; returns how many were removed.',
  complexity: 'O(N) in the entries removed; with ~ in the nodes removed',
  tips: ['nondeterministic_output'],
  parse(a) {
    const key = a.key()
    const trim = new TrimClause()
    while (a.remaining > 0) if (!trim.take(a)) a.end()
    trim.check(true)
    return { key, trim }
  },
  run: (ctx, options) => untilSearched(trimSome, ctx, options),
})
