// A consumer group of a stream in pages: the Row with how far it has read, and what it holds. See StreamGroup.
// A group is an object of the store of its own, so that it can be dropped as a whole with all its trees.

import { assert } from '../../../base/assert.js'
import { compareIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { getU48, isUnloaded, markUnloaded, Row, StoreObject, Table } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import type { LongRead } from '../../long-read.js'
import type { Consumer } from './consumer.js'
import type { Count } from '../count.js'
import { GroupDelivery } from '../delivery/group-delivery.js'
import type { WireSlice } from '../entries/entry-run.js'
import { GroupContents } from './group-contents.js'
import { decodeGroupRow, encodeGroupRow, GROUP } from './group-row.js'
import { referencesMayCome } from './group-search.js'
import type { GroupCounters } from './read-progress.js'
import type { GroupStream } from './group-stream.js'
import { objectPartKey, PART, PART_PREFIX_BYTES, partPrefix } from '../part-key.js'
import type { PelState } from '../pel/pel.js'
import type { Look, LookQuery } from '../pel/pel-look.js'
import type { IdleQuery, IdleRows } from '../pel/pel-idle-rows.js'
import type { Span, VisitPending } from '../pel/pel-read.js'
import { HELD } from '../pel/pel-record.js'
import type { Claimable, Located, Pending } from '../pel/pending.js'
import { PolicyRecord } from '../policy/policy-record.js'
import type { StreamGroup } from '../stream-value.js'
import { atMost, deliveryOf, entriesReadAfter, lagOf, positionAfter } from './read-progress.js'

const ROW_BYTES = 96
/** What a group takes in memory beside what it holds, as measured. */
const GROUP_BYTES = 750
const NO_SPAN: Span = { from: 0, to: 0 }
const NOTHING_FOUND: Look = { claims: [], deletedIds: [], next: undefined }

export class ConsumerGroup extends Row implements StreamGroup {
  policy: PolicyRecord | undefined = undefined
  consumerCreatedMs = 0
  #lastDeliveredId: StreamId
  #entriesRead: Count | undefined
  #position: Count | undefined
  /** See #held. */
  #contents: GroupContents
  #delivery: GroupDelivery | undefined
  #droppedSeen = 0
  #dropped = false

  constructor(
    readonly stream: GroupStream,
    contents: GroupContents,
    /** latin1. */
    readonly name: string,
    lastDeliveredId: StreamId,
    entriesRead: Count | undefined,
  ) {
    super()
    this.#contents = contents
    contents.onChange = () => this.touch()
    this.#lastDeliveredId = lastDeliveredId
    this.#entriesRead = entriesRead
    this.#position = atMost(entriesRead, stream.entriesAdded)
    stream.rows.cache.heldBytes += GROUP_BYTES + name.length
  }

  /** A new one that holds nothing. */
  static create(
    stream: GroupStream,
    name: string,
    lastDeliveredId: StreamId,
    entriesRead: Count | undefined,
  ): ConsumerGroup {
    const { rows } = stream
    const contents = new GroupContents(rows, new StoreObject(rows.newId(), stream.object))
    const group = new ConsumerGroup(stream, contents, name, lastDeliveredId, entriesRead)
    group.#droppedSeen = stream.dropped.epoch
    referencesMayCome(stream)
    rows.touch(group)
    return group
  }

  /** @throws CorruptionError */
  static decode(stream: GroupStream, key: Buffer, value: Buffer): ConsumerGroup {
    const row = decodeGroupRow(value, `group row ${key.toString('hex')}`)
    const object = new StoreObject(getU48(key, PART_PREFIX_BYTES), stream.object)
    const contents = new GroupContents(stream.rows, object, row)
    const group = new ConsumerGroup(stream, contents, row.name, row.lastDeliveredId, row.entriesRead)
    // A row of version 1 has no position of its own, so the stream bounds it: see the constructor.
    if (value[GROUP.VERSION] > 1) group.#position = row.position
    if (row.policy !== undefined) group.createPolicy(row.policy)
    return group
  }

  /** What the keys of all groups of a stream begin with. */
  static keyPrefix(stream: StoreObject): Buffer {
    return partPrefix(stream, PART.group)
  }

  get table(): Table {
    return Table.Parts
  }

  get owner(): StoreObject {
    return this.stream.object
  }

  get object(): StoreObject {
    return this.#contents.object
  }

  get number(): number {
    return this.object.id
  }

  get rows(): Rows {
    return this.stream.rows
  }

  rowKey(): Buffer {
    return objectPartKey(this.stream.object, PART.group, this.object.id)
  }

  encodeRow(): Buffer {
    const { consumers, nextConsumer, pending, released, nextRelease, pelRoot } = this.#contents.stored()
    return encodeGroupRow({
      consumers,
      nextConsumer,
      pending,
      released,
      nextRelease,
      pelRoot,
      lastDeliveredId: this.#lastDeliveredId,
      entriesRead: this.#entriesRead,
      position: this.#position,
      name: this.name,
      policy: this.policy?.encode(),
    })
  }

  rowBytes(): number {
    return ROW_BYTES + this.name.length
  }

  touch(): void {
    this.stream.rows.touch(this)
    this.stream.policy?.noteWrite(this.policy && this.name)
  }

  /** The stream must have a policy record too. */
  createPolicy(stored?: Buffer): PolicyRecord {
    const target = { streamId: this.stream.object.id, groupId: this.object.id, groupName: this.name }
    this.policy = new PolicyRecord(this, target, stored)
    this.#contents.observePel((this.#delivery = new GroupDelivery(this.policy)))
    return this.policy
  }

  removePolicy(): void {
    this.policy?.drop()
    this.policy = this.#delivery = undefined
    this.#contents.observePel(undefined)
  }

  /** Root of the PEL as it was stored; undefined when there is none, or the PEL is open. For repair. */
  get storedPelRoot(): Buffer | undefined {
    return this.#contents.storedPelRoot
  }

  /** What it holds, caught up with what was dropped from all groups. */
  get #held(): GroupContents {
    assert(!isUnloaded(this), 'an unloaded group is not read')
    if (this.#droppedSeen !== this.stream.dropped.epoch) this.catchUp()
    return this.#contents
  }

  catchUp(): void {
    const { dropped } = this.stream
    if (this.#droppedSeen === dropped.epoch || this.#dropped || this.rows.readOnly === true) return
    if (this.#contents.pendingCount > 0) {
      const { ranges, ids } = dropped.since(this.#droppedSeen)
      const pel = ranges.length + ids.length > 0 ? this.#contents.pel() : undefined
      for (const { first, last } of ranges) pel?.removeRange(first, last)
      pel?.removeAll(pel.among(ids))
    }
    this.#droppedSeen = dropped.epoch
  }

  get delivery(): GroupDelivery | undefined {
    if (this.#delivery !== undefined) this.catchUp()
    return this.#delivery
  }

  entry(id: StreamId): WireSlice | undefined {
    return this.#delivery?.payloadOf(id) ?? this.stream.get(id)
  }

  get lastDeliveredId(): StreamId {
    return this.#lastDeliveredId
  }

  get entriesRead(): Count | undefined {
    return this.#entriesRead
  }

  get position(): Count | undefined {
    return this.#position
  }

  /** The stream says that no more than `entriesAdded` were ever added. */
  boundPosition(entriesAdded: Count): void {
    if (this.#position === undefined || this.#position <= entriesAdded) return
    this.touch()
    this.#position = entriesAdded
  }

  get dropped(): boolean {
    return this.#dropped
  }

  get pendingCount(): number {
    return this.#held.pendingCount
  }

  /** False when nothing about its pending entries can need a read. */
  get hasPendingPages(): boolean {
    return this.pendingCount > this.#contents.bufferedCount
  }

  get releasedCount(): number {
    return this.#held.releases.count
  }

  get consumerCount(): number {
    return this.#contents.consumerCount
  }

  estimatedLag(): Count | undefined {
    return lagOf(this.stream, this.#lastDeliveredId, this.#entriesRead)
  }

  lag(): number {
    return this.stream.countAfter(this.#lastDeliveredId)
  }

  setId(id: StreamId, entriesRead: Count | undefined): void {
    referencesMayCome(this.stream)
    this.touch()
    this.#lastDeliveredId = id
    this.#entriesRead = entriesRead
    this.#position = atMost(entriesRead, this.stream.entriesAdded)
  }

  raiseLastDeliveredId(id: StreamId): void {
    this.touch()
    this.#lastDeliveredId = id
  }

  consumer(name: string): Consumer | undefined {
    return this.#held.consumers().get(name)
  }

  consumers(): readonly Consumer[] {
    return this.#held.consumers().all()
  }

  inspectConsumers(visit: (consumer: Consumer) => void): void {
    this.#held.consumers().inspect(visit)
  }

  /** For a scan that spans commands: see peekConsumer(). */
  consumerNumbers(): Float64Array {
    return this.#held.consumers().numbers()
  }

  /** Loads nothing, so the consumer may have been deleted since the last checkpoint. */
  peekConsumer(number: number): Pick<Consumer, 'name' | 'seenMs'> | undefined {
    return this.#held.consumers().peek(number)
  }

  ensureConsumer(name: string, nowMs: number): { consumer: Consumer; created: boolean } {
    const known = this.#held.consumers().get(name)
    if (known !== undefined) return { consumer: known, created: false }
    this.touch()
    this.consumerCreatedMs = nowMs
    this.#delivery?.onConsumerCreated(nowMs)
    return { consumer: this.#held.consumers().create(this.#held.takeNumber(), name, nowMs), created: true }
  }

  deleteConsumer(name: string): number | undefined {
    const consumer = this.#held.consumers().get(name)
    if (consumer === undefined) return undefined
    const pending = consumer.pendingCount
    this.touch()
    if (pending > 0) this.#held.pel().removeOwned(consumer)
    consumer.retireEmptiedTree()
    this.#held.consumers().delete(consumer)
    return pending
  }

  deliver(consumer: Consumer, max: number, nowMs: number, noAck: boolean): WireSlice[] {
    const { stream } = this
    if (compareIds(stream.lastId, this.#lastDeliveredId) <= 0) return []
    const start = nextId(this.#lastDeliveredId)
    const runs = start === undefined ? [] : stream.runsFrom(start, max)
    if (runs.length === 0) return runs
    const { firstId } = runs[0]
    const { lastId } = runs[runs.length - 1]
    let entries = 0
    for (const run of runs) entries += run.entries
    const delivery = deliveryOf(stream, firstId, lastId, entries)
    const buffers = !noAck && this.#held.mayBuffer(firstId, entries, consumer)
    const pel = noAck || buffers ? undefined : this.#held.pel()
    this.touch()
    this.#entriesRead = entriesReadAfter(stream, this.#entriesRead, delivery)
    this.#position = positionAfter(stream, this.#position, this.#lastDeliveredId, delivery)
    this.#lastDeliveredId = lastId
    if (buffers) this.#contents.bufferDelivery(runs, consumer, nowMs)
    else pel?.deliver(runs, consumer, nowMs)
    return runs
  }

  upcoming(max: number): Iterable<WireSlice> {
    const start = nextId(this.#lastDeliveredId)
    return start === undefined || max <= 0 ? [] : this.stream.range(start, ID_MAX, max)
  }

  hasNew(): boolean {
    if (compareIds(this.stream.lastId, this.#lastDeliveredId) <= 0) return false
    const start = nextId(this.#lastDeliveredId)
    return start !== undefined && this.stream.hasFrom(start)
  }

  firstUndeliveredId(): StreamId | undefined {
    if (!this.hasNew()) return undefined
    const start = nextId(this.#lastDeliveredId)
    return start === undefined ? undefined : this.stream.runsFrom(start, 1)[0]?.firstId
  }

  pending(id: StreamId): Pending | undefined {
    return this.pendingCount === 0 ? undefined : this.#held.pel().get(id)
  }

  locatePending(id: StreamId): Located | undefined {
    return this.pendingCount === 0 ? undefined : this.#held.pel().find(id)
  }

  lookForIdle(query: LookQuery): Look {
    if (this.pendingCount === 0) return NOTHING_FOUND
    const entries = this.stream.finder()
    return this.#held.pel().look(query, this.#delivery?.withPayloads(entries) ?? entries)
  }

  pendingRange(start: StreamId, end: StreamId, consumer?: Consumer): Iterable<Pending> {
    if (this.pendingCount === 0) return []
    const pel = this.#held.pel()
    return consumer === undefined ? pel.range(start, end) : pel.ownedIdleRange(consumer, start, end, Infinity)
  }

  /**
   * As pendingRange() but skips what was delivered after `deliveredMaxMs`, whole pages of it unread. A released entry
   * counts as delivered before.
   */
  pendingIdleRange(start: StreamId, end: StreamId, deliveredMaxMs: number, consumer?: Consumer): Iterable<Pending> {
    if (this.pendingCount === 0) return []
    const pel = this.#held.pel()
    if (consumer === undefined) return pel.idleRange(start, end, deliveredMaxMs)
    return pel.ownedIdleRange(consumer, start, end, deliveredMaxMs)
  }

  /** As pendingIdleRange(), of all, in the order in which they are to be claimed. They must not change meanwhile. */
  *oldestPending(deliveredMaxMs: number): Iterable<Pending> {
    yield* this.oldestUnheld(deliveredMaxMs)
    if (this.#delivery !== undefined && this.releasedCount > 0) yield* this.#held.pel().held()
  }

  oldestUnheld(deliveredMaxMs: number): Iterable<Pending> {
    const maxMs = this.#delivery === undefined ? deliveredMaxMs : Math.min(deliveredMaxMs, HELD - 1)
    return this.pendingCount === 0 ? [] : this.#held.pel().oldest(maxMs)
  }

  /** As oldestPending(), of those whose entry is in the stream. What is not there is passed over once, not always. */
  claimable(deliveredMaxMs: number): Iterable<Claimable<WireSlice>> {
    if (this.pendingCount === 0) return []
    return this.#held.pel().claimable(deliveredMaxMs, id => this.entry(id))
  }

  claimableSinceMs(): number {
    return this.pendingCount === 0 ? Number.MAX_SAFE_INTEGER : this.#held.pel().claimableSinceMs()
  }

  /** IDs of deleted entries may be given to new ones from now on. */
  idsMayComeAgain(): void {
    this.#contents.pelIfOpen?.unhide()
  }

  firstPendingId(): StreamId | undefined {
    return this.pendingCount === 0 ? undefined : this.#held.pel().firstId()
  }

  lastPendingId(): StreamId | undefined {
    return this.pendingCount === 0 ? undefined : this.#held.pel().lastId()
  }

  /** Where the first `max` of [start, end] lie among those pending, of `consumer` or of all. */
  pendingSpan(start: StreamId, end: StreamId, max: number, consumer?: Consumer): Span {
    return this.pendingCount === 0 ? NO_SPAN : this.#held.pel().span(start, end, max, consumer)
  }

  countPending(start: StreamId, end: StreamId): number {
    const { from, to } = this.pendingSpan(start, end, this.pendingCount)
    return to - from
  }

  /** The first `max` from rank `from` on, of `consumer` or of all, as they are now; there must be some. */
  pendingRead(max: number, consumer?: Consumer, from = 0): LongRead<VisitPending> {
    return this.#held.pel().longRead(max, consumer, from)
  }

  /** As pendingIdleRange(), of very many: they take 36 bytes each. There must be pending entries. */
  gatherIdle(query: IdleQuery): IdleRows {
    return this.#held.pel().gatherIdle(query)
  }

  ack(id: StreamId): boolean {
    return this.pendingCount > 0 && this.#held.pel().remove(id)
  }

  ackAll(ids: StreamIdList): number {
    return this.#held.acknowledge(ids)
  }

  setPending(id: StreamId, owner: Consumer, deliveredMs: number, deliveries: Count): void {
    if (this.#held.pel().set(id, owner, deliveredMs, deliveries)) referencesMayCome(this.stream)
  }

  setLocated(found: Located, owner: Consumer, deliveredMs: number, deliveries: Count): void {
    this.#held.pel().setFound(found, owner, deliveredMs, deliveries)
  }

  settlePending(): void {
    this.#held.pelIfOpen?.tighten()
  }

  release(id: StreamId, deliveries: Count): void {
    if (this.#held.pel().disown(id, deliveries)) referencesMayCome(this.stream)
  }

  /** As release(), for an entry whose next delivery the policy decides. */
  hold(id: StreamId, deliveries: Count): void {
    if (this.#held.pel().hold(id, deliveries)) referencesMayCome(this.stream)
  }

  pelState(): PelState | undefined {
    return this.#held.pelIfOpen?.state()
  }

  isAt(state: PelState | undefined): boolean {
    return state !== undefined && this.#held.pelIfOpen?.isAt(state) === true
  }

  pendingAmong(ids: readonly StreamId[]): StreamIdList {
    return this.pendingCount > 0 ? this.#held.pel().among(ids) : new StreamIdList()
  }

  dropPending(start: StreamId, end: StreamId): number {
    return this.pendingCount === 0 ? 0 : this.#held.pel().removeRange(start, end)
  }

  /** Drops the group with its consumers and its PEL; the stream forgets it and sees to its row. */
  drop(): void {
    this.#leave()
    this.#contents.drop()
  }

  /** The group, of which the figures stay, gives all it holds to a group of `stream`, under the same name. */
  handOver(stream: GroupStream): ConsumerGroup {
    this.#leave()
    const contents = this.#contents
    this.#contents = new GroupContents(this.rows, contents.object, { ...contents.stored(), pelRoot: undefined })
    contents.object.moveTo(stream.object)
    const heir = new ConsumerGroup(stream, contents, this.name, this.#lastDeliveredId, this.#entriesRead)
    heir.rows.touch(heir)
    return heir
  }

  #leave(): void {
    this.#contents.flushDeliveries()
    this.removePolicy()
    this.#dropped = true
    this.forget()
  }

  /** False while any of it is dirty. */
  unload(): boolean {
    if (this.dirtyEpoch !== 0 || !this.object.tryUnload()) return false
    markUnloaded(this)
    this.#contents.unload()
    this.forget()
    return true
  }

  /** It is not in memory any more. */
  forget(): void {
    this.policy?.release()
    this.rows.cache.heldBytes -= GROUP_BYTES + this.name.length
  }

  /** As KeyValue.dropPieces. */
  get dropPieces(): number {
    return 1 + this.consumerCount
  }

  /** As KeyValue.dropSome(): the records, then the consumers, then the group. */
  dropSome(max: number): boolean {
    if (this.#contents.dropSome(max)) return true
    this.drop()
    return false
  }

  /** As KeyValue.check(), of the group. */
  check(inspection: Inspection): void {
    inspection.owns(this.object.id)
    this.policy?.check(inspection, `delivery records of group '${this.name}'`)
    inspection.attempt(() => {
      // Lazy freeing drops the PEL first, and then the consumers that owned its entries.
      const pelDropped = inspection.beingDropped && this.#contents.pendingCount === 0
      if (this.#contents.hasPel && !pelDropped) return this.#contents.pel().check(inspection)
      for (const consumer of this.#contents.consumers().all()) {
        const { name, pendingCount } = consumer
        consumer.check(inspection)
        if (pendingCount > 0 && !pelDropped)
          inspection.found(`consumer '${name}' owns ${pendingCount} pending entries of none`)
      }
    }, ` (group '${this.name}')`)
  }

  get counters(): GroupCounters {
    return { position: this.#position, nextConsumer: this.#held.nextConsumer, nextRelease: this.#held.releases.next }
  }

  /** For a new group that is a copy of one in another form, or on another server. */
  restoreCounters(counters: GroupCounters): void {
    this.contentsToRestore().restoreCounters(counters)
    this.#position = counters.position
  }

  /** For filling such a copy with consumers and pending entries exactly as they were stored. */
  contentsToRestore(): GroupContents {
    referencesMayCome(this.stream)
    this.touch()
    return this.#contents
  }

  /** A deep copy of consumers and PEL into `target`, which is new. */
  copyTo(target: ConsumerGroup): void {
    target.rows.touch(target)
    target.#position = this.#position
    target.#contents.copyFrom(this.#held)
    if (this.policy !== undefined) target.createPolicy().copyFrom(this.policy)
  }

  memoryUsage(): number {
    return GROUP_BYTES + this.name.length + this.#contents.memoryUsage() + (this.policy?.memoryUsage() ?? 0)
  }
}
