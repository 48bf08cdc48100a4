// A consumer group of a packed stream.

import { putLatin1 } from '../../../base/copy-bytes.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Rows } from '../../../storage/rows.js'
import type { Count } from '../count.js'
import type { WireSlice } from '../entries/entry-run.js'
import type { GroupExtension, PackedExtension } from '../extension.js'
import { atMost, describeDelivery, entriesReadAfter, lagOf, positionAfter } from '../groups/read-progress.js'
import type { GroupCounters } from '../groups/read-progress.js'
import type { GroupConsumer } from '../pel/pending.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'
import type { GroupsParent } from './group-cursor.js'
import {
  addToField,
  CONSUMER,
  GROUP,
  groupsOffset,
  HEADER,
  KNOWN,
  readCount,
  readId,
  writeCount,
  writeId,
} from './layout.js'
import { idAtRank, rankOf } from './packed-entries.js'
import { PackedPel } from './packed-pel.js'
import type { EntryHolder } from './sealed-entries.js'

type GroupParent = Omit<StreamValue, 'extension'> &
  GroupsParent &
  EntryHolder & { readonly extension: PackedExtension<StreamGroup> | undefined; assertRoom(): void }

export class PackedGroup extends PackedPel implements StreamGroup {
  readonly stream: GroupParent

  constructor(stream: GroupParent, name: string, offset: number) {
    super(stream, name, offset)
    this.stream = stream
  }

  /** Adds an empty group whose name belongs at `offset`. The caller sets its ID. */
  static insert(stream: GroupParent, name: string, offset: number): PackedGroup {
    const { record } = stream
    const length = GROUP.NAME + name.length
    const at = record.splice(groupsOffset(record) + offset, 0, length)
    const { bytes, view } = record
    view.setUint16(at + GROUP.GROUP_BYTES, length)
    view.setUint16(at + GROUP.NAME_BYTES, name.length)
    for (let i: number = GROUP.CONSUMERS; i <= GROUP.KNOWN; i++) bytes[at + i] = 0
    view.setUint32(at + GROUP.NEXT_CONSUMER, 1)
    view.setFloat64(at + GROUP.NEXT_RELEASE, 1)
    putLatin1(name, bytes, at + GROUP.NAME)
    addToField(record, HEADER.GROUPS, 1)
    stream.generation++
    return new PackedGroup(stream, name, offset)
  }

  get rows(): Rows {
    return this.stream.rows
  }

  get extension(): GroupExtension | undefined {
    return this.stream.extension?.ofGroup(this)
  }

  protected override get observer(): GroupExtension | undefined {
    return this.stream.extension?.observer(this)
  }

  get dropped(): boolean {
    return false
  }

  get consumerCreatedMs(): number {
    return 0
  }

  get lastDeliveredId(): StreamId {
    return readId(this.record.view, this.at + GROUP.LAST_DELIVERED_ID)
  }

  get entriesRead(): Count | undefined {
    return this.#count(GROUP.ENTRIES_READ, KNOWN.ENTRIES_READ)
  }

  get position(): Count | undefined {
    return this.#count(GROUP.POSITION, KNOWN.POSITION)
  }

  memoryUsage(): number {
    return this.record.view.getUint16(this.at + GROUP.GROUP_BYTES)
  }

  catchUp(): void {}

  estimatedLag(): Count | undefined {
    if (this.#hasOwnLag) return this.lag()
    return lagOf(this.stream, this.lastDeliveredId, this.entriesRead)
  }

  lag(): number {
    return this.#hasOwnLag ? this.extension!.lag() : this.stream.length - this.#deliveredRank
  }

  hasNew(): boolean {
    return this.#deliveredRank < this.stream.length
  }

  firstUndeliveredId(): StreamId | undefined {
    return this.hasNew() ? idAtRank(this.record, this.#deliveredRank) : undefined
  }

  setId(id: StreamId, entriesRead: Count | undefined): void {
    this.passTo(id, entriesRead)
    this.observer?.rewind()
  }

  passTo(id: StreamId, entriesRead: Count | undefined): void {
    this.#setProgress(id, entriesRead, atMost(entriesRead, this.stream.entriesAdded))
  }

  raiseLastDeliveredId(id: StreamId): void {
    this.#setProgress(id, this.entriesRead, this.position)
  }

  /** The stream says that no more than `entriesAdded` were ever added. */
  boundPosition(entriesAdded: Count): void {
    this.#setProgress(this.lastDeliveredId, this.entriesRead, atMost(this.position, entriesAdded))
  }

  get counters(): GroupCounters {
    return this
  }

  consumersToCopy(): GroupConsumer[] {
    return this.consumers()
  }

  restoreCounters({ position, nextConsumer, nextRelease }: GroupCounters): void {
    this.#setProgress(this.lastDeliveredId, this.entriesRead, position)
    this.record.view.setUint32(this.at + GROUP.NEXT_CONSUMER, nextConsumer)
    this.record.view.setFloat64(this.at + GROUP.NEXT_RELEASE, nextRelease)
  }

  consumerNumbers(): Float64Array {
    return Float64Array.from(this.consumers(), consumer => consumer.number)
  }

  peekConsumer(number: number): GroupConsumer | undefined {
    return this.consumers().find(consumer => consumer.number === number)
  }

  inspectConsumers(visit: (consumer: GroupConsumer) => void): void {
    for (const consumer of this.consumers()) visit(consumer)
  }

  ensureConsumer(name: string, nowMs: number): { consumer: GroupConsumer; created: boolean } {
    const known = this.consumer(name)
    if (known !== undefined) return { consumer: known, created: false }
    this.stream.assertRoom()
    const number = this.nextConsumer
    const consumer = this.addConsumer(number, name, nowMs)
    this.record.view.setUint32(this.at + GROUP.NEXT_CONSUMER, number + 1)
    this.observer?.onConsumerCreated(nowMs)
    return { consumer, created: true }
  }

  deleteConsumer(name: string): number | undefined {
    const consumer = this.consumer(name)
    if (consumer === undefined) return undefined
    const pending = this.removeOwned(consumer.number)
    this.splice(this.at + this.findConsumer(name), CONSUMER.NAME + name.length, 0, GROUP.CONSUMERS, -1)
    return pending
  }

  entry(id: StreamId): WireSlice | undefined {
    return this.stream.get(id)
  }

  hasEntry(id: StreamId): boolean {
    return this.stream.has(id)
  }

  owners(): GroupConsumer[] {
    return this.consumers().filter(consumer => consumer.pendingCount > 0)
  }

  deliverRuns([{ entries }]: readonly WireSlice[], consumer: GroupConsumer, nowMs: number, noAck: boolean): void {
    this.deliverUnread(consumer, entries, nowMs, noAck)
  }

  deliverUnread(consumer: GroupConsumer, max: number, nowMs: number, noAck: boolean): number {
    const from = this.#deliveredRank
    const to = Math.min(from + max, this.stream.length)
    if (to > from) this.#advance(from, to, noAck ? undefined : consumer, nowMs)
    return to - from
  }

  #advance(from: number, to: number, owner: GroupConsumer | undefined, nowMs: number): void {
    const { stream, record, lastDeliveredId } = this
    const delivery = describeDelivery(stream, idAtRank(record, from), idAtRank(record, to - 1), to - from)
    const entriesRead = entriesReadAfter(stream, this.entriesRead, delivery)
    this.#setProgress(delivery.lastId, entriesRead, positionAfter(stream, this.position, lastDeliveredId, delivery))
    if (owner !== undefined) this.addDelivered(from, to, owner.number, nowMs)
  }

  get isIndexed(): boolean {
    return this.stream.extension?.isIndexed(this) === true
  }

  get holdsBack(): boolean {
    return this.stream.extension?.holdsBack(this.name) !== false
  }

  /** As that of its extension, usually without opening that. */
  get #hasOwnLag(): boolean {
    return this.isIndexed || this.observer?.hasOwnLag === true
  }

  get #deliveredRank(): number {
    return rankOf(this.record, this.lastDeliveredId, true)
  }

  #count(field: number, bit: number): Count | undefined {
    const { at } = this
    const { view } = this.record
    return (view.getUint8(at + GROUP.KNOWN) & bit) === 0 ? undefined : readCount(view, at + field)
  }

  #setProgress(lastDeliveredId: StreamId, entriesRead: Count | undefined, position: Count | undefined): void {
    this.record.willChange()
    const { at } = this
    const { view } = this.record
    const known = (entriesRead === undefined ? 0 : KNOWN.ENTRIES_READ) | (position === undefined ? 0 : KNOWN.POSITION)
    view.setUint8(at + GROUP.KNOWN, known)
    writeId(view, at + GROUP.LAST_DELIVERED_ID, lastDeliveredId)
    writeCount(view, at + GROUP.ENTRIES_READ, entriesRead ?? 0)
    writeCount(view, at + GROUP.POSITION, position ?? 0)
  }
}
