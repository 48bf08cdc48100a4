// XREADGROUP with an ID: a consumer reads its own pending entries again, which counts as a delivery of each.

import { ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { oneMore } from '../../../types/stream/count.js'
import { listedIds } from '../../../types/stream/id-source.js'
import type { GroupConsumer, Pending, WireSlice } from '../../../types/stream/stream-api.js'
import type { LongReply } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import { extensionOf } from '../extension.js'
import { areHeld, findEntries, streamedEntries, writeAllFound } from '../read/entries-by-id.js'
import type { FoundEntry } from '../read/entries-by-id.js'
import type { StreamReply } from '../read/replies.js'
import type { KeyedGroup, ReadTarget } from '../target.js'
import { DeliveryPlan } from './delivery-plan.js'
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
}

export function findHistory({ group }: KeyedGroup, consumer: GroupConsumer | undefined, query: HistoryQuery): History {
  const { count, rowsMax, hasEarlier, budget } = query
  const history: History = { rows: [], exhausted: [], cutAt: undefined }
  const { rows, exhausted } = history
  const start = nextId(query.after)
  if (start === undefined || consumer === undefined || consumer.pendingCount === 0) return history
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

/** Counts a delivery of each entry that still exists. @param entries by the index of their rows */
function planOf(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup,
  { rows, exhausted }: History,
  entries: readonly FoundEntry[],
): DeliveryPlan {
  const plan = new DeliveryPlan(target, options)
  plan.isHistory = true
  plan.claims = rows
    .filter((_, i) => entries[i] !== undefined)
    .map(({ id, deliveries }) => ({ id, deliveries: oneMore(deliveries) }))
  plan.writesElsewhere = exhausted.length > 0
  if (exhausted.length > 0)
    plan.extension = { before: () => extensionOf(target.stream)?.failSpent(ctx, target, exhausted) }
  return plan
}

/** For a step that sends nothing yet. @throws PageMiss, CorruptionError */
export function planRedelivery(
  ctx: CommandContext,
  options: ReadOptions,
  target: KeyedGroup,
  history: History,
): DeliveryPlan {
  const ids = history.rows.map(({ id }) => id)
  return planOf(ctx, options, target, history, findEntries(ctx, target, ids, 'verify'))
}

/** A history read that ends in this run. @throws PageMiss, CorruptionError */
export function planHistory(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  budget: ReadBudget | undefined,
): DeliveryPlan {
  const { key, group, id: after } = target
  const query = { after, count: options.count, rowsMax: Infinity, hasEarlier: false, budget }
  const history = findHistory(target, group.consumer(options.consumer), query)
  const ids = history.rows.map(({ id }) => id)
  const entries = findEntries(ctx, target, ids, 'send')
  const plan = planOf(ctx, options, target, history, entries)
  plan.reply = areHeld(entries)
    ? new HistoryReply(key, ids, entries)
    : () => new StreamedReply(key, ids.length, streamedEntries(target, listedIds(ids)))
  return plan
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
