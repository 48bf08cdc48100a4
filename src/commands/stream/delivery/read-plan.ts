// Chooses what `XREADGROUP … >` delivers under a policy: retries, then entries whose turn has come, then new ones.
// Nothing here changes the group.

import { compareIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { Queue } from '../../../types/stream/delivery/delivery-index.js'
import type { GroupDelivery } from '../../../types/stream/delivery/group-delivery.js'
import { LOOK_AHEAD_DEFAULT } from '../../../types/stream/delivery/group-policy.js'
import type { EntryRun } from '../../../types/stream/entries/entry-run.js'
import type { Claimable, ConsumerGroup, Count, Pending, WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { DELIVERY_BYTES } from '../stream-claim-read.js'
import type { ReadBudget } from '../stream-read-budget.js'
import type { ReadOptions } from '../stream-read-options.js'
import { lookAheadMax, newEntriesMax } from './disk-limits.js'

/** One read looks at no more than this, since its reply is not streamed and others wait for it. */
const ENTRIES_MAX = 10_000
const BYTES_MAX = 8 << 20

/** How many first deliveries MAXPENDING allows now. Entries in flight and those waiting for a retry count. */
export function pendingRoom(group: ConsumerGroup, { policy, index }: GroupDelivery, noAck: boolean): number {
  if (policy.maxPending === undefined || noAck) return Infinity
  return Math.max(policy.maxPending - (group.pendingCount - index.heldCount) - index.length(Queue.Retry), 0)
}

/** Whether entries after the last delivered ID are pending. */
export function hasPendingAhead(group: ConsumerGroup): boolean {
  const last = group.lastPendingId()
  return last !== undefined && compareIds(last, group.lastDeliveredId) > 0
}

export interface NewEntry {
  readonly id: StreamId
  readonly entry: WireSlice
  readonly lane: Buffer | undefined
}

export class ReadPlan {
  /** To deliver: entries that are pending, and new ones. */
  readonly pending: Claimable<WireSlice>[] = []
  readonly fresh: NewEntry[] = []
  /** New entries whose lane is busy. */
  readonly blocked: Omit<NewEntry, 'entry'>[] = []
  readonly deleted: StreamId[] = []
  readonly exhausted: Pending[] = []
  /** By how many entries the group's last delivered ID moves. */
  advance = 0
  retries = 0

  readonly #group: ConsumerGroup
  readonly #delivery: GroupDelivery
  readonly #options: ReadOptions
  readonly #budget: ReadBudget | undefined
  #room: number
  #closed = false
  #entries = 0
  #bytes = 0

  constructor(ctx: CommandContext, group: ConsumerGroup, options: ReadOptions, budget?: ReadBudget) {
    const { nowMs } = ctx
    this.#group = group
    this.#delivery = group.delivery!
    this.#options = options
    this.#budget = budget
    this.#room = pendingRoom(group, this.#delivery, options.noAck)
    if (this.#delivery.reindexFrom !== undefined) return
    this.#addQueue(Queue.Retry, nowMs)
    if (options.claimIdleMs !== undefined) this.#addIdle(nowMs, options.claimIdleMs)
    this.retries = this.pending.length
    this.#addQueue(Queue.New, nowMs)
    this.#room = Math.min(this.#room, newEntriesMax(ctx, group, options))
    this.#addNew(lookAheadMax(ctx))
  }

  /** What a read would deliver first. */
  static probe(ctx: CommandContext, group: ConsumerGroup, options: ReadOptions): ReadPlan {
    return new ReadPlan(ctx, group, { ...options, count: 1 })
  }

  get count(): number {
    return this.pending.length + this.fresh.length
  }

  /** Whether carrying it out would change nothing. */
  get isEmpty(): boolean {
    return this.pending.length + this.advance + this.deleted.length + this.exhausted.length === 0
  }

  get isLastAttempt(): boolean {
    return this.count === 1 && this.#delivery.isLastAttempt(this.pending[0]?.row.deliveries ?? 0)
  }

  #addQueue(queue: Queue, nowMs: number): void {
    for (const id of this.#delivery.index.due(queue, nowMs)) {
      if (this.#closed || (queue === Queue.New && this.#room === 0)) return
      const [row, entry] = [this.#group.pending(id), this.#group.entry(id)]
      if (row === undefined || entry === undefined) this.deleted.push(id)
      else if (this.#addPending(row, entry) && queue === Queue.New) this.#room--
      this.#spend(entry)
    }
  }

  #addIdle(nowMs: number, idleMs: number): void {
    for (const { row, entry } of this.#group.claimable(nowMs - idleMs)) {
      if (this.#closed) return
      if (row.owner !== undefined || this.#delivery.index.holdOf(row.id) === undefined) this.#addPending(row, entry)
      this.#spend(entry)
    }
  }

  #addPending(row: Pending, entry: WireSlice): boolean {
    if (this.#delivery.isExhausted(row.deliveries)) {
      this.exhausted.push(row)
      return false
    }
    if (!this.#admit(entry, row.deliveries)) return false
    this.pending.push({ row, entry })
    return true
  }

  #addNew(blockedMax: number): void {
    const { index, policy } = this.#delivery
    const lookAhead = Math.min(policy.lookAhead ?? LOOK_AHEAD_DEFAULT, blockedMax) - index.blockedCount
    const taken = new Set<string>()
    const isRewound = hasPendingAhead(this.#group)
    if (this.#closed || this.#room === 0) return
    for (const entry of this.#unread()) {
      const id = entry.firstId
      const lane = this.#delivery.laneFor(entry)
      // After XGROUP SETID, an entry that is still pending keeps its owner, its count and its place.
      if (!isRewound || this.#group.pending(id) === undefined) {
        if (lane !== undefined && (taken.has(lane.toString('latin1')) || index.isBusy(lane))) {
          // On a full disk, only a read that has nothing yet spends space on reaching other values.
          if (this.blocked.length >= lookAhead || (blockedMax < Infinity && this.count > 0)) return
          this.blocked.push({ id, lane })
        } else {
          if (!this.#admit(entry, 0)) return
          this.fresh.push({ id, entry, lane })
          if (lane !== undefined && !this.#options.noAck) taken.add(lane.toString('latin1'))
          this.#room--
        }
      } else if (this.#isShadowed(entry)) return
      this.advance++
      this.#spend(entry)
      if (this.#closed || this.#room === 0) return
    }
  }

  /** A recreated stream may reuse the ID of a redriven entry. The new entry waits until that one has ended. */
  #isShadowed({ firstId, bytes, from, to }: EntryRun): boolean {
    return this.#delivery.index.payloadOf(firstId)?.equals(bytes.subarray(from, to)) === false
  }

  *#unread(): Generator<EntryRun> {
    const { stream, lastDeliveredId } = this.#group
    const start = nextId(lastDeliveredId)
    if (start === undefined) return
    for (const run of stream.range(start, ID_MAX, ENTRIES_MAX)) yield* (run as EntryRun).singly()
  }

  /** Whether the reply takes one more entry. A last attempt shares it with no other. */
  #admit(entry: WireSlice, deliveries: Count): boolean {
    const { count, claimIdleMs, noAck } = this.#options
    const isLast = !noAck && this.#delivery.isLastAttempt(deliveries)
    const bytes = entry.bytesOf(1) + (claimIdleMs === undefined ? 0 : DELIVERY_BYTES)
    const admitted = !(isLast && this.count > 0) && this.#budget?.takes(bytes) !== false
    this.#closed = !admitted || isLast || this.count + 1 >= count
    return admitted
  }

  #spend(entry: WireSlice | undefined): void {
    this.#bytes += entry?.bytesOf(1) ?? 0
    if (++this.#entries >= ENTRIES_MAX || this.#bytes >= BYTES_MAX) this.#closed = true
  }
}
