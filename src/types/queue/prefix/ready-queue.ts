// The streams of one prefix group that have something to deliver, in the order of their turns, and the group's totals.
// Streams join at the end and leave at the front, so the pages in use are few however long the queue is. The newest
// tickets wait in the meta row instead, so readers that keep up touch no page at all.

import { assert } from '../../../base/assert.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import type { Steps } from '../../../base/steps.js'
import { getU48, putU48 } from '../../../storage/row.js'
import { ItemTree } from '../policy/item-tree.js'
import type { ItemCursor, TreeOwner } from '../policy/item-tree.js'
import { TIME_MS_MAX } from '../policy/timer-index.js'

/** The due time of a stream that another shard serves at present. */
export const PARKED = TIME_MS_MAX

/** No key has this character, since keys are latin1. */
const SEPARATOR = '\u0100'
const KEY = { DUE_MS: 0, TICKET: 6, BYTES: 12 } as const
const SINCE_BYTES = 6
const LISTED_KEY_BYTES_MAX = 1 << 20
const NEWEST_MAX = 256
const NEWEST_KEY_BYTES_MAX = 8192

export interface Ticket {
  readonly number: number
  /** 0 if the stream was ready at once. */
  dueMs: number
  /** Unix ms from which the stream has waited for a reader. */
  readonly sinceMs: number
  readonly key: string
}

export type StoredQueue = [
  id: number,
  lastTicket: number,
  totals: number[],
  ready: Buffer,
  waiting: Buffer,
  newest: [number: number, sinceMs: number, key: string][],
]

/** What blocked readers wait on, in place of a key. */
export function queueKey(prefix: string, group: string): string {
  return SEPARATOR + prefix + SEPARATOR + group
}

export function isQueueKey(key: string): boolean {
  return key.startsWith(SEPARATOR)
}

const scratch = Buffer.alloc(KEY.BYTES)
let valueScratch = Buffer.alloc(0)

export class ReadyQueue {
  readonly waitKey: string
  streams = 0
  /** Sums over the streams. */
  lag = 0
  pending = 0
  /** Unix ms of the latest XREADPREFIX; 0 if there was none since the start. */
  lastReadMs = 0
  /** The average of the latest read, from which the next read estimates how many streams to load. */
  entriesPerTurn = 1
  /** The end of its definition's PAUSE. Until then no ticket is served, and all count as waiting. */
  pausedUntilMs = 0
  readonly #owner: TreeOwner
  readonly #ready: ItemTree
  readonly #waiting: ItemTree
  /** Ready tickets that come after those of the tree, by number. */
  readonly #newest = new Map<number, Ticket>()
  #newestKeyBytes = 0
  #lastTicket = 0
  /** Parked tickets up to this one are looked at again. */
  #unparkedTo = 0

  constructor(
    owner: TreeOwner,
    /** Never used twice. */
    readonly id: number,
    readonly prefix: string,
    readonly group: string,
    stored?: StoredQueue,
  ) {
    this.#owner = owner
    this.waitKey = queueKey(prefix, group)
    this.#ready = new ItemTree(owner, stored?.[3])
    this.#waiting = new ItemTree(owner, stored?.[4])
    if (stored === undefined) return
    this.#lastTicket = this.#unparkedTo = stored[1]
    ;[this.streams, this.lag, this.pending] = stored[2]
    for (const [number, sinceMs, key] of stored[5]) this.#addNewest({ number, dueMs: 0, sinceMs, key })
  }

  count(streams: number, lag: number, pending: number): void {
    this.#owner.markDirty()
    this.streams += streams
    this.lag += lag
    this.pending += pending
  }

  /** Returns the number of the new ticket. */
  add(key: string, dueMs: number, nowMs: number): number {
    assert(dueMs >= 0 && dueMs <= PARKED, 'a ticket has a time that fits its key')
    this.#owner.markDirty()
    const number = ++this.#lastTicket
    if (dueMs !== 0) this.#put(number, dueMs, dueMs === PARKED ? nowMs : dueMs, key)
    else this.#addNewest({ number, dueMs, sinceMs: nowMs, key })
    if (this.#newest.size > NEWEST_MAX || this.#newestKeyBytes > NEWEST_KEY_BYTES_MAX) {
      for (const ticket of this.#newest.values()) this.#put(ticket.number, 0, ticket.sinceMs, ticket.key)
      this.#newest.clear()
      this.#newestKeyBytes = 0
    }
    return number
  }

  remove(ticket: number, dueMs: number): void {
    const newest = dueMs === 0 ? this.#newest.get(ticket) : undefined
    if (newest === undefined) return void this.#treeOf(dueMs).delete(keyOf(dueMs, ticket))
    this.#owner.markDirty()
    this.#newest.delete(ticket)
    this.#newestKeyBytes -= newest.key.length
  }

  /** For a stream that cannot be opened. The ticket keeps its number, by which the stream knows it. */
  postpone(ticket: Ticket, dueMs: number): void {
    this.remove(ticket.number, ticket.dueMs)
    this.#put(ticket.number, dueMs, dueMs || ticket.sinceMs, ticket.key)
    ticket.dueMs = dueMs
  }

  unpark(): void {
    this.#unparkedTo = this.#lastTicket
  }

  /** Up to `max` of the next tickets to serve, the longest waiting first. @throws PageMiss, CorruptionError */
  next(nowMs: number, max: number): Ticket[] {
    const ready = this.#ready.count === 0 ? [] : ticketsOf(this.#ready, 0, max, () => true)
    for (const ticket of this.#newest.values()) {
      if (ready.length === max || ready.length < this.#ready.count) break
      ready.push(ticket)
    }
    if (this.#waiting.count === 0) return ready
    const due = ticketsOf(this.#waiting, 0, max, ticket => ticket.dueMs <= nowMs)
    const unparked = ticketsOf(this.#waiting, PARKED, max, ticket => ticket.number <= this.#unparkedTo)
    if (due.length + unparked.length === 0) return ready
    // A time in the future means that the clock has stepped back, so the ticket goes first.
    const placeOf = ({ sinceMs }: Ticket): number => (sinceMs > nowMs ? 0 : sinceMs)
    return [...unparked, ...due, ...ready].sort((a, b) => placeOf(a) - placeOf(b)).slice(0, max)
  }

  readyCount(nowMs: number): number {
    return this.pausedUntilMs > nowMs ? 0 : this.#dueCount(nowMs)
  }

  #dueCount(nowMs: number): number {
    const waiting = this.#waiting
    const ready = this.#ready.count + this.#newest.size
    if (waiting.count === 0) return ready
    const unparked = waiting.rank(keyOf(PARKED, this.#unparkedTo + 1)) - waiting.rank(keyOf(PARKED, 0))
    return ready + waiting.rank(keyOf(nowMs + 1, 0)) + unparked
  }

  /** Streams that wait for a backoff, a rate or the end of a pause. */
  waitingCount(nowMs: number): number {
    const paused = this.pausedUntilMs > nowMs ? this.#dueCount(nowMs) : 0
    return paused + this.#waiting.rank(keyOf(PARKED, 0)) - this.#waiting.rank(keyOf(nowMs + 1, 0))
  }

  /** How long the next stream has waited for a reader. */
  oldestReadyMs(nowMs: number): number | undefined {
    const [first] = this.pausedUntilMs > nowMs ? [] : this.next(nowMs, 1)
    return first && Math.max(nowMs - Math.max(first.sinceMs, this.pausedUntilMs), 0)
  }

  /** Unix ms at which time alone makes a stream ready; Infinity for never. */
  get nextDueMs(): number {
    const first = this.#waiting.first()
    const dueMs = first === undefined ? PARKED : getU48(first.key, KEY.DUE_MS)
    return dueMs === PARKED ? Infinity : dueMs
  }

  drop(): void {
    this.#ready.clear()
    this.#waiting.clear()
    this.#newest.clear()
  }

  stored(): StoredQueue {
    const totals = [this.streams, this.lag, this.pending]
    const newest = Array.from(this.#newest.values(), (one): StoredQueue[5][0] => [one.number, one.sinceMs, one.key])
    return [this.id, this.#lastTicket, totals, this.#ready.encodeRoot(), this.#waiting.encodeRoot(), newest]
  }

  /** As KeyValue.purge(). */
  *purge(): Steps {
    for (const tree of [this.#ready, this.#waiting]) yield* tree.purge()
  }

  check(inspection: Inspection): void {
    for (const tree of [this.#ready, this.#waiting]) tree.check(inspection, 'rebuildable items of a ready set')
  }

  #addNewest(ticket: Ticket): void {
    this.#newest.set(ticket.number, ticket)
    this.#newestKeyBytes += ticket.key.length
  }

  #treeOf(dueMs: number): ItemTree {
    return dueMs === 0 ? this.#ready : this.#waiting
  }

  #put(ticket: number, dueMs: number, sinceMs: number, key: string): void {
    if (valueScratch.length !== SINCE_BYTES + key.length) valueScratch = Buffer.allocUnsafe(SINCE_BYTES + key.length)
    putU48(valueScratch, 0, sinceMs)
    valueScratch.latin1Write(key, SINCE_BYTES)
    this.#treeOf(dueMs).set(keyOf(dueMs, ticket), valueScratch)
  }
}

/** Valid until the next call. */
function keyOf(dueMs: number, ticket: number): Buffer {
  putU48(scratch, KEY.DUE_MS, dueMs)
  putU48(scratch, KEY.TICKET, ticket)
  return scratch
}

function ticketsOf(tree: ItemTree, fromMs: number, max: number, accepts: (ticket: Ticket) => boolean): Ticket[] {
  const tickets: Ticket[] = []
  let bytes = 0
  for (const items = tree.cursor(keyOf(fromMs, 0)) as ItemCursor; items.page !== undefined; items.next()) {
    const { page, index } = items
    const [at, value] = [page.keyStart(index), page.valueAt(index)]
    const ticket = {
      number: getU48(page.bytes, at + KEY.TICKET),
      dueMs: getU48(page.bytes, at + KEY.DUE_MS),
      sinceMs: getU48(value, 0),
      key: value.latin1Slice(SINCE_BYTES),
    }
    if (!accepts(ticket) || tickets.push(ticket) === max || (bytes += value.length) > LISTED_KEY_BYTES_MAX) break
  }
  return tickets
}
