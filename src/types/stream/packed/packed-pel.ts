// The pending entries of a packed group: a short sorted array, so every search by time or owner simply reads it all.

import { assert } from '../../../base/assert.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import type { Count } from '../count.js'
import type { WireSlice } from '../entries/entry-run.js'
import type { PelMatches, PelSearch } from '../pel/pel-search.js'
import { eachPelRecord, HELD, PEL_RECORD_BYTES, RELEASED } from '../pel/pel-record.js'
import { Pending } from '../pel/pending.js'
import type { Claimable, GroupConsumer, Located, PelObserver, Redelivery } from '../pel/pending.js'
import { GroupCursor, PENDING } from './group-cursor.js'
import { addToField, compareWith, GROUP, rankAmong, readCount, readId, writeCount, writeId } from './layout.js'
import { ABSENT, findEntry, idAtRank } from './packed-entries.js'

/** A pending entry is known by its rank. Methods are those of StreamGroup. */
export abstract class PackedPel extends GroupCursor {
  protected abstract get observer(): PelObserver | undefined

  get releasedCount(): number {
    return this.record.view.getUint16(this.at + GROUP.RELEASED)
  }

  /** Unix ms of the oldest delivery that is in flight; Infinity if there is none. */
  get oldestDeliveryMs(): number {
    let oldestMs = Infinity
    for (let rank = this.pendingCount - 1; rank >= 0; rank--) {
      if (this.#ownerAt(rank) !== RELEASED) oldestMs = Math.min(oldestMs, this.#timeAt(rank))
    }
    return oldestMs
  }

  /** The place of the next entry that is released. */
  get nextRelease(): number {
    return this.record.view.getFloat64(this.at + GROUP.NEXT_RELEASE)
  }

  pendingRecords(): Buffer[] {
    const from = this.pendingAt - this.record.at
    return [this.record.slice(from, from + this.pendingCount * PEL_RECORD_BYTES)]
  }

  restorePending(records: Buffer): void {
    eachPelRecord(records, (id, owner, timeOrPlace, deliveries) => this.put(id, owner, timeOrPlace, deliveries))
  }

  abstract entry(id: StreamId): WireSlice | undefined

  pending(id: StreamId): Pending | undefined {
    const rank = this.#find(id)
    return rank === ABSENT ? undefined : this.#read([rank])[0]
  }

  locatePending(id: StreamId): Located | undefined {
    const row = this.pending(id)
    return row && { row, place: undefined }
  }

  firstPendingId(): StreamId | undefined {
    return this.pendingCount === 0 ? undefined : this.#idAt(0)
  }

  lastPendingId(): StreamId | undefined {
    return this.pendingCount === 0 ? undefined : this.#idAt(this.pendingCount - 1)
  }

  pendingRange(start: StreamId, end: StreamId, consumer?: GroupConsumer): Pending[] {
    return this.pendingIdleRange(start, end, Infinity, consumer)
  }

  pendingIdleRange(start: StreamId, end: StreamId, deliveredMaxMs: number, consumer?: GroupConsumer): Pending[] {
    const ranks = this.#idleRanks(this.#rank(start), this.#rank(end, true), deliveredMaxMs)
    const number = consumer?.number
    return this.#read(number === undefined ? ranks : ranks.filter(rank => this.#ownerAt(rank) === number))
  }

  mayHavePending(start: StreamId, end: StreamId): boolean {
    return this.countPending(start, end) > 0
  }

  countPending(start: StreamId, end: StreamId): number {
    return Math.max(this.#rank(end, true) - this.#rank(start), 0)
  }

  oldestPending(deliveredMaxMs: number): Pending[] {
    const held = this.#idleRanks(0, this.pendingCount, HELD).filter(rank => this.#timeAt(rank) === HELD)
    return this.oldestUnheld(deliveredMaxMs).concat(this.#read(held))
  }

  oldestUnheld(deliveredMaxMs: number): Pending[] {
    const isOwned = (rank: number): number => Number(this.#ownerAt(rank) !== RELEASED)
    const ranks = this.#idleRanks(0, this.pendingCount, Math.min(deliveredMaxMs, HELD - 1))
    return this.#read(ranks.sort((a, b) => isOwned(a) - isOwned(b) || this.#timeAt(a) - this.#timeAt(b)))
  }

  *claimable(deliveredMaxMs: number): Generator<Claimable<WireSlice>> {
    for (const row of this.oldestUnheld(deliveredMaxMs)) {
      const entry = this.entry(row.id)
      if (entry !== undefined) yield { row, entry }
    }
  }

  claimableSinceMs(): number {
    let sinceMs = Number.MAX_SAFE_INTEGER
    for (let rank = this.pendingCount - 1; rank >= 0; rank--) {
      if (findEntry(this.record, this.#idAt(rank)) !== ABSENT) sinceMs = Math.min(sinceMs, this.#timeAt(rank))
    }
    return sinceMs
  }

  searchIdle({ start, deliveredMaxMs, foundMax, rowsMax, goesOn, accepts }: PelSearch): PelMatches {
    assert(!goesOn, 'a packed PEL is too short for the search that skips pages')
    const count = this.pendingCount
    const idle: number[] = []
    const deletedIds: StreamId[] = []
    const first = this.#rank(start)
    let rank = first
    for (
      const end = Math.min(count, rank + rowsMax);
      rank < end && idle.length + deletedIds.length < foundMax;
      rank++
    ) {
      const id = this.#idAt(rank)
      const isIdle = this.#timeAt(rank) === HELD || this.#isIdle(rank, deliveredMaxMs)
      if (findEntry(this.record, id) === ABSENT) deletedIds.push(id)
      else if (isIdle && accepts?.(this.#read([rank])[0]) !== false) idle.push(rank)
    }
    const claims = this.#read(idle).map(row => ({ row, place: undefined }))
    return { claims, deletedIds, next: rank < count ? this.#idAt(rank) : undefined, rowsLeft: rowsMax - (rank - first) }
  }

  pendingAmong(ids: readonly StreamId[]): StreamIdList {
    const found = new StreamIdList()
    for (const id of ids) if (this.#find(id) !== ABSENT) found.push(id)
    return found
  }

  ack(id: StreamId): boolean {
    const rank = this.#find(id)
    if (rank !== ABSENT) this.#remove(rank, rank + 1)
    return rank !== ABSENT
  }

  ackAll(ids: StreamIdList): number {
    const before = this.pendingCount
    for (let i = 0; i < ids.count;) {
      const rank = this.#find(ids.at(i++))
      if (rank === ABSENT) continue
      // What was delivered together is usually acknowledged together.
      let end = rank + 1
      for (const count = this.pendingCount; i < ids.count && end < count; i++, end++) {
        if (!ids.equalsAt(i, this.record.bytes, this.#placeOf(end))) break
      }
      this.#remove(rank, end)
    }
    return before - this.pendingCount
  }

  dropPending(start: StreamId, end: StreamId): number {
    const count = this.countPending(start, end)
    if (count > 0) this.#remove(this.#rank(start), this.#rank(end, true))
    return count
  }

  setPending(id: StreamId, owner: GroupConsumer, deliveredMs: number, deliveries: Count): void {
    this.put(id, owner.number, deliveredMs, deliveries)
  }

  setAllPending(changes: readonly Redelivery[], owner: GroupConsumer, deliveredMs: number): void {
    for (const { id, deliveries } of changes) this.setPending(id, owner, deliveredMs, deliveries)
  }

  setLocated({ row }: Located, owner: GroupConsumer, deliveredMs: number, deliveries: Count): void {
    this.setPending(row.id, owner, deliveredMs, deliveries)
  }

  settlePending(): void {}

  release(id: StreamId, deliveries: Count): void {
    const place = this.nextRelease
    this.put(id, RELEASED, place, deliveries)
    this.record.view.setFloat64(this.at + GROUP.NEXT_RELEASE, place + 1)
  }

  hold(id: StreamId, deliveries: Count): void {
    this.put(id, RELEASED, HELD, deliveries)
  }

  /** Creates or overwrites a pending entry. @param owner a consumer's number, or RELEASED with its place as the time */
  put(id: StreamId, owner: number, timeOrPlace: number, deliveries: Count): void {
    this.record.willChange()
    const rank = this.#rank(id)
    const isNew = rank === this.pendingCount || compareWith(this.record.view, this.#placeOf(rank), id) !== 0
    const wasReleased = !isNew && this.#ownerAt(rank) === RELEASED
    const at = isNew ? this.splice(this.#placeOf(rank), 0, PEL_RECORD_BYTES, GROUP.PENDING, 1) : this.#placeOf(rank)
    this.#write(at, id, owner, timeOrPlace, deliveries)
    this.#countReleased(Number(owner === RELEASED) - Number(wasReleased))
    if (owner !== RELEASED) this.observer?.onDelivered(timeOrPlace)
    if (wasReleased && timeOrPlace !== HELD) this.observer?.onUnheld(id)
  }

  /** Makes the stream's entries [from, to) pending, each delivered once. */
  protected addDelivered(from: number, to: number, owner: number, nowMs: number): void {
    const { record } = this
    const count = this.pendingCount
    if (count > 0 && this.#rank(idAtRank(record, from)) < count) {
      for (let rank = from; rank < to; rank++) this.put(idAtRank(record, rank), owner, nowMs, 1)
      return
    }
    let at = this.splice(this.#placeOf(count), 0, (to - from) * PEL_RECORD_BYTES, GROUP.PENDING, to - from)
    for (let rank = from; rank < to; rank++, at += PEL_RECORD_BYTES)
      this.#write(at, idAtRank(record, rank), owner, nowMs, 1)
    this.observer?.onDelivered(nowMs)
  }

  /** Returns how many the consumer owned. */
  protected removeOwned(owner: number): number {
    const before = this.pendingCount
    for (let rank = before - 1; rank >= 0; rank--) if (this.#ownerAt(rank) === owner) this.#remove(rank, rank + 1)
    return before - this.pendingCount
  }

  #placeOf(rank: number): number {
    return this.pendingAt + rank * PEL_RECORD_BYTES
  }

  #rank(id: StreamId, orEqual = false): number {
    return rankAmong(this.record.view, this.pendingAt, PEL_RECORD_BYTES, this.pendingCount, id, orEqual)
  }

  #find(id: StreamId): number {
    const { view } = this.record
    const { pendingAt, pendingCount } = this
    const rank = rankAmong(view, pendingAt, PEL_RECORD_BYTES, pendingCount, id)
    return rank < pendingCount && compareWith(view, pendingAt + rank * PEL_RECORD_BYTES, id) === 0 ? rank : ABSENT
  }

  #idAt(rank: number): StreamId {
    return readId(this.record.view, this.#placeOf(rank))
  }

  #ownerAt(rank: number): number {
    return this.record.view.getUint32(this.#placeOf(rank) + PENDING.CONSUMER)
  }

  #timeAt(rank: number): number {
    return Number(readCount(this.record.view, this.#placeOf(rank) + PENDING.DELIVERED_MS))
  }

  #isIdle(rank: number, deliveredMaxMs: number): boolean {
    const time = this.#timeAt(rank)
    return time <= deliveredMaxMs || (this.#ownerAt(rank) === RELEASED && time !== HELD)
  }

  #idleRanks(from: number, to: number, deliveredMaxMs: number): number[] {
    const ranks: number[] = []
    for (let rank = from; rank < to; rank++) if (this.#isIdle(rank, deliveredMaxMs)) ranks.push(rank)
    return ranks
  }

  #read(ranks: readonly number[]): Pending[] {
    if (ranks.length === 0) return []
    const owners = new Map(this.consumers().map(consumer => [consumer.number, consumer]))
    return ranks.map(rank => {
      const owner = owners.get(this.#ownerAt(rank))
      const deliveries = readCount(this.record.view, this.#placeOf(rank) + PENDING.DELIVERIES)
      return new Pending(this.#idAt(rank), owner, owner === undefined ? 0 : this.#timeAt(rank), deliveries)
    })
  }

  #write(at: number, id: StreamId, owner: number, timeOrPlace: number, deliveries: Count): void {
    const { view } = this.record
    writeId(view, at, id)
    writeCount(view, at + PENDING.DELIVERED_MS, timeOrPlace)
    writeCount(view, at + PENDING.DELIVERIES, deliveries)
    view.setUint32(at + PENDING.CONSUMER, owner)
  }

  #remove(from: number, to: number): void {
    const { observer } = this
    const observed =
      observer === undefined ? undefined : Array.from({ length: to - from }, (_, i) => this.#idAt(from + i))
    let released = 0
    if (this.releasedCount > 0)
      for (let rank = from; rank < to; rank++) if (this.#ownerAt(rank) === RELEASED) released++
    this.splice(this.#placeOf(from), (to - from) * PEL_RECORD_BYTES, 0, GROUP.PENDING, from - to)
    this.#countReleased(-released)
    if (observed !== undefined) for (const id of observed) observer!.onRemoved(id)
  }

  #countReleased(delta: number): void {
    if (delta !== 0) addToField(this.record, this.at - this.record.at + GROUP.RELEASED, delta)
  }
}
