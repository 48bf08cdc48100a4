// Where one group of a packed stream lies, and its consumers. A cursor knows its group or consumer by name, and looks
// for it again when the generation of the stream's groups has changed.

import { assert } from '../../../base/assert.js'
import { latin1Of, putLatin1 } from '../../../base/copy-bytes.js'
import type { StreamId } from '../../../base/stream-id.js'
import { STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { PEL_RECORD, PEL_RECORD_BYTES } from '../pel/pel-record.js'
import type { GroupConsumer } from '../pel/pending.js'
import { addToField, compareName, CONSUMER, GROUP, groupsOffset, NEVER_ACTIVE, readId } from './layout.js'

/** Offsets in a pending entry, after its ID. */
export const PENDING = {
  DELIVERED_MS: STREAM_ID_BYTES + PEL_RECORD.DELIVERED_MS,
  DELIVERIES: STREAM_ID_BYTES + PEL_RECORD.DELIVERIES,
  CONSUMER: STREAM_ID_BYTES + PEL_RECORD.CONSUMER,
} as const

export interface GroupsParent {
  readonly record: PackedRecord
  /** Counts the changes that move a group or a consumer among the groups. */
  generation: number
}

/** The offset of a group among the groups; or the complement of where it belongs. */
export function findGroup(record: PackedRecord, name: string): number {
  const { bytes, view } = record
  const first = record.at + groupsOffset(record)
  let at = first
  for (const end = record.at + record.length; at < end; at += view.getUint16(at + GROUP.GROUP_BYTES)) {
    const order = compareName(bytes, at + GROUP.NAME, view.getUint16(at + GROUP.NAME_BYTES), name)
    if (order === 0) return at - first
    if (order > 0) break
  }
  return ~(at - first)
}

export class GroupCursor {
  protected readonly record: PackedRecord
  readonly #parent: GroupsParent
  #offset: number
  #generation: number

  /** @param offset as findGroup() gave it just now */
  constructor(
    parent: GroupsParent,
    readonly name: string,
    offset: number,
  ) {
    this.record = parent.record
    this.#parent = parent
    this.#offset = offset
    this.#generation = parent.generation
  }

  /** Where the group lies in the record's view, until the next change. */
  get at(): number {
    if (this.#generation !== this.#parent.generation) {
      this.#offset = findGroup(this.record, this.name)
      this.#generation = this.#parent.generation
      assert(this.#offset >= 0, 'a destroyed group is not used')
    }
    return this.record.at + groupsOffset(this.record) + this.#offset
  }

  /** Where its pending entries begin, as `at`. */
  get pendingAt(): number {
    const { at } = this
    const { view } = this.record
    return at + view.getUint16(at + GROUP.GROUP_BYTES) - view.getUint16(at + GROUP.PENDING) * PEL_RECORD_BYTES
  }

  get pendingCount(): number {
    return this.record.view.getUint16(this.at + GROUP.PENDING)
  }

  get consumerCount(): number {
    return this.record.view.getUint16(this.at + GROUP.CONSUMERS)
  }

  get nextConsumer(): number {
    return this.record.view.getUint32(this.at + GROUP.NEXT_CONSUMER)
  }

  consumer(name: string): PackedConsumer | undefined {
    const offset = this.findConsumer(name)
    return offset < 0 ? undefined : new PackedConsumer(this, this.#parent, name, offset)
  }

  consumers(): PackedConsumer[] {
    const { bytes, view } = this.record
    const { at } = this
    const consumers: PackedConsumer[] = []
    for (let from = at + GROUP.NAME + this.name.length, end = this.pendingAt; from < end;) {
      const to = from + CONSUMER.NAME + view.getUint16(from + CONSUMER.NAME_BYTES)
      consumers.push(new PackedConsumer(this, this.#parent, latin1Of(bytes, from + CONSUMER.NAME, to), from - at))
      from = to
    }
    return consumers
  }

  /** The offset of a consumer in the group; or the complement of where it belongs. */
  findConsumer(name: string): number {
    const { bytes, view } = this.record
    const { at } = this
    let from = at + GROUP.NAME + this.name.length
    for (let left = view.getUint16(at + GROUP.CONSUMERS); left > 0; left--) {
      const length = view.getUint16(from + CONSUMER.NAME_BYTES)
      const order = compareName(bytes, from + CONSUMER.NAME, length, name)
      if (order === 0) return from - at
      if (order > 0) break
      from += CONSUMER.NAME + length
    }
    return ~(from - at)
  }

  /** The name must be new. */
  addConsumer(number: number, name: string, seenMs: number): PackedConsumer {
    const offset = ~this.findConsumer(name)
    assert(offset > 0, 'the consumer is new')
    const at = this.splice(this.at + offset, 0, CONSUMER.NAME + name.length, GROUP.CONSUMERS, 1)
    const { bytes, view } = this.record
    view.setUint32(at + CONSUMER.NUMBER, number)
    view.setFloat64(at + CONSUMER.SEEN, seenMs)
    view.setFloat64(at + CONSUMER.ACTIVE, NEVER_ACTIVE)
    view.setUint16(at + CONSUMER.NAME_BYTES, name.length)
    putLatin1(name, bytes, at + CONSUMER.NAME)
    return new PackedConsumer(this, this.#parent, name, offset)
  }

  /** As PackedRecord.splice(), inside the group and by position in the view; adds `delta` to the count in `field`. */
  protected splice(at: number, removed: number, inserted: number, field: number, delta: number): number {
    const { record } = this
    const group = this.at - record.at
    const moved = record.splice(at - record.at, removed, inserted)
    addToField(record, group + GROUP.GROUP_BYTES, inserted - removed)
    addToField(record, group + field, delta)
    this.#generation = ++this.#parent.generation
    return moved
  }
}

export class PackedConsumer implements GroupConsumer {
  readonly #group: GroupCursor
  readonly #parent: GroupsParent
  #offset: number
  #generation: number

  constructor(
    group: GroupCursor,
    parent: GroupsParent,
    readonly name: string,
    offset: number,
  ) {
    this.#group = group
    this.#parent = parent
    this.#offset = offset
    this.#generation = parent.generation
  }

  get #at(): number {
    if (this.#generation !== this.#parent.generation) {
      this.#offset = this.#group.findConsumer(this.name)
      this.#generation = this.#parent.generation
      assert(this.#offset >= 0, 'a deleted consumer is not used')
    }
    return this.#group.at + this.#offset
  }

  get number(): number {
    return this.#parent.record.view.getUint32(this.#at + CONSUMER.NUMBER)
  }

  get seenMs(): number {
    return this.#parent.record.view.getFloat64(this.#at + CONSUMER.SEEN)
  }

  get activeMs(): number | undefined {
    const ms = this.#parent.record.view.getFloat64(this.#at + CONSUMER.ACTIVE)
    return ms === NEVER_ACTIVE ? undefined : ms
  }

  get pendingCount(): number {
    return this.#owned().length
  }

  setSeen(nowMs: number): void {
    this.#setTime(CONSUMER.SEEN, nowMs)
  }

  setActive(nowMs: number): void {
    this.#setTime(CONSUMER.ACTIVE, nowMs)
  }

  ownedIds(): StreamId[] {
    return this.#owned().map(at => readId(this.#parent.record.view, at))
  }

  /** Where its pending entries lie. */
  #owned(): number[] {
    const { view } = this.#parent.record
    const { number } = this
    const places: number[] = []
    for (let left = this.#group.pendingCount, at = this.#group.pendingAt; left > 0; left--, at += PEL_RECORD_BYTES) {
      if (view.getUint32(at + PENDING.CONSUMER) === number) places.push(at)
    }
    return places
  }

  #setTime(field: number, ms: number): void {
    const { record } = this.#parent
    const at = this.#at + field
    if (record.view.getFloat64(at) === ms) return
    record.willChange()
    record.view.setFloat64(at, ms)
  }
}
