// The consumers and pending entries of a consumer group in pages. See StreamGroup.

import { compareIds, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import type { LongRead } from '../../long-read.js'
import type { Consumer } from './consumer.js'
import type { Count } from '../count.js'
import type { WireSlice } from '../entries/entry-run.js'
import { referencesMayCome } from './group-search.js'
import type { PelState } from '../pel/pel.js'
import type { PelMatches, PelSearch } from '../pel/pel-search.js'
import type { IdleQuery, IdleRows } from '../pel/pel-idle-rows.js'
import type { Span, VisitPending } from '../pel/pel-read.js'
import { HELD } from '../pel/pel-record.js'
import type { Claimable, Located, Pending } from '../pel/pending.js'
import { deliveryOf, entriesReadAfter, positionAfter } from './read-progress.js'
import { GroupMetadata } from './group-metadata.js'

const NO_SPAN: Span = { from: 0, to: 0 }
const NOTHING_FOUND: PelMatches = { claims: [], deletedIds: [], next: undefined }

export abstract class PendingGroup extends GroupMetadata {
  consumerCreatedMs = 0

  consumer(name: string): Consumer | undefined {
    return this.held.consumers().get(name)
  }

  consumers(): readonly Consumer[] {
    return this.held.consumers().all()
  }

  inspectConsumers(visit: (consumer: Consumer) => void): void {
    this.held.consumers().inspect(visit)
  }

  /** For a scan that spans commands: see peekConsumer(). */
  consumerNumbers(): Float64Array {
    return this.held.consumers().numbers()
  }

  /** Loads nothing, so the consumer may have been deleted since the last checkpoint. */
  peekConsumer(number: number): Pick<Consumer, 'name' | 'seenMs'> | undefined {
    return this.held.consumers().peek(number)
  }

  ensureConsumer(name: string, nowMs: number): { consumer: Consumer; created: boolean } {
    const known = this.held.consumers().get(name)
    if (known !== undefined) return { consumer: known, created: false }
    this.markDirty()
    this.consumerCreatedMs = nowMs
    this.policyDelivery?.onConsumerCreated(nowMs)
    return { consumer: this.held.consumers().create(this.held.takeNumber(), name, nowMs), created: true }
  }

  deleteConsumer(name: string): number | undefined {
    const consumer = this.held.consumers().get(name)
    if (consumer === undefined) return undefined
    const pending = consumer.pendingCount
    this.markDirty()
    if (pending > 0) this.held.pel().removeOwned(consumer)
    consumer.dropEmptiedTree()
    this.held.consumers().delete(consumer)
    return pending
  }

  deliver(consumer: Consumer, max: number, nowMs: number, noAck: boolean): WireSlice[] {
    const { stream } = this
    if (compareIds(stream.lastId, this.deliveredId) <= 0) return []
    const start = nextId(this.deliveredId)
    const runs = start === undefined ? [] : stream.nextRuns(start, max)
    if (runs.length === 0) return runs
    const { firstId } = runs[0]
    const { lastId } = runs[runs.length - 1]
    let entries = 0
    for (const run of runs) entries += run.entries
    const delivery = deliveryOf(stream, firstId, lastId, entries)
    const pel = noAck ? undefined : this.held.pel()
    this.markDirty()
    this.readCount = entriesReadAfter(stream, this.readCount, delivery)
    this.readPosition = positionAfter(stream, this.readPosition, this.deliveredId, delivery)
    this.deliveredId = lastId
    pel?.deliver(runs, consumer, nowMs)
    return runs
  }

  pending(id: StreamId): Pending | undefined {
    return this.pendingCount === 0 ? undefined : this.held.pel().get(id)
  }

  locatePending(id: StreamId): Located | undefined {
    return this.pendingCount === 0 ? undefined : this.held.pel().find(id)
  }

  searchIdle(query: PelSearch): PelMatches {
    if (this.pendingCount === 0) return NOTHING_FOUND
    const entries = this.stream.finder()
    return this.held.pel().search(query, this.policyDelivery?.withPayloads(entries) ?? entries)
  }

  pendingRange(start: StreamId, end: StreamId, consumer?: Consumer): Iterable<Pending> {
    if (this.pendingCount === 0) return []
    const pel = this.held.pel()
    return consumer === undefined ? pel.range(start, end) : pel.ownedIdleRange(consumer, start, end, Infinity)
  }

  /**
   * As pendingRange() but skips what was delivered after `deliveredMaxMs`, whole pages of it unread. A released entry
   * counts as delivered before.
   */
  pendingIdleRange(start: StreamId, end: StreamId, deliveredMaxMs: number, consumer?: Consumer): Iterable<Pending> {
    if (this.pendingCount === 0) return []
    const pel = this.held.pel()
    if (consumer === undefined) return pel.idleRange(start, end, deliveredMaxMs)
    return pel.ownedIdleRange(consumer, start, end, deliveredMaxMs)
  }

  /** As pendingIdleRange(), of all, in the order in which they are to be claimed. They must not change meanwhile. */
  *oldestPending(deliveredMaxMs: number): Iterable<Pending> {
    yield* this.oldestUnheld(deliveredMaxMs)
    if (this.policyDelivery !== undefined && this.releasedCount > 0) yield* this.held.pel().held()
  }

  oldestUnheld(deliveredMaxMs: number): Iterable<Pending> {
    const maxMs = this.policyDelivery === undefined ? deliveredMaxMs : Math.min(deliveredMaxMs, HELD - 1)
    return this.pendingCount === 0 ? [] : this.held.pel().oldest(maxMs)
  }

  /** As oldestPending(), of those whose entry is in the stream. What is not there is passed over once, not always. */
  claimable(deliveredMaxMs: number): Iterable<Claimable<WireSlice>> {
    if (this.pendingCount === 0) return []
    return this.held.pel().claimable(deliveredMaxMs, id => this.entry(id))
  }

  claimableSinceMs(): number {
    return this.pendingCount === 0 ? Number.MAX_SAFE_INTEGER : this.held.pel().claimableSinceMs()
  }

  /** IDs of deleted entries may be given to new ones from now on. */
  idsMayComeAgain(): void {
    this.contents.pelIfOpen?.unhide()
  }

  firstPendingId(): StreamId | undefined {
    return this.pendingCount === 0 ? undefined : this.held.pel().firstId()
  }

  lastPendingId(): StreamId | undefined {
    return this.pendingCount === 0 ? undefined : this.held.pel().lastId()
  }

  /** Where the first `max` of [start, end] lie among those pending, of `consumer` or of all. */
  pendingSpan(start: StreamId, end: StreamId, max: number, consumer?: Consumer): Span {
    return this.pendingCount === 0 ? NO_SPAN : this.held.pel().span(start, end, max, consumer)
  }

  countPending(start: StreamId, end: StreamId): number {
    const { from, to } = this.pendingSpan(start, end, this.pendingCount)
    return to - from
  }

  /** The first `max` from rank `from` on, of `consumer` or of all, as they are now; there must be some. */
  pendingRead(max: number, consumer?: Consumer, from = 0): LongRead<VisitPending> {
    return this.held.pel().longRead(max, consumer, from)
  }

  /** As pendingIdleRange(), of very many: they take 36 bytes each. There must be pending entries. */
  gatherIdle(query: IdleQuery): IdleRows {
    return this.held.pel().gatherIdle(query)
  }

  ack(id: StreamId): boolean {
    return this.pendingCount > 0 && this.held.pel().remove(id)
  }

  ackAll(ids: StreamIdList): number {
    return this.pendingCount === 0 ? 0 : this.held.pel().removeAll(ids)
  }

  setPending(id: StreamId, owner: Consumer, deliveredMs: number, deliveries: Count): void {
    if (this.held.pel().set(id, owner, deliveredMs, deliveries)) referencesMayCome(this.stream)
  }

  setLocated(found: Located, owner: Consumer, deliveredMs: number, deliveries: Count): void {
    this.held.pel().setFound(found, owner, deliveredMs, deliveries)
  }

  settlePending(): void {
    this.held.pelIfOpen?.tighten()
  }

  release(id: StreamId, deliveries: Count): void {
    if (this.held.pel().disown(id, deliveries)) referencesMayCome(this.stream)
  }

  /** As release(), for an entry whose next delivery the policy decides. */
  hold(id: StreamId, deliveries: Count): void {
    if (this.held.pel().hold(id, deliveries)) referencesMayCome(this.stream)
  }

  pelState(): PelState | undefined {
    return this.held.pelIfOpen?.state()
  }

  isAt(state: PelState | undefined): boolean {
    return state !== undefined && this.held.pelIfOpen?.isAt(state) === true
  }

  pendingAmong(ids: readonly StreamId[]): StreamIdList {
    return this.pendingCount > 0 ? this.held.pel().among(ids) : new StreamIdList()
  }

  dropPending(start: StreamId, end: StreamId): number {
    return this.pendingCount === 0 ? 0 : this.held.pel().removeRange(start, end)
  }
}
