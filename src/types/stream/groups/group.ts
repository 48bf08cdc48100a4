// The life of a consumer group in pages: creating, loading, copying, checking and dropping it. A group is an object of
// the store of its own, so that it can be dropped as a whole with all its trees.

import type { Mutable } from 'millrace-shared/mutable'
import { CorruptionError } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { getU48, markUnloaded, StoreObject } from '../../../storage/row.js'
import type { Count } from '../count.js'
import { extensionType } from '../extension-type.js'
import { eachPelRecord, RELEASED } from '../pel/pel-record.js'
import type { Consumer } from './consumer.js'
import { GroupContents } from './group-contents.js'
import { decodeGroupRow, GROUP } from './group-row.js'
import type { GroupFigures } from './group-figures.js'
import type { GroupCounters } from './read-progress.js'
import type { GroupStream } from './group-stream.js'
import { PART_PREFIX_BYTES } from '../part-key.js'
import type { StreamGroup } from '../stream-value.js'
import { GROUP_BYTES } from './group-metadata.js'
import { PendingGroup } from './pending-group.js'

export class ConsumerGroup extends PendingGroup implements StreamGroup, GroupFigures {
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
    group.droppedSeen = stream.dropped.epoch
    group.referencesMayCome()
    rows.markDirty(group)
    return group
  }

  /** @throws CorruptionError */
  static decode(stream: GroupStream, key: Buffer, value: Buffer): ConsumerGroup {
    const row = decodeGroupRow(value, `group row ${key.toString('hex')}`)
    const object = new StoreObject(getU48(key, PART_PREFIX_BYTES), stream.object)
    const contents = new GroupContents(stream.rows, object, row)
    const group: Mutable<ConsumerGroup> = new ConsumerGroup(
      stream,
      contents,
      row.name,
      row.lastDeliveredId,
      row.entriesRead,
    )
    // A row of version 1 has no position of its own, so the stream bounds it: see the constructor.
    if (value[GROUP.VERSION] > 1) group.position = row.position
    if (row.extension !== undefined) group.extend(extensionType().openGroup(group, row.extension))
    return group
  }

  /** Drops the group with its consumers and its PEL; the stream forgets it and sees to its row. */
  drop(): void {
    this.#leave()
    this.contents.drop()
  }

  /** The group, of which the figures stay, gives all it holds to a group of `stream`, under the same name. */
  handOver(stream: GroupStream): ConsumerGroup {
    this.#leave()
    const contents = this.contents
    this.contents = new GroupContents(this.rows, contents.object, { ...contents.stored(), pelRoot: undefined })
    contents.object.moveTo(stream.object)
    const heir = new ConsumerGroup(stream, contents, this.name, this.lastDeliveredId, this.entriesRead)
    heir.rows.markDirty(heir)
    return heir
  }

  #leave(this: Mutable<ConsumerGroup>): void {
    this.extensionRecord?.drop()
    this.extend(undefined)
    this.dropped = true
    this.forget()
  }

  /** False while any of it is dirty. */
  unload(): boolean {
    if (this.dirtyEpoch !== 0 || !this.object.tryUnload()) return false
    markUnloaded(this)
    this.contents.unload()
    this.forget()
    return true
  }

  /** It is not in memory any more. */
  forget(): void {
    this.prefetchBuffer?.clear()
    this.extensionRecord?.release()
    this.rows.cache.heldBytes -= GROUP_BYTES + this.name.length
  }

  /** As KeyValue.dropEffort. */
  get dropEffort(): number {
    return 1 + this.consumerCount
  }

  /** As KeyValue.dropSome(): the records, then the consumers, then the group. */
  dropSome(max: number): boolean {
    if (this.contents.dropSome(max)) return true
    this.drop()
    return false
  }

  /** As KeyValue.check(), of the group. */
  check(inspection: Inspection): void {
    inspection.owns(this.object.id)
    if (this.ownExtension !== undefined) extensionType().check(inspection, undefined, this)
    inspection.attempt(() => {
      // Lazy freeing drops the PEL first, and then the consumers that owned its entries.
      const pelDropped = inspection.beingDropped && this.contents.pendingCount === 0
      if (this.contents.hasPel && !pelDropped) return this.contents.pel().check(inspection)
      for (const consumer of this.contents.consumers().all()) {
        const { name, pendingCount } = consumer
        consumer.check(inspection)
        if (pendingCount > 0 && !pelDropped)
          inspection.found(`consumer '${name}' owns ${pendingCount} pending entries of none`)
      }
    }, ` (group '${this.name}')`)
  }

  get counters(): GroupCounters {
    return { position: this.position, nextConsumer: this.held.nextConsumer, nextRelease: this.held.releases.next }
  }

  restoreCounters(this: Mutable<ConsumerGroup>, counters: GroupCounters): void {
    this.contentsToRestore().restoreCounters(counters)
    this.position = counters.position
  }

  consumersToCopy(intactOnly = false): Iterable<Consumer> {
    // Catching up would read a PEL that may be corrupt.
    return (intactOnly ? this.contents : this.held).consumersToCopy(intactOnly)
  }

  addConsumer(number: number, name: string, seenMs: number): Consumer {
    return this.contentsToRestore().consumers().create(number, name, seenMs)
  }

  /** For reading only: an unloaded consumer stays so. It must exist. @throws PageMiss, CorruptionError */
  storedConsumer(number: number): Consumer {
    const consumer = this.held.consumers().peek(number)
    if (consumer === undefined) throw new CorruptionError(`group ${this.object.id} has no consumer ${number}`)
    return consumer
  }

  /** @param from a rank */
  pendingRecords(from = 0): Iterable<Buffer> {
    return this.held.pendingRecords(from)
  }

  restorePending(records: Buffer): void {
    const contents = this.contentsToRestore()
    eachPelRecord(records, (id, number, timeOrPlace, deliveries) => {
      const owner = number === RELEASED ? undefined : contents.consumers().numbered(number)
      contents.pel().set(id, owner, timeOrPlace, deliveries)
    })
  }

  /** Marks the group dirty, for filling it as a copy. */
  contentsToRestore(): GroupContents {
    this.referencesMayCome()
    this.markDirty()
    return this.contents
  }

  memoryUsage(): number {
    return GROUP_BYTES + this.name.length + this.contents.memoryUsage() + (this.extensionRecord?.memoryUsage() ?? 0)
  }
}
