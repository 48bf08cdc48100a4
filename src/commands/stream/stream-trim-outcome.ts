// Runs a trim clause and describes what it removed in commands that need no search: an exact MAXLEN for the entries at
// the front, and an XDEL for those that ACKED removed behind an entry that a group still needs.

import type { BulkValue } from '../../base/bulk.js'
import { compareIds, formatId, STREAM_ID_TEXT_BYTES_MAX } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { StreamValue, Trimmable } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { nodeLimits } from './stream-arguments.js'
import type { TrimClause } from './stream-trim-clause.js'

const ID_ARGUMENT_BYTES_MAX = STREAM_ID_TEXT_BYTES_MAX + '$41\r\n\r\n'.length
const NO_HOLES: readonly StreamId[] = []

export interface TrimOutcome {
  readonly removed: number
  /** The stream's length with only the entries at the front removed. */
  readonly length: number
  /** The other removed entries. */
  readonly holes: readonly StreamId[]
}

/**
 * Before any change: reads what the trim needs once `added` entries are added. Of an ACKED trim, it searches what may
 * go and reserves the outcome.
 * @throws PageMiss, ReplyError, CorruptionError
 */
export function planTrim(
  ctx: CommandContext,
  trim: TrimClause,
  stream: StreamValue,
  added: number,
): Trimmable | undefined {
  trim.prepare(stream, nodeLimits(ctx), added)
  const plan = trim.find(stream, nodeLimits(ctx), added)
  if (plan === undefined) return undefined
  const { from, to, lengths } = ctx.request
  ctx.reserveEffects(to - from + lengths[1] + plan.free.length * ID_ARGUMENT_BYTES_MAX)
  // `end` asks for a second search, of the added entry.
  return added === 0 ? { ...plan, end: undefined } : plan
}

export function runTrim(ctx: CommandContext, trim: TrimClause, stream: StreamValue, plan?: Trimmable): TrimOutcome {
  const removed = trim.apply(stream, nodeLimits(ctx), plan)
  const { length } = stream
  if (plan === undefined || removed === 0 || length === 0) return { removed, length, holes: NO_HOLES }
  const { firstId } = stream
  const holes = plan.free.filter(id => compareIds(id, firstId) > 0)
  if (removed > plan.free.length) holes.push(stream.lastId)
  return { removed, length: length + holes.length, holes }
}

/** The trim clause that removes the same entries from the front. */
export function exactClause(trim: TrimClause, { length }: TrimOutcome): BulkValue[] {
  return trim.policy === 'drop' ? ['MAXLEN', '=', length, 'DELREF'] : ['MAXLEN', '=', length]
}

export function journalHoles(ctx: CommandContext, key: string, { holes }: TrimOutcome): void {
  if (holes.length > 0) ctx.effect('XDEL', key, holes.map(formatId))
}
