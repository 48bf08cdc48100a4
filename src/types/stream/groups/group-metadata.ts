// The record of a consumer group in pages: how far it has read, its extension, and the way to what it holds.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../../base/assert.js'
import { compareIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { isUnloaded, Row, Table } from '../../../storage/row.js'
import type { StoreObject } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import type { Count } from '../count.js'
import type { WireSlice } from '../entries/entry-run.js'
import type { ExtensionRecord, GroupExtension } from '../extension.js'
import type { GroupContents } from './group-contents.js'
import { encodeGroupRow } from './group-row.js'
import type { GroupStream } from './group-stream.js'
import { PART, partKey } from '../part-key.js'
import { atMost, lagOf } from './read-progress.js'

const ROW_BYTES = 96
/** What a group takes in memory beside what it holds, as measured. */
export const GROUP_BYTES = 750

export abstract class GroupMetadata extends Row {
  // markDirty() precedes every change of these three.
  readonly lastDeliveredId: StreamId
  readonly entriesRead: Count | undefined
  readonly position: Count | undefined
  /** In memory only: a delivery has counted the position, and nothing has set it since. */
  protected isPositionVerified = false
  /** See held. */
  protected contents: GroupContents
  /** As `extension`, before the group has caught up. */
  protected ownExtension: GroupExtension | undefined = undefined
  protected droppedSeen = 0
  /** What countPendingLeft() has found. It is void once the group has caught up. */
  #counted: { readonly epoch: number; readonly pending: number } | undefined = undefined
  readonly dropped: boolean = false

  constructor(
    readonly stream: GroupStream,
    contents: GroupContents,
    /** latin1. */
    readonly name: string,
    lastDeliveredId: StreamId,
    entriesRead: Count | undefined,
  ) {
    super()
    this.contents = contents
    contents.onChange = () => this.markDirty()
    this.lastDeliveredId = lastDeliveredId
    this.entriesRead = entriesRead
    this.position = atMost(entriesRead, stream.entriesAdded)
    stream.rows.cache.heldBytes += GROUP_BYTES + name.length
  }

  get table(): Table {
    return Table.Parts
  }

  get owner(): StoreObject {
    return this.stream.object
  }

  get object(): StoreObject {
    return this.contents.object
  }

  get number(): number {
    return this.object.id
  }

  get rows(): Rows {
    return this.stream.rows
  }

  rowKey(): Buffer {
    return partKey(this.stream.object, PART.group, this.object.id)
  }

  encodeRow(): Buffer {
    const { lastDeliveredId, entriesRead, position, name } = this
    const stored = this.contents.stored()
    const extension = this.extensionRecord?.encode()
    return encodeGroupRow(Object.assign(stored, { lastDeliveredId, entriesRead, position, name, extension }))
  }

  rowBytes(): number {
    return ROW_BYTES + this.name.length
  }

  markDirty(): void {
    this.stream.rows.markDirty(this)
    this.stream.extension?.noteWrite(this.ownExtension && this.name)
  }

  /** It may need entries from now on that it did not need. */
  protected referencesMayCome(): void {
    this.stream.extension?.onReferencesAdded()
  }

  /** @param extension undefined removes the one that it has */
  extend(extension: GroupExtension | undefined): void {
    assert(extension === undefined || this.stream.extension !== undefined, 'an extended group has an extended stream')
    this.contents.observePel((this.ownExtension = extension))
  }

  get extensionRecord(): ExtensionRecord | undefined {
    return this.ownExtension?.record
  }

  /** Root of the PEL as it was stored; undefined when there is none, or the PEL is open. For repair. */
  get storedPelRoot(): Buffer | undefined {
    return this.contents.pelRoot
  }

  /** What it holds, caught up with what was dropped from all groups. */
  protected get held(): GroupContents {
    assert(!isUnloaded(this), 'an unloaded group is not read')
    if (this.droppedSeen !== this.stream.dropped.epoch) this.catchUp()
    return this.contents
  }

  catchUp(): void {
    const { dropped } = this.stream
    if (this.droppedSeen === dropped.epoch || this.dropped || this.rows.readOnly === true) return
    if (this.contents.pendingCount > 0) {
      const { ranges, ids } = dropped.since(this.droppedSeen)
      const pel = ranges.length + ids.length > 0 ? this.contents.pel() : undefined
      this.rows.attempt.changes.exempt('dropped-references', () => {
        for (const { first, last } of ranges) pel?.removeRange(first, last)
        pel?.removeAll(pel.among(ids))
      })
    }
    this.droppedSeen = dropped.epoch
    this.#counted = undefined
  }

  /** Makes `pendingAtMost` exact. Catching up would too, but keep the group in memory until a checkpoint. */
  countPendingLeft(): void {
    const { dropped } = this.stream
    if (this.pendingAtMost === 0 || this.countedEpoch === dropped.epoch) return
    const { ranges, ids } = dropped.disjointSince(this.droppedSeen, this.pendingFrom)
    let pending = this.contents.pendingCount
    for (const { first, last } of ranges) {
      const { from, to } = this.contents.pel().span(first, last, pending, undefined)
      pending -= to - from
    }
    if (ids.length > 0) pending -= this.contents.pel().among(ids).count
    this.#counted = { epoch: dropped.epoch, pending }
  }

  // See GroupFigures. None of these catches up.

  isBefore(id: StreamId): boolean {
    return compareIds(this.lastDeliveredId, id) < 0
  }

  get pendingAtMost(): number {
    return this.#counted?.pending ?? this.contents.pendingCount
  }

  get countedEpoch(): number {
    return this.#counted?.epoch ?? this.droppedSeen
  }

  get hasRecords(): boolean {
    return this.contents.pendingCount > 0
  }

  get pendingFrom(): StreamId {
    return this.contents.pendingFrom
  }

  /** If it has records: none has a higher ID. */
  get pendingTo(): StreamId {
    return this.contents.pelIfOpen?.upperBound ?? ID_MAX
  }

  mayHavePending(start: StreamId, end: StreamId): boolean {
    if (this.pendingAtMost === 0) return false
    return this.contents.pelIfOpen?.mayHave(start, end) ?? compareIds(this.pendingFrom, end) <= 0
  }

  mayBePast(count: number): boolean {
    return this.position !== undefined && this.position > count
  }

  get isExtended(): boolean {
    return this.ownExtension !== undefined
  }

  get isScheduling(): boolean {
    return this.ownExtension?.isScheduling === true
  }

  get limitsTenants(): boolean {
    return this.ownExtension?.limitsTenants === true
  }

  get hasPayloads(): boolean {
    return this.ownExtension?.hasPayloads === true
  }

  get followsDefaults(): boolean {
    return this.ownExtension?.record.followsDefaults === true
  }

  get holdsBack(): boolean {
    return this.ownExtension?.holdsBack !== false
  }

  get redriven(): number {
    return (this.ownExtension?.record.redriven ?? 0) % 2 ** 32
  }

  get reach(): StreamId {
    return this.ownExtension?.isIndexed === true ? this.ownExtension.reach : this.lastDeliveredId
  }

  get extension(): GroupExtension | undefined {
    if (this.ownExtension !== undefined) this.catchUp()
    return this.ownExtension
  }

  get isIndexed(): boolean {
    return this.extension?.isIndexed === true
  }

  entry(id: StreamId): WireSlice | undefined {
    return this.ownExtension?.payloadOf(id) ?? this.stream.get(id)
  }

  hasEntry(id: StreamId): boolean {
    return this.ownExtension?.payloadOf(id) !== undefined || this.stream.has(id)
  }

  /** The stream says that no more than `entriesAdded` were ever added. */
  boundPosition(entriesAdded: Count): void {
    this.isPositionVerified = false
    if (this.position !== undefined && this.position > entriesAdded) this.setPosition(entriesAdded)
  }

  /** Leaves the last delivered ID as it is. */
  setPosition(this: Mutable<GroupMetadata>, position: Count | undefined): void {
    this.markDirty()
    this.isPositionVerified = false
    this.position = atMost(position, this.stream.entriesAdded)
  }

  get pendingCount(): number {
    return this.held.pendingCount
  }

  get releasedCount(): number {
    return this.held.releases.count
  }

  get consumerCount(): number {
    return this.contents.consumerCount
  }

  estimatedLag(): Count | undefined {
    if (this.ownExtension?.hasOwnLag === true) return this.lag()
    return lagOf(this.stream, this.lastDeliveredId, this.entriesRead)
  }

  lag(): number {
    return this.ownExtension?.hasOwnLag === true
      ? this.ownExtension.lag()
      : this.stream.countAfter(this.lastDeliveredId)
  }

  setId(id: StreamId, entriesRead: Count | undefined): void {
    this.referencesMayCome()
    this.passTo(id, entriesRead)
    this.ownExtension?.rewind()
  }

  passTo(this: Mutable<GroupMetadata>, id: StreamId, entriesRead: Count | undefined): void {
    this.markDirty()
    this.lastDeliveredId = id
    this.entriesRead = entriesRead
    this.position = atMost(entriesRead, this.stream.entriesAdded)
    this.isPositionVerified = false
  }

  raiseLastDeliveredId(this: Mutable<GroupMetadata>, id: StreamId): void {
    this.markDirty()
    this.lastDeliveredId = id
    this.isPositionVerified = false
  }

  hasNew(): boolean {
    const start = nextId(this.lastDeliveredId)
    return start !== undefined && !this.stream.isAboveLast(start) && this.stream.entries.hasFrom(start)
  }

  firstUndeliveredId(): StreamId | undefined {
    if (!this.hasNew()) return undefined
    const start = nextId(this.lastDeliveredId)
    return start === undefined ? undefined : this.stream.idsIn(start, ID_MAX, 1)[0]
  }
}
