// XREADGROUP with an ID: a consumer reads its own pending entries again, which counts as a delivery of each.

import { ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { oneMore } from '../../../types/stream/count.js'
import { listedIds } from '../../../types/stream/id-source.js'
import { preloadExistence, requireEntries } from '../../../types/stream/preload.js'
import type { GroupConsumer, Pending, WireSlice } from '../../../types/stream/stream-api.js'
import type { LongReply } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import { extensionOf } from '../extension.js'
import { areStreamed, entryToSend, streamedEntries, writeAllFound } from '../read/entries-by-id.js'
import type { StreamReply } from '../read/replies.js'
import type { KeyedGroup, ReadTarget } from '../target.js'
import { ClaimOutcome } from './outcomes.js'
import type { ReadBudget } from '../read/budget.js'
import type { ReadOptions } from '../read/options.js'

/** About what an entry that was deleted takes in the reply. */
const DELETED_BYTES = 32

export interface HistoryQuery {
  readonly after: StreamId
  readonly count: number
  /** The most rows to look at, including those that have no attempt left. */
  readonly rowsMax: number
  /** Whether earlier steps have found entries for the same reply. */
  readonly hasEarlier: boolean
  readonly budget: ReadBudget | undefined
}

export interface History {
  readonly rows: Pending[]
  /** Rows without an attempt left, which are failed instead of delivered. */
  readonly exhausted: Pending[]
  /** The last row that was looked at, if `rowsMax` has ended the search. */
  cutAt: StreamId | undefined
  /** Those of `rows`, if they were read. */
  entries?: readonly (WireSlice | undefined)[] | undefined
}

/** The rows are collected first, because delivering them changes them. */
export function findHistory({ group }: KeyedGroup, consumer: GroupConsumer, query: HistoryQuery): History {
  const { count, rowsMax, hasEarlier, budget } = query
  const history: History = { rows: [], exhausted: [], cutAt: undefined }
  const { rows, exhausted } = history
  const start = nextId(query.after)
  if (start === undefined || consumer.pendingCount === 0) return history
  const { extension } = group
  for (const row of group.pendingRange(start, ID_MAX, consumer)) {
    if (extension?.isSpent(row) === true) exhausted.push(row)
    else {
      const isLast = extension?.isLastAttempt(row.id, row.deliveries) === true
      if (isLast && (hasEarlier || rows.length > 0)) break
      if (budget !== undefined && !budget.takes(group.entry(row.id)?.bytesOf(1) ?? DELETED_BYTES)) break
      rows.push(row)
      if (isLast || rows.length === count) break
    }
    if (rows.length + exhausted.length < rowsMax) continue
    history.cutAt = row.id
    break
  }
  return history
}

/** Counts and journals the delivery of each entry that still exists. */
export function redeliver(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup,
  consumer: GroupConsumer,
  { rows, exhausted, entries }: History,
): void {
  const { key, group } = target
  const outcome = new ClaimOutcome(ctx, key, options, rows.length)
  const existing = rows.filter(({ id }, i) => (entries === undefined ? group.hasEntry(id) : entries[i] !== undefined))
  extensionOf(target.stream)?.reads.failSpent(ctx, target, exhausted)
  for (const row of existing) {
    const deliveries = oneMore(row.deliveries)
    group.setPending(row.id, consumer, ctx.nowMs, deliveries)
    outcome.assigned(row.id, deliveries)
  }
  group.settlePending()
  outcome.journal(ctx.nowMs, false)
}

/** Before redeliver(), for a step that sends nothing yet. @throws PageMiss */
export function preloadRedelivery({ stream }: KeyedGroup, { rows }: History): void {
  preloadExistence(
    stream,
    rows.map(({ id }) => id),
  )
}

/** A history read that ends in this run. */
export function readHistory(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  consumer: GroupConsumer,
  budget: ReadBudget | undefined,
): StreamReply {
  const { key, stream, id: after } = target
  const query = { after, count: options.count, rowsMax: Infinity, hasEarlier: false, budget }
  const history = findHistory(target, consumer, query)
  const ids = history.rows.map(({ id }) => id)
  requireEntries(stream, ids)
  const entries = areStreamed(ctx, target, ids) ? undefined : ids.map(id => entryToSend(target, id))
  redeliver(ctx, options, target, consumer, { ...history, entries })
  if (entries === undefined) return new StreamedReply(key, ids.length, streamedEntries(target, listedIds(ids)))
  return new HistoryReply(key, ids, entries)
}

class HistoryReply implements StreamReply {
  constructor(
    readonly key: string,
    private readonly ids: readonly StreamId[],
    private readonly entries: readonly (WireSlice | undefined)[],
  ) {}

  write(reply: Reply): void {
    reply.array(this.ids.length)
    writeAllFound(reply, this.ids, this.entries)
  }
}

export class StreamedReply implements StreamReply {
  constructor(
    readonly key: string,
    private readonly count: number,
    readonly rest: LongReply | undefined,
  ) {}

  write(reply: Reply): void {
    reply.array(this.count)
  }
}
