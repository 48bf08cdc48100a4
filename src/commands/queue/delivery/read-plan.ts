// Chooses what `XREADGROUP … >` delivers under a policy. An indexed group delivers in its scheduler's turns. Others
// deliver retries, then entries whose lane has become free, then new ones. Nothing here changes the group.

import { ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { LOOK_AHEAD_DEFAULT } from '../../../types/queue/delivery/group-policy.js'
import { Allowance } from '../../../types/queue/scheduler/allowance.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { laneOf, NO_VALUE } from '../../../types/queue/scheduler/route.js'
import type { Route, RoutedEntry } from '../../../types/queue/scheduler/route.js'
import { Section } from '../../../types/queue/scheduler/scheduler.js'
import { inTurns, Turns } from '../../../types/queue/scheduler/turns.js'
import { lastIdOf } from '../../../types/stream/entries/entry-run.js'
import type { StreamGroup, Pending, WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { DELIVERY_BYTES } from '../../stream/groups/claim-read.js'
import type { ReadBudget } from '../../stream/read/budget.js'
import type { ReadOptions } from '../../stream/read/options.js'
import { DELIVERED_BYTES_MAX } from '../../stream/groups/delivery-bound.js'
import { newEntriesMax } from '../../stream/groups/disk-limits.js'
import { lookAheadMax } from './disk-limits.js'
import { hasPendingAhead, readPathOf } from './read-path.js'

/** One read looks at no more than this, since its reply is not streamed and others wait for it. */
const ENTRIES_MAX = 10_000
/** A turn may load its sub-queue's part of the index, so it costs far more than an entry in the order of the stream. */
const TURNS_MAX = 1024
/** The most entries that a read with TIMESLICE sets aside. A read and its probe() must have the same limit. */
const SLICE_BLOCKED_MAX = 128

/** The next deliveries of an indexed group, as far as one read may take them. */
export function nextTurns(ctx: CommandContext, group: StreamGroup, options: ReadOptions, allowance: Allowance): Turns {
  const { scheduler, policy, pendingRoom } = deliveryOf(group)!
  const { length, entryBytes } = group.stream
  const fitting =
    policy.maxDeliver === 1 && options.lastAttempts < 2
      ? 1
      : Math.ceil((DELIVERED_BYTES_MAX * (length + 1)) / (entryBytes + 1))
  const room = Math.min(options.noAck ? Infinity : pendingRoom, newEntriesMax(ctx, group, options))
  // Redriven entries are pending already, so a full disk does not hold them back.
  const held = options.noAck ? 0 : Math.min(scheduler.length(Queue.New), pendingRoom, 1)
  return new Turns(scheduler, allowance, Math.min(options.count, fitting, TURNS_MAX), Math.max(room, held))
}

export interface Planned {
  readonly id: StreamId
  readonly entry: WireSlice
  /** Undefined unless it is pending already. */
  readonly row: Pending | undefined
  readonly isRetry: boolean
  /** Empty for a pending entry, and for an indexed one whose lane only the backlog knows. */
  readonly route: Route
}

export class ReadPlan {
  /** In the order of the reply. */
  deliveries: Planned[] = []
  /** New entries whose lane is busy. */
  readonly blocked: RoutedEntry[] = []
  /** Entries that are gone: pending ones, and those in the backlog. */
  readonly deleted: StreamId[] = []
  readonly dropped: StreamId[] = []
  /** Pending entries that a purge has ended. */
  readonly purged: StreamId[] = []
  readonly exhausted: Pending[] = []
  /** Whether the deliveries come from the scheduler's sub-queues. */
  readonly usesIndex: boolean
  /** By how many entries the group's last delivered ID moves, and how many of those FILTER excludes. */
  advance = 0
  filtered = 0

  readonly #group: StreamGroup
  readonly #delivery: GroupDelivery
  readonly #options: ReadOptions
  readonly #budget: ReadBudget | undefined
  readonly #allowance: Allowance
  #room: number
  #closed = false
  #entries = 0
  #bytes = 0

  /** @param turns the result of nextTurns(), if the caller has it */
  constructor(ctx: CommandContext, group: StreamGroup, options: ReadOptions, budget?: ReadBudget, turns?: Turns) {
    const { nowMs } = ctx
    const delivery = (this.#delivery = deliveryOf(group)!)
    this.#group = group
    this.#options = options
    this.#budget = budget
    this.#allowance = turns?.allowance ?? new Allowance(delivery, nowMs, options.noAck)
    this.#room = options.noAck ? Infinity : delivery.pendingRoom
    this.usesIndex = delivery.isIndexed && readPathOf(ctx, group, options) === 'index'
    if (delivery.reindexFrom !== undefined || delivery.tokensLeft(nowMs) < 1) return
    if (!this.usesIndex) for (const queue of [Queue.Due, Queue.Retry]) this.#addQueue(queue, nowMs)
    if (options.claimIdleMs !== undefined) this.#addIdle(nowMs, options.claimIdleMs)
    if (this.usesIndex) {
      this.#addTurns(turns ?? nextTurns(ctx, group, options, this.#allowance), nowMs)
      return
    }
    this.#addQueue(Queue.New, nowMs)
    this.#room = Math.min(this.#room, newEntriesMax(ctx, group, options))
    this.#addNew(lookAheadMax(ctx))
    if (delivery.isIndexed && this.count > 1 && !delivery.isAllPlain)
      this.deliveries = inTurns(this.deliveries, delivery.scheduler.weights)
  }

  /** What a read would deliver first. */
  static probe(ctx: CommandContext, group: StreamGroup, options: ReadOptions): ReadPlan {
    // A read that takes everything has left the index behind, where a smaller one would find nothing.
    const takesAll = group.isIndexed && !deliveryOf(group)!.isAllPlain && readPathOf(ctx, group, options) !== 'index'
    return new ReadPlan(ctx, group, takesAll ? options : { ...options, count: 1 })
  }

  get count(): number {
    return this.deliveries.length
  }

  /** The entries that it disposes of without delivering them. */
  get cleanups(): number {
    return this.deleted.length + this.dropped.length + this.purged.length + this.exhausted.length + this.advance
  }

  /** Whether carrying it out would change nothing. */
  get isEmpty(): boolean {
    return this.count + this.cleanups === 0
  }

  get isLastAttempt(): boolean {
    return this.count === 1 && this.#delivery.isLastAttempt(this.deliveries[0].id, this.deliveries[0].row?.deliveries)
  }

  #addTurns({ taken, lacksRoom }: Turns, nowMs: number): void {
    const hasLanes = this.#delivery.policy.orderBy !== undefined
    for (const { id, section, subQueue } of taken) {
      if (this.#closed) return
      if (section !== Section.Unread) {
        this.#addHeld(id, section === Section.Retry)
        continue
      }
      const entry = this.#group.entry(id)
      if (entry === undefined) this.dropped.push(id)
      else this.#admit({ id, entry, row: undefined, isRetry: false, route: hasLanes ? '' : NO_VALUE + subQueue })
      this.#spend(entry)
    }
    // Retries need no room, and must not wait behind more tenants that do than the turns look at.
    if (lacksRoom && this.isEmpty) this.#addQueue(Queue.Due, nowMs)
  }

  #addQueue(queue: Queue, nowMs: number): void {
    const { scheduler } = this.#delivery
    if (scheduler.length(queue) === 0) return
    for (const id of scheduler.due(queue, nowMs)) {
      if (this.#isOver || (queue === Queue.New && this.#room === 0)) return
      if (!this.#allowance.takePending(id, true)) this.#spend(undefined)
      else if (this.#addHeld(id, queue !== Queue.New) && queue === Queue.New) this.#room--
    }
  }

  #addHeld(id: StreamId, isRetry: boolean): boolean {
    if (!isRetry && this.#delivery.scheduler.isPurged(id)) {
      this.purged.push(id)
      return false
    }
    const [row, entry] = [this.#group.pending(id), this.#group.entry(id)]
    const isAdded = row !== undefined && entry !== undefined && this.#addPending(row, entry, isRetry)
    if (row === undefined || entry === undefined) this.deleted.push(id)
    this.#spend(entry)
    return isAdded
  }

  #addIdle(nowMs: number, idleMs: number): void {
    for (const { row, entry } of this.#group.claimable(nowMs - idleMs)) {
      if (this.#isOver) return
      const isFree = row.owner !== undefined || this.#delivery.scheduler.holdOf(row.id) === undefined
      if (isFree && this.#allowance.takePending(row.id, false)) this.#addPending(row, entry, true)
      this.#spend(entry)
    }
  }

  #addPending(row: Pending, entry: WireSlice, isRetry: boolean): boolean {
    if (!this.#delivery.isSpent(row)) return this.#admit({ id: row.id, entry, row, isRetry, route: '' })
    this.exhausted.push(row)
    return false
  }

  #addNew(blockedMax: number): void {
    const { scheduler, policy, router, isIndexed } = this.#delivery
    const lookAhead = Math.min(
      Math.min(policy.lookAhead ?? LOOK_AHEAD_DEFAULT, blockedMax) - scheduler.blockedCount,
      this.#options.sliceMs === undefined ? Infinity : SLICE_BLOCKED_MAX,
    )
    const taken = new Set<string>()
    if (this.#isOver || this.#room === 0 || !this.#group.hasNew()) return
    const isRewound = hasPendingAhead(this.#group)
    for (const entry of this.#unread()) {
      const id = entry.firstId
      const route = isIndexed ? router.routeIfAccepted(entry.bytes, entry.from, entry.to) : router.route(entry, false)
      const lane = laneOf(route ?? '')
      // After XGROUP SETID, an entry that is still pending keeps its owner, its count and its place.
      if (isRewound && this.#group.pending(id) !== undefined) {
        if (this.#delivery.isShadowed(id, entry)) return
      } else if (route === undefined || scheduler.skips.has(id)) {
        if (!scheduler.skips.has(id)) this.filtered++
      } else if (lane !== '' && (taken.has(lane) || scheduler.isBusy(lane))) {
        // On a full disk, only a read that has nothing yet spends space on reaching other values.
        if (this.blocked.length >= lookAhead || (blockedMax < Infinity && this.count > 0)) return
        this.blocked.push({ id, route })
      } else {
        if (!this.#admit({ id, entry, row: undefined, isRetry: false, route })) return
        if (lane !== '' && !this.#options.noAck) taken.add(lane)
        this.#allowance.tokens--
        this.#room--
      }
      this.advance++
      this.#spend(entry)
      if (this.#isOver || this.#room === 0) return
    }
  }

  *#unread(): Generator<WireSlice> {
    const { stream, lastDeliveredId } = this.#group
    // Entries that are passed over do not count, so the read may need more than it delivers.
    let start = nextId(lastDeliveredId)
    for (let count = Math.min(this.#options.count, ENTRIES_MAX); start !== undefined; count *= 2) {
      const range = stream.range(start, ID_MAX, Math.min(count, ENTRIES_MAX), 'queue')
      start = undefined
      for (const run of range) {
        yield* run.singly()
        start = nextId(lastIdOf(run))
      }
    }
  }

  get #isOver(): boolean {
    return this.#closed || this.#allowance.tokens < 1
  }

  /** Adds it if the reply takes one more entry. A last attempt shares it only as far as LASTATTEMPTS allows. */
  #admit(planned: Planned): boolean {
    const { count, claimIdleMs, noAck, withDelivery, lastAttempts } = this.#options
    const { id, row } = planned
    const isLast = !noAck && this.#delivery.isLastAttempt(id, row?.deliveries)
    const isAlone = isLast && (lastAttempts === 0 || (row !== undefined && this.#wasUnanswered(row)))
    const bytes =
      planned.entry.to - planned.entry.from + (claimIdleMs !== undefined || withDelivery ? DELIVERY_BYTES : 0)
    const admitted = !(isLast && this.count >= (isAlone ? 1 : lastAttempts)) && this.#budget?.takes(bytes) !== false
    this.#closed = !admitted || isAlone || this.count + 1 >= count
    if (admitted) this.deliveries.push(planned)
    return admitted
  }

  /** Such an entry may have crashed its worker. */
  #wasUnanswered({ id, owner, deliveries }: Pending): boolean {
    return owner !== undefined || this.#delivery.scheduler.marks.wasUnanswered(id, deliveries)
  }

  #spend(entry: WireSlice | undefined): void {
    this.#bytes += entry === undefined ? 0 : entry.to - entry.from
    if (++this.#entries >= ENTRIES_MAX || this.#bytes >= DELIVERED_BYTES_MAX) this.#closed = true
  }
}
