// One XREADPREFIX: the ready streams take turns until the reply is full. Each round shares what is left of COUNT,
// but a share is at least the quantum.

import { CorruptionError, ReplyError } from '../../../base/errors.js'
import type { KeyEntry } from '../../../keyspace/keyspace.js'
import { deliveryOf, membershipOf } from '../../../types/queue/accessors.js'
import { profileInEffect, rebuildIfCorrupt } from '../../../types/queue/prefix/counting.js'
import type { Mark } from '../../../types/queue/prefix/membership.js'
import { isPlain } from '../../../types/queue/prefix/readiness.js'
import type { ReadyQueue, Ticket } from '../../../types/queue/prefix/ready-queue.js'
import type { StreamGroup, StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import { withRoom } from '../../stream/forms.js'
import { commit, commitAll } from '../../stream/groups/commit.js'
import { DELIVERED_BYTES_MAX } from '../../stream/groups/delivery-bound.js'
import { DeliveryPlan } from '../../stream/groups/delivery-plan.js'
import { streamIfAny } from '../../stream/lookup.js'
import { bytesIn, EntriesReply, writeStreamReplies } from '../../stream/read/replies.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { newEntriesMax, requireConsumerRoom } from '../../stream/groups/disk-limits.js'
import { SPACE_POLL_MS } from '../delivery/disk-limits.js'
import { nextPollMs, planWithPolicy, prepareTargets } from '../delivery/policy-read.js'
import { hasPendingAhead, readPathOf } from '../delivery/read-path.js'
import { ReadPlan } from '../delivery/read-plan.js'
import { NumberedReply } from '../../stream/read/numbered-reply.js'
import type { Attempt } from '../../stream/read/numbered-reply.js'
import { afterAcknowledgement } from '../policy/acknowledged.js'
import { ReadBudget } from '../../stream/read/budget.js'
import { ID_NEW } from '../../stream/read/options.js'
import type { ReadOptions } from '../../stream/read/options.js'
import { upcoming } from '../../stream/groups/read-plans.js'
import { queuesOf } from '../queues-of.js'
import { profileOf } from './adoption.js'
import { preloadStreams, readAhead, turnSize } from './prefix-preload.js'
import { settleMember } from './settling.js'

/** The reply is not streamed, and others wait for it. */
const ENTRIES_MAX = 10_000
/** Turns of streams that deliver nothing after all. */
const IDLE_TURNS_MAX = 1000
const TICKETS_AT_ONCE = 256
/** Bounds the time for which the read-ahead delays a reply. */
const TURNS_AHEAD_MAX = 32
const CORRUPT_RETRY_MS = 10_000

const NOTHING: readonly WireSlice[] = []

export class PrefixTurns {
  readonly #ctx: CommandContext
  readonly #queue: ReadyQueue
  /** Its count is that of the present turn. */
  readonly #options: ReadOptions
  readonly #replies = new Map<string, readonly WireSlice[]>()
  #attempts: Map<WireSlice, Attempt> | undefined
  readonly #quantum: number
  #turns = 0
  #entriesLeft: number
  #bytesLeft: number
  #idleTurnsLeft = IDLE_TURNS_MAX
  /** Why a stream could not be served; the reply, unless another one was. */
  #failure: Error | undefined

  constructor(ctx: CommandContext, queue: ReadyQueue, options: ReadOptions, quantum: number) {
    this.#ctx = ctx
    this.#queue = queue
    this.#options = { ...options }
    // The turns are committed one by one, so the reply cannot wait for memory.
    this.#bytesLeft = Math.min(DELIVERED_BYTES_MAX, ctx.replyRoom)
    this.#entriesLeft = Math.min(options.count, ENTRIES_MAX)
    this.#quantum = Math.min(quantum, this.#entriesLeft)
  }

  /** False, and nothing is written, when there is nothing to deliver. @throws PageMiss, ReplyError, CorruptionError */
  serve(): boolean {
    const ctx = this.#ctx
    const count = this.#entriesLeft
    while (this.#hasRoom && this.#round());
    if (this.#replies.size === 0 && this.#failure !== undefined) throw this.#failure
    if (this.#replies.size === 0) return false
    this.#queue.entriesPerTurn = Math.max((count - this.#entriesLeft) / this.#turns, 1)
    const replies: EntriesReply[] = []
    const { withDelivery } = this.#options
    this.#replies.forEach((slices, key) => {
      replies.push(withDelivery ? new NumberedReply(key, slices, this.#attempts) : new EntriesReply(key, slices))
    })
    writeStreamReplies(ctx, replies)
    if (this.#options.noAck) for (const key of this.#replies.keys()) this.#afterNoAck(key)
    if (this.#quantum > 1 && ctx.keyspace.rows.misses.isCold && this.#isCurrent) {
      readAhead(ctx, this.#queue, Math.min(this.#turns, TURNS_AHEAD_MAX), { ...this.#options, count: this.#quantum })
    }
    return true
  }

  /** Looks the stream up again, because the end of its turn may have converted it to pages. */
  #afterNoAck(key: string): void {
    if (this.#ctx.db.findEvenExpired(key)?.quarantined !== false) return
    const stream = streamIfAny(this.#ctx, key)
    const group = stream?.group(this.#options.group)
    if (group !== undefined) afterAcknowledgement(this.#ctx, key, stream!, group, 0)
  }

  /** Corruption replaces the queue. */
  get #isCurrent(): boolean {
    return queuesOf(this.#ctx.keyspace).prefixes.queues.has(this.#queue.id)
  }

  get #hasRoom(): boolean {
    return this.#entriesLeft > 0 && this.#bytesLeft > 0 && this.#idleTurnsLeft > 0 && this.#isCurrent
  }

  /** One turn for each stream that is ready now. False if the read ends. */
  #round(): boolean {
    const { db, keyspace, nowMs } = this.#ctx
    let turns = 0
    rebuildIfCorrupt(queuesOf(db), () => (turns = Math.min(this.#queue.readyCount(nowMs), this.#entriesLeft)))
    if (turns === 0) return false
    const share = Math.max(Math.floor(this.#entriesLeft / turns), this.#quantum)
    const perTurn = Math.min(this.#queue.entriesPerTurn, this.#quantum)
    while (turns > 0 && this.#hasRoom) {
      let tickets: Ticket[] = []
      const likely = Math.min(turns, Math.ceil(this.#entriesLeft / perTurn), TICKETS_AT_ONCE)
      rebuildIfCorrupt(queuesOf(db), () => (tickets = this.#queue.next(nowMs, likely)))
      if (tickets.length === 0 || !this.#preload(tickets, share)) return false
      keyspace.rows.misses.disarm()
      // Each delivery is journaled inside its turn.
      keyspace.rows.attempt.changes.exempt('prefix-state', () => {
        for (const ticket of tickets) if (this.#hasRoom) this.#turn(ticket, share)
      })
      turns -= tickets.length
    }
    return true
  }

  /** False if the streams are left to the next read, because loading them would now block the server. */
  #preload(tickets: readonly Ticket[], share: number): boolean {
    const ctx = this.#ctx
    const preload = (): boolean => (preloadStreams(ctx, tickets, { ...this.#options, count: share }), true)
    const mayEnd = this.#quantum > 1 && this.#replies.size > 0
    return mayEnd ? ctx.keyspace.rows.misses.ifResident(preload) === true : preload()
  }

  #turn(ticket: Ticket, share: number): void {
    const ctx = this.#ctx
    const queue = this.#queue
    const before = this.#entriesLeft
    try {
      const entry = this.#holderOf(ticket)
      if (entry !== undefined) this.#serveStream(entry, ticket, share)
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      this.#failure = error
      rebuildIfCorrupt(queuesOf(ctx.db), () => queue.postpone(ticket, ctx.nowMs + CORRUPT_RETRY_MS))
    }
    if (this.#entriesLeft === before) this.#idleTurnsLeft--
    this.#bytesLeft -= ticket.key.length
  }

  /** The key of the stream that has the ticket. A ticket that nobody has is removed. */
  #holderOf(ticket: Ticket): KeyEntry | undefined {
    const { db, nowMs } = this.#ctx
    const queue = this.#queue
    const entry = db.peek(ticket.key)
    if (entry === undefined && db.findEvenExpired(ticket.key) !== undefined) {
      // It has expired, and cannot be removed at present.
      queue.postpone(ticket, nowMs + CORRUPT_RETRY_MS)
      return undefined
    }
    const mark = entry?.type === 'stream' ? this.#markOf(entry.value as StreamValue) : undefined
    const isHeld = mark?.ticket === ticket.number
    if (isHeld && mark.dueMs !== ticket.dueMs) queue.postpone(ticket, mark.dueMs)
    else if (!isHeld) this.#remove(ticket.number, ticket.dueMs)
    return isHeld ? entry : undefined
  }

  #markOf(stream: StreamValue): Mark | undefined {
    const at = profileOf(this.#ctx, stream)?.queues.indexOf(this.#queue.id) ?? -1
    return at < 0 ? undefined : membershipOf(stream)!.marks.at(at)
  }

  #serveStream(entry: KeyEntry, ticket: Ticket, share: number): void {
    const ctx = this.#ctx
    const { key } = ticket
    const stream = withRoom(ctx, key, entry.value as StreamValue, this.#options.consumer.length)
    // Adoption may just have given it another ticket, or none.
    const mark = this.#markOf(stream)
    if (mark === undefined || mark.ticket === 0) return
    const group = stream.group(this.#options.group)
    let notBeforeMs = 0
    try {
      if (group !== undefined && ctx.db.mayChange(key)) {
        const slices = ctx.db.fenced(key, () => this.#take({ key, stream, group }, share))
        if (slices === undefined) return settleMember(ctx, entry)
        if (slices.length > 0) this.#add(key, slices)
        else notBeforeMs = this.#nextLookMs(group)
      }
    } catch (error) {
      if (!(error instanceof ReplyError || error instanceof CorruptionError)) throw error
      if (entry.quarantined) throw error
      this.#failure = error
      notBeforeMs = ctx.nowMs + (error instanceof ReplyError ? SPACE_POLL_MS : CORRUPT_RETRY_MS)
    }
    this.#remove(mark.ticket, mark.dueMs)
    settleMember(ctx, entry, { served: this.#queue, notBeforeMs })
  }

  /** In Unix ms, after a turn that gave nothing. */
  #nextLookMs(group: StreamGroup): number {
    const { nowMs } = this.#ctx
    const releaseMs = Math.max(deliveryOf(group)?.scheduler.tenants.nextReleaseMs ?? Infinity, nowMs + 1)
    return Math.min(nowMs + nextPollMs(this.#ctx, group, { ...this.#options, noAck: false }), releaseMs)
  }

  #remove(ticket: number, dueMs: number): void {
    rebuildIfCorrupt(queuesOf(this.#ctx.db), () => this.#queue.remove(ticket, dueMs))
  }

  /** Undefined when the stream keeps its turn for the next read. */
  #take(target: KeyedGroup, share: number): readonly WireSlice[] | undefined {
    const ctx = this.#ctx
    const options = this.#options
    const { stream, group } = target
    // A turn that the end of the reply cut short could hit the same streams in every round.
    if (share > this.#entriesLeft && turnSize(ctx, target, share) > this.#entriesLeft)
      return void (this.#idleTurnsLeft = 0)
    this.#turns++
    const fitting = Math.ceil((this.#bytesLeft * stream.length) / (stream.entryBytes + 1))
    options.count = Math.max(Math.min(share, this.#entriesLeft, fitting), 1)
    requireConsumerRoom(ctx, group, options.consumer)
    const policy = profileInEffect(queuesOf(ctx.keyspace).prefixes, stream)!.groups.get(group.name)!
    const { timer, timerMs } = membershipOf(stream)!
    // A due timer may have a retry to put first.
    if (isPlain(stream, group, policy) && !hasPendingAhead(group) && (timer === 0 || timerMs > ctx.nowMs)) {
      const room = options.noAck ? Infinity : (policy.maxPending ?? Infinity) - group.pendingCount
      return this.#takeNew(target, Math.min(options.count, room))
    }
    const [prepared] = prepareTargets(ctx, options, [{ ...target, id: ID_NEW }]) ?? []
    if (prepared === undefined || readPathOf(ctx, group, options) === 'plain')
      return this.#takeNew(target, options.count)
    const next = ReadPlan.probe(ctx, group, options)
    if (next.isEmpty) return NOTHING
    if (next.isLastAttempt && !options.noAck && this.#replies.size > 0) return void (this.#idleTurnsLeft = 0)
    const reply = commitAll(ctx, planWithPolicy(ctx, options, prepared, undefined)).reply as EntriesReply | undefined
    if (reply === undefined) return NOTHING
    if (reply instanceof NumberedReply) {
      for (const [slice, attempt] of reply.attempts) (this.#attempts ??= new Map()).set(slice, attempt)
    }
    // Entries that were disposed of on the way may have hidden a last attempt.
    const row = options.noAck ? undefined : group.pending(reply.slices[0].firstId)
    if (row !== undefined && deliveryOf(group)!.isExhausted(row)) this.#idleTurnsLeft = 0
    return reply.slices
  }

  #takeNew(target: KeyedGroup, count: number): readonly WireSlice[] {
    const { stream, group } = target
    const ctx = this.#ctx
    const options = this.#options
    let max = Math.min(count, newEntriesMax(ctx, group, options))
    if (max <= 0 || !group.hasNew()) return NOTHING
    // The count comes from the average size of the stream's entries, and the next entries may be far larger.
    if (stream.entryBytes > this.#bytesLeft) max = upcoming(target, max, new ReadBudget(max, this.#bytesLeft), 0)
    const plan = new DeliveryPlan(target, options).takeUnread(max)
    // A Redis replica creates no consumer for a read with NOACK.
    plan.impliesConsumer = !options.noAck
    ctx.reserveReply(bytesIn(plan.runs))
    commit(ctx, plan)
    return plan.runs
  }

  #add(key: string, slices: readonly WireSlice[]): void {
    for (const { entries, from, to } of slices) {
      this.#entriesLeft -= entries
      this.#bytesLeft -= to - from
    }
    this.#replies.set(key, this.#replies.get(key)?.concat(slices) ?? slices)
  }
}
