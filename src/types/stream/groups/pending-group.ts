// The consumers and pending entries of a consumer group in pages. See StreamGroup.

import type { Mutable } from 'millrace-shared/mutable'
import { compareIds, getId, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import type { LongRead } from '../../long-read.js'
import type { Consumer } from './consumer.js'
import type { Count } from '../count.js'
import type { PageMiss } from '../../../storage/cache/page-misses.js'
import type { Requests } from '../../../storage/cache/requests.js'
import type { EntryRun, WireSlice } from '../entries/entry-run.js'
import type { EntryLookup, PelMatches, PelSearch } from '../pel/pel-search.js'
import type { Span, VisitPending } from '../pel/pel-read.js'
import { HELD } from '../pel/pel-record.js'
import type { Claimable, Located, Pending, Redelivery } from '../pel/pending.js'
import { describeDelivery, entriesReadAfter, positionAfter } from './read-progress.js'
import type { Delivery } from './read-progress.js'
import { GroupMetadata } from './group-metadata.js'
import { PrefetchBuffer } from './prefetch-buffer.js'

/** The pages of one batch are in memory together. */
const DELIVERY_BATCH = 10_000
const DELIVERY_BATCH_BYTES = 4 << 20
const SHORT_STREAM_BYTES = 64 * 1024
const NO_SPAN: Span = { from: 0, to: 0 }
const NOTHING_FOUND: PelMatches = { claims: [], deletedIds: [], next: undefined, rowsLeft: 0 }

export abstract class PendingGroup extends GroupMetadata {
  consumerCreatedMs = 0
  protected prefetchBuffer: PrefetchBuffer | undefined = undefined

  consumer(name: string): Consumer | undefined {
    return this.held.consumers().get(name)
  }

  consumers(): readonly Consumer[] {
    return this.held.consumers().all()
  }

  owners(): Consumer[] {
    return this.held.consumers().owners()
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

  /** See PartTable.visit(). */
  visitConsumer(number: number, visit: (consumer: Consumer) => void): boolean {
    return this.held.consumers().visit(number, visit)
  }

  ensureConsumer(name: string, nowMs: number): { consumer: Consumer; created: boolean } {
    const known = this.held.consumers().get(name)
    if (known !== undefined) return { consumer: known, created: false }
    this.markDirty()
    this.consumerCreatedMs = nowMs
    this.ownExtension?.onConsumerCreated(nowMs)
    return { consumer: this.held.consumers().create(this.held.nextConsumer++, name, nowMs), created: true }
  }

  deleteConsumer(name: string): number | undefined {
    const consumer = this.held.consumers().get(name)
    if (consumer === undefined) return undefined
    const pending = consumer.pendingCount
    // A corrupt page must fail the deletion before its first change.
    if (pending > 0 && !this.stream.object.isResident)
      this.rows.misses.blocking(() => this.held.pel().loadOwned(consumer))
    this.markDirty()
    if (pending > 0) this.held.pel().removeOwned(consumer)
    consumer.dropEmptiedTree()
    this.held.consumers().delete(consumer)
    return pending
  }

  prefetched(count: number): EntryRun | undefined {
    return this.prefetchBuffer?.take(this.lastDeliveredId, count)
  }

  hasPrefetched(count: number): boolean {
    return this.prefetchBuffer?.hasLeft(count) === true
  }

  prefetch(count: number): PageMiss | undefined {
    const { stream, lastDeliveredId } = this
    const start = nextId(lastDeliveredId)
    const hasBacklog = start !== undefined && !stream.isAboveLast(start) && !stream.isCachedFrom(start)
    if (!hasBacklog || !PrefetchBuffer.suits(stream, count)) return void this.prefetchBuffer?.clear(count)
    return (this.prefetchBuffer ??= new PrefetchBuffer(stream)).fill(lastDeliveredId, start, count)
  }

  deliverRuns(runs: readonly EntryRun[], consumer: Consumer, nowMs: number, noAck: boolean): void {
    const { firstId } = runs[0]
    let entries = 0
    for (let i = 0; i < runs.length; i++) entries += runs[i].entries
    const lastId = entries === 1 ? firstId : runs[runs.length - 1].lastId
    const delivery = describeDelivery(this.stream, firstId, lastId, entries)
    const pel = noAck ? undefined : this.held.pel()
    this.#advance(delivery)
    pel?.deliver(runs, consumer, nowMs, firstId)
  }

  /** Holds few entries at a time, and reads no large one. */
  deliverUnread(consumer: Consumer, max: number, nowMs: number, noAck: boolean): number {
    if (noAck) return this.#skip(max)
    const { stream } = this
    let done = 0
    while (done < max) {
      // A search from the last delivered ID would read the page of that entry.
      const start = this.firstUndeliveredId()
      if (start === undefined) break
      const next = stream.entries.coldIdsOrCount(start, Math.min(max - done, DELIVERY_BATCH))
      if (typeof next === 'number') {
        const deliverSome = (): void => {
          const runs = stream
            .range(start, ID_MAX, stream.countFitting(start, next, DELIVERY_BATCH_BYTES), 'queue')
            .read()
          this.deliverRuns(runs, consumer, nowMs, false)
          for (const { entries } of runs) done += entries
        }
        if (stream.rows.windows === undefined) deliverSome()
        else stream.rows.windows.briefly(deliverSome)
        continue
      }
      const pel = this.held.pel()
      this.#advance(describeDelivery(stream, next[0], next.at(-1)!, next.length))
      for (const id of next) pel.set(id, consumer, nowMs, 1)
      pel.tighten()
      done += next.length
    }
    return done
  }

  #skip(max: number): number {
    const { stream } = this
    const unread = stream.countAfter(this.lastDeliveredId)
    const [from, count] = [stream.length - unread, Math.min(max, unread)]
    if (count > 0)
      this.#advance(describeDelivery(stream, stream.idAtRank(from), stream.idAtRank(from + count - 1), count))
    return count
  }

  /** Reads what the group's position will need after a delivery up to `lastId`. */
  preloadPosition(lastId: StreamId): void {
    positionAfter(this.stream, this.position, this.lastDeliveredId, { lastId, entries: 0 }, this.isPositionVerified)
  }

  #advance(this: Mutable<PendingGroup>, delivery: Delivery): void {
    const { stream } = this
    const readCount = entriesReadAfter(stream, this.entriesRead, delivery)
    const position = positionAfter(stream, this.position, this.lastDeliveredId, delivery, this.isPositionVerified)
    this.markDirty()
    this.entriesRead = readCount
    this.position = position
    this.isPositionVerified = true
    this.lastDeliveredId = delivery.lastId
  }

  pending(id: StreamId): Pending | undefined {
    return this.locatePending(id)?.row
  }

  locatePending(id: StreamId): Located | undefined {
    return this.pendingCount === 0 ? undefined : this.held.pel().find(id)
  }

  searchIdle(query: PelSearch): PelMatches {
    if (this.pendingCount === 0) return NOTHING_FOUND
    const [finder, extension, pel] = [this.stream.entries.finder(), this.ownExtension, this.held.pel()]
    const intactFrom = query.deliveredMaxMs === Infinity ? undefined : this.intactFrom()
    if (extension?.hasPayloads !== true) return pel.search(query, finder, intactFrom)
    const has: EntryLookup['has'] = (bytes, at) =>
      extension.payloadOf(getId(bytes, at)) !== undefined || finder.has(bytes, at)
    return pel.search(query, { has, searches: 0 }, intactFrom)
  }

  /**
   * No trim or deletion has reached the pending entries from this ID on, so a sweep need not read their entries.
   * Undefined if that is not known, and for a stream so short that reading it costs little.
   */
  intactFrom(): StreamId | undefined {
    const { stream } = this
    if (stream.entryBytes <= SHORT_STREAM_BYTES) return undefined
    if (compareIds(this.lastPendingId() ?? ID_MIN, stream.lastId) > 0) return undefined
    const firstId = stream.entriesAdded === stream.length ? ID_MIN : stream.firstId
    return compareIds(firstId, stream.maxDeletedId) > 0 ? firstId : nextId(stream.maxDeletedId)
  }

  pendingRange(start: StreamId, end: StreamId, consumer?: Consumer): Iterable<Pending> {
    return this.pendingIdleRange(start, end, Infinity, consumer)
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
    if (this.ownExtension !== undefined && this.releasedCount > 0) yield* this.held.pel().held()
  }

  oldestUnheld(deliveredMaxMs: number): Iterable<Pending> {
    const maxMs = this.ownExtension === undefined ? deliveredMaxMs : Math.min(deliveredMaxMs, HELD - 1)
    return this.pendingCount === 0 ? [] : this.held.pel().oldest(maxMs)
  }

  /** As oldestPending(), of those whose entry is in the stream. What is not there is passed over once, not always. */
  claimable(deliveredMaxMs: number): Iterable<Claimable<WireSlice>> {
    if (this.pendingCount === 0) return []
    const hasPayloads = this.ownExtension?.hasPayloads === true
    return this.held.pel().claimable(
      deliveredMaxMs,
      id => this.ownExtension?.payloadOf(id) ?? this.stream.get(id),
      (first, next) => !hasPayloads && this.#isGone(first, next),
    )
  }

  /** See IsGone. An ID above the last one may still come. */
  #isGone(first: StreamId, next: StreamId): boolean {
    const { stream } = this
    if (compareIds(next, stream.lastId) > 0) return false
    if (stream.length === 0 || compareIds(next, stream.firstId) <= 0) return true
    return compareIds(first, stream.maxDeletedId) <= 0 && stream.rank(first) === stream.rank(next)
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

  ack(id: StreamId): boolean {
    return this.pendingCount > 0 && this.held.pel().remove(id)
  }

  requestPending(ids: readonly StreamId[], requests: Requests): void {
    if (this.pendingCount > 0) this.held.pel().request(ids, requests)
  }

  /** See Pel.areRecent(). */
  areRecent(ids: StreamIdList): boolean {
    return this.held.pelIfOpen?.areRecent(ids) === true
  }

  ackAll(ids: StreamIdList): number {
    return this.pendingCount === 0 ? 0 : this.held.pel().removeAll(ids)
  }

  setPending(id: StreamId, owner: Consumer, deliveredMs: number, deliveries: Count): void {
    if (this.held.pel().set(id, owner, deliveredMs, deliveries)) this.referencesMayCome()
  }

  setAllPending(changes: readonly Redelivery[], owner: Consumer, deliveredMs: number): void {
    if (this.held.pel().setAll(changes, owner, deliveredMs)) this.referencesMayCome()
  }

  setLocated(found: Located, owner: Consumer, deliveredMs: number, deliveries: Count): void {
    this.held.pel().setFound(found, owner, deliveredMs, deliveries)
  }

  settlePending(): void {
    this.held.pelIfOpen?.tighten()
  }

  release(id: StreamId, deliveries: Count): void {
    if (this.held.pel().disown(id, deliveries)) this.referencesMayCome()
  }

  /** As release(), for an entry whose next delivery the extension decides. */
  hold(id: StreamId, deliveries: Count): void {
    if (this.held.pel().set(id, undefined, HELD, deliveries)) this.referencesMayCome()
  }

  pendingAmong(ids: readonly StreamId[]): StreamIdList {
    return this.pendingCount > 0 ? this.held.pel().among(ids) : new StreamIdList()
  }

  dropPending(start: StreamId, end: StreamId): number {
    return this.pendingCount === 0 ? 0 : this.held.pel().removeRange(start, end)
  }
}
