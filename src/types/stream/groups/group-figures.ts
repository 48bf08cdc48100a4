// What is known of a group without a read. A loaded group answers for itself, and the stream's PartIndex has a copy for
// each unloaded one. So a question about all groups is a scan in memory, and visits only those that it cannot rule out.
//
// Invariant: only a loaded group changes. References that are dropped from all groups leave the figures upper bounds.

import { ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'

/** Valid only during the call that it is given to. */
export interface GroupFigures {
  readonly number: number
  readonly lastDeliveredId: StreamId
  /** Whether lastDeliveredId is below `id`. */
  isBefore(id: StreamId): boolean
  /** Its pending entries, as of `countedEpoch`. */
  readonly pendingAtMost: number
  /** See DroppedReferences.epoch. */
  readonly countedEpoch: number
  /** Whether it stores pending entries, if only such that were dropped from all groups. */
  readonly hasRecords: boolean
  /** If it has records: none has a lower ID. */
  readonly pendingFrom: StreamId
  /** False only if no entry of [start, end] is pending. */
  mayHavePending(start: StreamId, end: StreamId): boolean
  /** False only if its position is not above `count`. */
  mayBePast(count: number): boolean
  readonly consumerCount: number
  readonly isExtended: boolean
  /** See GroupExtension.isScheduling. Such a group may have finished entries after its last delivered ID. */
  readonly isScheduling: boolean
  /** See GroupExtension and GroupRecord. */
  readonly limitsTenants: boolean
  readonly hasPayloads: boolean
  readonly followsDefaults: boolean
  readonly holdsBack: boolean
  /** Modulo 2^32. */
  readonly redriven: number
  /** The last ID that it has looked at. */
  readonly reach: StreamId
  memoryUsage(): number
}

export type GroupFilter = (figures: GroupFigures) => boolean

const AT = {
  LAST_DELIVERED: 0,
  PENDING_FROM: 4,
  PENDING_TO: 8,
  PENDING: 12,
  EPOCH: 13,
  POSITION: 14,
  CONSUMERS: 15,
  BYTES: 16,
  /** Above the flags: the high half of the bytes. */
  FLAGS: 17,
  // Only of a group with an extension.
  REACH: 18,
  REDRIVEN: 22,
} as const
const FLAG = {
  HAS_RECORDS: 1,
  EXTENDED: 2,
  SCHEDULING: 4,
  LIMITS_TENANTS: 8,
  FOLLOWS_DEFAULTS: 16,
  HAS_PAYLOADS: 32,
  HOLDS_NOTHING: 64,
  BITS: 7,
} as const
const U32_MAX = 2 ** 32 - 1

/** @param pendingTo no pending entry has a higher ID */
export function encodeFigures(group: GroupFigures, pendingTo: StreamId, position: number): number[] {
  const { lastDeliveredId, hasRecords } = group
  const figures: number[] = []
  for (const id of [lastDeliveredId, hasRecords ? group.pendingFrom : ID_MAX, hasRecords ? pendingTo : ID_MIN])
    figures.push(id.msHi, id.msLo, id.seqHi, id.seqLo)
  const bytes = group.memoryUsage()
  const flags =
    (hasRecords ? FLAG.HAS_RECORDS : 0) |
    (group.isExtended ? FLAG.EXTENDED : 0) |
    (group.isScheduling ? FLAG.SCHEDULING : 0) |
    (group.limitsTenants ? FLAG.LIMITS_TENANTS : 0) |
    (group.followsDefaults ? FLAG.FOLLOWS_DEFAULTS : 0) |
    (group.hasPayloads ? FLAG.HAS_PAYLOADS : 0) |
    (group.holdsBack ? 0 : FLAG.HOLDS_NOTHING) |
    (Math.floor(bytes / 2 ** 32) << FLAG.BITS)
  // A count that does not fit is never taken as exact.
  const epoch = group.pendingAtMost < U32_MAX ? Math.min(group.countedEpoch, U32_MAX) : 0
  figures.push(Math.min(group.pendingAtMost, U32_MAX), epoch, Math.min(position, U32_MAX), group.consumerCount)
  figures.push(bytes % 2 ** 32, flags)
  const { reach } = group
  if (group.isExtended) figures.push(reach.msHi, reach.msLo, reach.seqHi, reach.seqLo, group.redriven)
  return figures
}

/** A view of what encodeFigures() gave, which moves from group to group. */
export class StoredFigures implements GroupFigures {
  number = 0
  #figures: Uint32Array = new Uint32Array(0)
  #at = 0

  moveTo(number: number, figures: Uint32Array, at: number): this {
    this.number = number
    this.#figures = figures
    this.#at = at
    return this
  }

  get lastDeliveredId(): StreamId {
    return this.#id(AT.LAST_DELIVERED)
  }

  isBefore(id: StreamId): boolean {
    return this.#compare(AT.LAST_DELIVERED, id) < 0
  }

  get pendingAtMost(): number {
    return this.#get(AT.PENDING)
  }

  get countedEpoch(): number {
    return this.#get(AT.EPOCH)
  }

  get hasRecords(): boolean {
    return (this.#get(AT.FLAGS) & FLAG.HAS_RECORDS) !== 0
  }

  get pendingFrom(): StreamId {
    return this.#id(AT.PENDING_FROM)
  }

  mayHavePending(start: StreamId, end: StreamId): boolean {
    return (
      this.pendingAtMost > 0 && this.#compare(AT.PENDING_FROM, end) <= 0 && this.#compare(AT.PENDING_TO, start) >= 0
    )
  }

  mayBePast(count: number): boolean {
    return this.#get(AT.POSITION) > Math.min(count, U32_MAX - 1)
  }

  get consumerCount(): number {
    return this.#get(AT.CONSUMERS)
  }

  get isExtended(): boolean {
    return (this.#get(AT.FLAGS) & FLAG.EXTENDED) !== 0
  }

  get isScheduling(): boolean {
    return (this.#get(AT.FLAGS) & FLAG.SCHEDULING) !== 0
  }

  get limitsTenants(): boolean {
    return (this.#get(AT.FLAGS) & FLAG.LIMITS_TENANTS) !== 0
  }

  get hasPayloads(): boolean {
    return (this.#get(AT.FLAGS) & FLAG.HAS_PAYLOADS) !== 0
  }

  get followsDefaults(): boolean {
    return (this.#get(AT.FLAGS) & FLAG.FOLLOWS_DEFAULTS) !== 0
  }

  get holdsBack(): boolean {
    return (this.#get(AT.FLAGS) & FLAG.HOLDS_NOTHING) === 0
  }

  get redriven(): number {
    return this.isExtended ? this.#get(AT.REDRIVEN) : 0
  }

  get reach(): StreamId {
    return this.#id(this.isExtended ? AT.REACH : AT.LAST_DELIVERED)
  }

  memoryUsage(): number {
    return (this.#get(AT.FLAGS) >>> FLAG.BITS) * 2 ** 32 + this.#get(AT.BYTES)
  }

  #get(field: number): number {
    return this.#figures[this.#at + field]
  }

  #id(field: number): StreamId {
    return {
      msHi: this.#get(field),
      msLo: this.#get(field + 1),
      seqHi: this.#get(field + 2),
      seqLo: this.#get(field + 3),
    }
  }

  #compare(field: number, id: StreamId): number {
    const figures = this.#figures
    const at = this.#at + field
    return (
      figures[at] - id.msHi || figures[at + 1] - id.msLo || figures[at + 2] - id.seqHi || figures[at + 3] - id.seqLo
    )
  }
}
