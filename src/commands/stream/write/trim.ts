// Runs a trim clause and describes what it removed in commands that need no search: an exact MAXLEN for the entries at
// the front, and an XDEL for those that ACKED removed behind an entry that a group still needs.

import type { BulkValue } from '../../../base/bulk.js'
import { compareIds, formatId, ID_MIN, STREAM_ID_TEXT_BYTES_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { mayBeCold, preloadTrimWithReferences } from '../../../types/stream/preload.js'
import { trimWithReferences } from '../../../types/stream/stream-api.js'
import type { StreamValue, Trim, Trimmable } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { HeldEntries } from '../../queue/delivery/deleted-entries.js'
import { requireItemsFit, stepEntries } from '../steps.js'
import { nodeLimits, noteRemoval } from '../arguments.js'
import type { TrimClause } from './trim-clause.js'

const ID_ARGUMENT_BYTES_MAX = STREAM_ID_TEXT_BYTES_MAX + '$41\r\n\r\n'.length
/** The pages that one step of an ACKED trim may rewrite, and the most that one hole leaves of its page. */
const STEP_BYTES = 16 << 20
const PAGE_SHARE_BYTES = 8 << 10
const FIRST_SEEN_MAX = 16_384
/** What a search holds for an entry that it has looked at, and a trim for an entry that it deletes. */
const SEEN_BYTES = 64
const HOLE_BYTES = 256
const NO_HOLES: readonly StreamId[] = []

export interface TrimOutcome {
  readonly removed: number
  /** The stream's length with only the entries at the front removed. */
  readonly length: number
  /** The other removed entries. */
  readonly holes: readonly StreamId[]
}

/** What the steps of a trim have done. */
interface Progress {
  readonly removed: number
  /** Where an ACKED trim goes on searching. */
  readonly from: StreamId
}

const NO_PROGRESS: Progress = { removed: 0, from: ID_MIN }

/** How many entries the earlier steps of the running trim have removed. */
export function removedEarlier(ctx: CommandContext): number {
  return ((ctx.progress ?? NO_PROGRESS) as Progress).removed
}

/**
 * Before any change: reads what the trim needs once `added` entries are added. Of an ACKED trim, it searches what may
 * go and reserves the outcome. The plan has a `next` if it is only a step: see trimStep().
 * @throws PageMiss, ReplyError, CorruptionError
 */
export function planTrim(
  ctx: CommandContext,
  trim: TrimClause,
  stream: StreamValue,
  added: number,
): Trimmable | undefined {
  const limits = nodeLimits(ctx)
  const { removed, from: searchFrom } = (ctx.progress ?? NO_PROGRESS) as Progress
  trim.discount(removed)
  if (trim.policy === 'drop') {
    const step = stepEntries(ctx)
    const count = trim.droppedCount(stream, limits, added)
    if (count > step + added) return { leading: step, free: NO_HOLES, removable: 0, end: undefined, next: ID_MIN }
  }
  trim.prepare(stream, limits, added)
  const plan = trim.policy === 'acked' ? searchTrim(ctx, trim, stream, added, searchFrom) : undefined
  if (plan === undefined) return undefined
  const { from, to, lengths } = ctx.request
  ctx.reserveEffects(to - from + lengths[1] + plan.free.length * ID_ARGUMENT_BYTES_MAX)
  // `end` asks for a second search, of the added entry.
  return added === 0 ? { ...plan, end: undefined } : plan
}

/** Without steps, the search is repeated over more entries for as long as those would fit in memory. */
function searchTrim(
  ctx: CommandContext,
  trim: TrimClause,
  stream: StreamValue,
  added: number,
  from: StreamId,
): Trimmable | undefined {
  const limits = nodeLimits(ctx)
  const step = stepEntries(ctx)
  // A hole makes its page dirty, unless the entry fills that page.
  const sample = Math.min(step, stream.length + 1)
  const rewrittenBytes = Math.min(stream.bytesFrom(from, sample) / sample, PAGE_SHARE_BYTES) + 1
  if (step < Infinity)
    return trim.find(stream, limits, added, { from, seenMax: Math.min(step, Math.ceil(STEP_BYTES / rewrittenBytes)) })
  for (let seenMax = FIRST_SEEN_MAX; ; seenMax *= 2) {
    const plan = trim.find(stream, limits, added, { from, seenMax })
    if (plan?.next === undefined) return plan
    const nextMax = Math.min(2 * seenMax, stream.length)
    requireItemsFit(ctx, 1, nextMax * SEEN_BYTES + 2 * plan.free.length * (HOLE_BYTES + rewrittenBytes))
  }
}

/** Removes and journals what a plan with a `next` has found, and has the command continue. */
export function trimStep(
  ctx: CommandContext,
  key: string,
  trim: TrimClause,
  stream: StreamValue,
  plan: Trimmable,
): void {
  const held = HeldEntries.of(ctx, key, stream)
  const length = stream.length - plan.leading
  const front: Trim = { by: 'maxlen', length, approximate: false, limit: 0 }
  if (trim.policy === 'drop' && mayBeCold(stream)) preloadTrimWithReferences(stream, front, 0)
  ctx.keyspace.rows.misses.disarm()
  const trimmed =
    trim.policy === 'drop'
      ? { removed: trimWithReferences(stream, front), length, holes: NO_HOLES }
      : runTrim(ctx, trim, stream, plan)
  if (trimmed.removed > 0) {
    ctx.effect('XTRIM', key, exactClause(trim, trimmed))
    reportTrim(ctx, key, stream, trimmed, held)
  }
  ctx.continueWith({ removed: removedEarlier(ctx) + trimmed.removed, from: plan.next! } satisfies Progress)
}

/** After XTRIM has removed entries, and has journaled those at the front. */
export function reportTrim(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  trimmed: TrimOutcome,
  held: HeldEntries | undefined,
): void {
  noteRemoval(ctx, key, stream)
  journalHoles(ctx, key, trimmed)
  ctx.signalModified(key)
  ctx.notify('t', 'xtrim', key)
  held?.releaseTrimmed()
}

export function runTrim(ctx: CommandContext, trim: TrimClause, stream: StreamValue, plan?: Trimmable): TrimOutcome {
  const removed = trim.apply(stream, nodeLimits(ctx), plan)
  const { length } = stream
  if (plan === undefined || removed === 0 || length === 0) return { removed, length, holes: NO_HOLES }
  const { firstId } = stream
  const holes = plan.free.filter(id => compareIds(id, firstId) > 0)
  if (removed > plan.leading + plan.free.length) holes.push(stream.lastId)
  return { removed, length: length + holes.length, holes }
}

/** The trim clause that removes the same entries from the front. */
export function exactClause(trim: TrimClause, { length }: TrimOutcome): BulkValue[] {
  return trim.policy === 'drop' ? ['MAXLEN', '=', length, 'DELREF'] : ['MAXLEN', '=', length]
}

export function journalHoles(ctx: CommandContext, key: string, { holes }: TrimOutcome): void {
  if (holes.length > 0) ctx.effect('XDEL', key, holes.map(formatId))
}
