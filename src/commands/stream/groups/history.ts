// XREADGROUP with an ID: a consumer reads its own pending entries again, which counts as a delivery of each.

import { ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { oneMore } from '../../../types/stream/count.js'
import { listedIds } from '../../../types/stream/id-source.js'
import type { Pending } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { extensionOf } from '../extension.js'
import type { ClaimRules } from '../extension.js'
import { areHeld, findEntries, streamedEntries, writeAllFound } from '../read/entries-by-id.js'
import type { FoundEntry } from '../read/entries-by-id.js'
import { streamedReply } from '../read/replies.js'
import type { KeyedGroup, ReadTarget } from '../target.js'
import { DeliveryPlan } from './delivery-plan.js'
import type { ReadBudget } from '../read/budget.js'
import type { ReadOptions } from '../read/options.js'

/** About what an entry that was deleted takes in the reply. */
const DELETED_BYTES = 32

export interface HistoryQuery {
  readonly after: StreamId
  readonly count: number
  /** The most rows to look at, including those that are not sent. */
  readonly rowsMax: number
  /** Whether earlier steps have found entries for the same reply. */
  readonly hasEarlier: boolean
  readonly budget: ReadBudget | undefined
}

export interface History {
  readonly rows: Pending[]
  /** Rows that the extension ends instead of delivering them. */
  readonly ended: Pending[]
  readonly rules: ClaimRules | undefined
  /** The last row that was looked at, if `rowsMax` has ended the search. */
  cutAt: StreamId | undefined
}

export function findHistory(ctx: CommandContext, target: KeyedGroup, name: string, query: HistoryQuery): History {
  const { count, rowsMax, hasEarlier, budget } = query
  const { stream, group } = target
  const consumer = group.consumer(name)
  const start = nextId(query.after)
  const isEmpty = start === undefined || consumer === undefined || consumer.pendingCount === 0
  const rules = isEmpty ? undefined : extensionOf(stream)?.claimRules(ctx, target, name, false)
  const history: History = { rows: [], ended: [], rules, cutAt: undefined }
  if (isEmpty) return history
  const { rows, ended } = history
  for (const row of group.pendingRange(start, ID_MAX, consumer)) {
    const way = rules?.rereads(row)
    if (way === 'never') ended.push(row)
    else {
      const isLast = way === 'alone'
      if (isLast && (hasEarlier || rows.length > 0)) break
      if (budget !== undefined && !budget.takes(group.entry(row.id)?.bytesOf(1) ?? DELETED_BYTES)) break
      rows.push(row)
      if (isLast || rows.length === count) break
    }
    if (rows.length + ended.length < rowsMax) continue
    history.cutAt = row.id
    break
  }
  return history
}

/** Counts a delivery of each entry that still exists. @param entries by the index of their rows */
function planOf(
  options: ReadOptions,
  target: KeyedGroup,
  { rows, ended, rules }: History,
  entries: readonly FoundEntry[],
): DeliveryPlan {
  const plan = new DeliveryPlan(target, options)
  plan.isHistory = true
  plan.claims = rows
    .filter((_, i) => entries[i] !== undefined)
    .map(({ id, deliveries }) => ({ id, deliveries: oneMore(deliveries) }))
  plan.writesElsewhere = ended.length > 0
  if (ended.length > 0) plan.extension = rules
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
  return planOf(options, target, history, findEntries(ctx, target, ids, 'verify'))
}

/** A history read that ends in this run. @throws PageMiss, CorruptionError */
export function planHistory(
  ctx: CommandContext,
  options: ReadOptions,
  target: ReadTarget,
  budget: ReadBudget | undefined,
): DeliveryPlan {
  const { key, id: after } = target
  const query = { after, count: options.count, rowsMax: Infinity, hasEarlier: false, budget }
  const history = findHistory(ctx, target, options.consumer, query)
  const ids = history.rows.map(({ id }) => id)
  const entries = findEntries(ctx, target, ids, 'send', options.findings)
  const plan = planOf(options, target, history, entries)
  if (areHeld(entries)) {
    const write = (reply: Reply): void => {
      reply.array(ids.length)
      writeAllFound(reply, ids, entries)
    }
    plan.reply = { key, write }
  } else plan.reply = () => streamedReply(key, ids.length, streamedEntries(target, listedIds(ids)))
  return plan
}
