// The option CLAIM of XREADGROUP: entries that others left pending are taken over before new ones are delivered.
// Entries that were deleted from the stream are passed over (once: see types/stream/pel) and stay pending; XAUTOCLAIM
// is there to clear them away, and to tell of them.

import { buffersFit, checkedAhead } from '../../../base/working-memory.js'
import type { Reply } from '../../../resp/reply.js'
import { countEntries, STORED_HEAD_BYTES } from '../../../types/stream/entries/entry-run.js'
import type { Claimable, StreamGroup, WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { StreamReply } from '../read/replies.js'
import type { ReadBudget } from '../read/budget.js'
import { CHANGED_ROW_BYTES } from '../steps.js'

/** ':0' and CR, LF, twice: the least that the two numbers behind an entry take. */
export const DELIVERY_BYTES = 8
/** How soon a wait looks again for entries whose delivery nobody told it of. */
const RETRY_MS_MIN = 10

/** A pending entry as it was before it was claimed, and its entry in the stream. */
type Claimed = Claimable<WireSlice>

/** At most `max` entries that are idle long enough, those that waited longest first. */
export function claimable(
  group: StreamGroup,
  query: { nowMs: number; idleMsMin: number; max: number },
  budget?: Pick<ReadBudget, 'takes'>,
): Claimed[] {
  const found: Claimed[] = []
  const { nowMs, idleMsMin, max } = query
  if (max <= 0) return found
  for (const one of group.claimable(nowMs - idleMsMin)) {
    if (budget !== undefined && !budget.takes(one.entry.bytesOf(1) + DELIVERY_BYTES)) break
    found.push(one)
    if (found.length === max) break
  }
  return found
}

/** Admits entries within the bound on a delivery, and for as long as memory has room for them and for their reply. */
export class ClaimRoom {
  /** Whether it has refused one. */
  isFull = false
  bytes = 0
  readonly #fits = checkedAhead(buffersFit)

  constructor(
    private readonly bytesMax: number,
    private readonly budget: ReadBudget | undefined,
  ) {}

  takes(entryBytes: number): boolean {
    const bytes = this.bytes + entryBytes + CHANGED_ROW_BYTES
    this.isFull = this.bytes > 0 && (bytes > this.bytesMax || !this.#fits(this.bytes))
    this.bytes = bytes
    return !this.isFull && this.budget?.takes(entryBytes) !== false
  }
}

/**
 * Milliseconds until something may be idle long enough that is not so now. What is delivered meanwhile cannot be due
 * before a whole `idleMsMin` has passed, so it need not be heard of.
 */
export function nextClaimMs(group: StreamGroup | undefined, nowMs: number, idleMsMin: number): number {
  const laterMs = Math.max(idleMsMin, RETRY_MS_MIN)
  if (group === undefined) return laterMs
  const dueMs = group.claimableSinceMs() + idleMsMin
  // Due already, and not taken: the bound was loose, and is tight when it is looked at again.
  return Math.min(laterMs, dueMs <= nowMs ? RETRY_MS_MIN : dueMs - nowMs)
}

/** Entries with how long they were idle and how often they had been delivered; of new ones both are 0. */
export class DeliveriesReply implements StreamReply {
  constructor(
    readonly key: string,
    readonly claimed: readonly Claimed[],
    readonly fresh: readonly WireSlice[],
    readonly nowMs: number,
  ) {}

  get slices(): WireSlice[] {
    return this.claimed.map(({ entry }) => entry).concat(this.fresh)
  }

  write(reply: Reply): void {
    reply.array(this.claimed.length + countEntries(this.fresh))
    for (const { row, entry } of this.claimed) {
      // Redis counts from the time of a released entry, which is 0.
      writeDelivery(reply, entry, row.owner === undefined ? this.nowMs : row.idleMs(this.nowMs), row.deliveries)
    }
    for (const run of this.fresh) for (const slice of run.singly()) writeDelivery(reply, slice, 0, 0)
  }
}

function writeDelivery(reply: Reply, slice: WireSlice, idleMs: number, deliveries: number | bigint): void {
  reply.array(4)
  reply.wire(slice.bytes, slice.from + STORED_HEAD_BYTES, slice.to)
  reply.integer(idleMs)
  reply.integer(deliveries)
}

/** True when a client that waits for so idle entries would get one now. */
export function hasClaimable(ctx: CommandContext, group: StreamGroup, idleMsMin: number): boolean {
  return claimable(group, { nowMs: ctx.nowMs, idleMsMin, max: 1 }).length > 0
}
