// Applies MAXTOTALBYTES: moves the cuts of a prefix's streams forward, oldest entries first, until the entries behind
// the cuts fit. It removes nothing and journals nothing. See docs/internals/delivery.md#the-total-of-a-prefix.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import { CorruptionError, unlessCorrupt } from '../../../base/errors.js'
import type { Keyspace } from '../../../keyspace/keyspace.js'
import { policyOf } from '../../../types/queue/accessors.js'
import { addedMsOf } from '../../../types/queue/policy/arrival.js'
import { excessEntries } from '../../../types/queue/policy/retention.js'
import { RETENTION_DELAY_MS } from '../../../types/queue/policy/stream-policy.js'
import type { PrefixSpace } from '../../../types/queue/prefix/prefix-space.js'
import type { AgeTicket, PrefixTotal } from '../../../types/queue/prefix/prefix-total.js'
import { countBeyondTotals, countCut, moveCut, shareOf } from '../../../types/queue/prefix/shares.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { queuesOf } from '../queues-of.js'
import { settleMember } from './settling.js'

/**
 * In strict order, interleaved streams would lose one entry at a time. So a cut may pass the next stream's oldest entry
 * by this part of the history's length, and by this part of the limit.
 */
const SLACK = { OF_TIME: 1 / 100, OF_LIMIT: 1 / 4096, SMALL_BYTES: 4096 } as const
const UNREADABLE_RETRY_MS = 60_000

/** Whether cutSome() may have work. */
export function mayCut(keyspace: Keyspace, { totals }: PrefixSpace, nowMs: number): boolean {
  if (totals.all.length === 0 || queuesOf(keyspace).retentionPause?.isPaused === true) return false
  if (Math.abs(nowMs - totals.fittedMs) < RETENTION_DELAY_MS) return false
  return keyspace.scope !== undefined || totals.all.some(total => total.excess > 0 || total.unreadable.size > 0)
}

/** A step in the selected database, of up to `max` streams. Reads block. */
export function cutSome(ctx: CommandContext, max: number): void {
  const { totals, adoption } = queuesOf(ctx.db).prefixes!
  const fraction = fractionOfSlots(ctx)
  const retries = Math.abs(ctx.nowMs - totals.retriedMs) >= UNREADABLE_RETRY_MS
  if (retries) totals.retriedMs = ctx.nowMs
  for (const total of totals.all) {
    total.fraction = fraction ?? total.fraction
    if (retries) total.unreadable.clear()
    // A pass of adoption raises the sum without any write.
    const isBehind = total.excess > 0 && fraction !== undefined && !adoption.needsPass
    total.leastExcess = isBehind ? Math.min(total.leastExcess, total.excess) : Infinity
  }
  // What a longer prefix cuts counts for the shorter ones too.
  const exceeded = (): PrefixTotal | undefined =>
    totals.all.findLast(({ excess, ticketCount, unreadable }) => excess > 0 && ticketCount > unreadable.size)
  for (let left = max; left > 0; left--) {
    const total = fraction === undefined ? undefined : exceeded()
    if (total === undefined) {
      for (const one of totals.all) one.leastExcess = Infinity
      totals.fittedMs = ctx.nowMs
      return
    }
    ctx.keyspace.rows.misses.blocking(() => cutOldest(ctx, total))
  }
}

/**
 * Undefined while the sums include keys that another shard serves, and between the moves of one plan, when a shard may
 * have lost slots without the streams that will follow them.
 */
function fractionOfSlots({ keyspace: { scope }, db }: CommandContext): number | undefined {
  if (scope === undefined) return 1
  if (scope.isResharding) return undefined
  let owned = 0
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    if (scope.ownsSlot(slot)) owned++
    else if (db.scanner.countInHashSlot(slot) > 0) return undefined
  }
  return owned / SLOT_COUNT
}

function cutOldest(ctx: CommandContext, total: PrefixTotal): void {
  const queues = queuesOf(ctx.db)
  const [ticket, next] = unlessCorrupt<(AgeTicket | undefined)[]>(() => total.oldest(2), [])
  const entry = ticket && ctx.db.findEvenExpired(ticket.key)
  // The order is derived. If it is corrupt, or names a stream that is lost, the sums are in doubt too.
  if (ticket === undefined || entry?.type !== 'stream') return queues.prefixes!.rebuild()
  let keptBytes = 0
  try {
    const stream = entry.value as StreamValue
    const share = shareOf(stream)
    if (share?.ticket !== ticket.number || share.atMs !== ticket.atMs) return queues.prefixes!.rebuild()
    keptBytes = share.bytes - share.beyondBytes
    const before = countCut(stream)
    const count = before === stream.length ? before : planCut(total, stream, before, next?.atMs ?? Infinity, ctx.nowMs)
    moveCut(queues, ticket.key, stream, count, ctx.nowMs)
    if (count === before) return
    total.overshoot = Math.max(-total.excess, 0)
    ctx.keyspace.rows.attempt.changes.exempt('prefix-state', () => {
      if (entry.isPacked) settleMember(ctx, entry)
      else policyOf(stream)!.wakeAt(ctx.nowMs)
    })
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    total.unreadable.set(ticket.number, keptBytes)
  }
}

/**
 * How many entries the cut is to cover.
 * @param before how many it covers now, which are not all
 * @param nextMs no other stream has an older entry behind its cut
 */
function planCut(total: PrefixTotal, stream: StreamValue, before: number, nextMs: number, nowMs: number): number {
  total.newestMs = Math.min(Math.max(total.newestMs, addedMsOf(stream, stream.lastId)), nowMs)
  if (Math.min(addedMsOf(stream, stream.idAtRank(before)), nowMs) > nextMs) return before
  const { excess } = total
  const { beyondBytes } = shareOf(stream)!
  const countUpTo = (atMs: number): number =>
    atMs >= nowMs ? stream.length : excessEntries(stream, { maxage: 0 }, Math.floor(atMs) + 1)
  const needed = stream.countCovering(beyondBytes + excess)
  const inOrder = Math.max(countUpTo(nextMs), before + 1)
  if (inOrder >= needed) return needed
  // Both bounds widen while writes outrun the cuts, which then catch up in larger batches.
  const ofTime = Math.max(SLACK.OF_TIME, (excess - total.leastExcess) / (2 * (total.bytes - total.beyondBytes)))
  const ofLimit = total.limit * total.fraction * SLACK.OF_LIMIT - SLACK.SMALL_BYTES
  const slackBytes = Math.max(ofLimit, excess / (2 * total.ticketCount))
  const inTime = countUpTo(nextMs + (total.newestMs - nextMs) * ofTime)
  return Math.min(needed, Math.max(inOrder, Math.min(inTime, stream.countCovering(beyondBytes + slackBytes) - 1)))
}

/** Before retention removes entries: moves the stream's cut back over those that fit again. @throws PageMiss */
export function reviewCut(ctx: CommandContext, key: string, stream: StreamValue): void {
  if (shareOf(stream)?.cut === undefined) return
  const queues = queuesOf(ctx.db)
  const count = countBeyondTotals(queues.prefixRegistry, stream)
  if (count < countCut(stream)) moveCut(queues, key, stream, count, ctx.nowMs)
}
