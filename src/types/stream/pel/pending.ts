// A pending entry as it was when it was read, and what goes with it.

import type { StreamId } from '../../../base/stream-id.js'
import type { Position } from '../../../storage/btree/ordered-pages.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import type { Count } from '../count.js'
import { consumerAt, deliveredMsAt, deliveriesAt, RELEASED } from './pel-record.js'

export interface GroupConsumer {
  /** latin1. */
  readonly name: string
  /** Within the group, from 1. */
  readonly number: number
  readonly pendingCount: number
  /** Last attempt to interact, Unix ms. */
  readonly seenMs: number
  /** Last successful interaction, Unix ms; undefined for never. */
  readonly activeMs: number | undefined
  setSeen(nowMs: number): void
  setActive(nowMs: number): void
  /** The IDs of its pending entries, ascending. It must have some. */
  ownedIds(): Iterable<StreamId>
}

export class Pending {
  constructor(
    readonly id: StreamId,
    /** Undefined of one that was released: it belongs to nobody, and to whoever claims it. */
    readonly owner: GroupConsumer | undefined,
    /** Unix ms; 0 of a released one. */
    readonly deliveredMs: number,
    readonly deliveries: Count,
  ) {}

  /** latin1; '' of a released one. */
  get ownerName(): string {
    return this.owner === undefined ? '' : this.owner.name
  }

  /** At least 0; -1 of a released one. */
  idleMs(nowMs: number): number {
    return this.owner === undefined ? -1 : Math.max(nowMs - this.deliveredMs, 0)
  }

  /** Whether it may be claimed by who asks for so much idle time: a released one always. */
  isIdle(nowMs: number, idleMsMin: number): boolean {
    return idleMsMin <= 0 || this.owner === undefined || nowMs - this.deliveredMs >= idleMsMin
  }
}

/** Finds the owner that a record names. */
export interface Owners {
  /** @throws CorruptionError when it is nobody's number */
  numbered(number: number): GroupConsumer
}

/** Reads a record of a group's tree. */
export function pendingAt(page: RecordPage, index: number, owners: Owners): Pending {
  const { bytes } = page
  const at = page.payloadAt(index)
  const number = consumerAt(bytes, at)
  if (number === RELEASED) return new Pending(page.keyAt(index), undefined, 0, deliveriesAt(bytes, at))
  return new Pending(page.keyAt(index), owners.numbered(number), deliveredMsAt(bytes, at), deliveriesAt(bytes, at))
}

/** A pending entry's new count of deliveries. */
export interface Redelivery {
  readonly id: StreamId
  readonly deliveries: Count
}

/** A pending entry and its entry in the stream. */
export interface Claimable<E> {
  readonly row: Pending
  readonly entry: E
}

/** A pending entry and where its record lies: void once a record was added or removed. */
export interface Located {
  readonly row: Pending
  /** Undefined in a packed group, and for a recent delivery. */
  readonly place: Position<StreamId, RecordPage> | undefined
}

/** What a group keeps of its released entries beside their records. */
export interface Releases {
  count: number
  /** Place of the next one. */
  next: number
}

/** Is told of changes to a PEL, after they were made. */
export interface PelObserver {
  /** Whether onRemoved() is also needed for entries that have an owner. */
  readonly tracksOwned: boolean
  onDelivered(deliveredMs: number): void
  /** An entry without an owner was claimed, or released again. */
  onUnheld(id: StreamId): void
  onRemoved(id: StreamId): void
}
