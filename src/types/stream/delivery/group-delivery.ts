// A consumer group under a delivery policy. It observes the PEL, so every command that changes a pending entry keeps
// the index and the timer right. Decisions are made in commands/stream/delivery.

import { createHash } from 'node:crypto'
import { formatId, getId, ID_MIN, parseId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { oneMore } from '../count.js'
import type { Count } from '../count.js'
import type { WireSlice } from '../entries/entry-run.js'
import type { EntryLookup } from '../pel/pel-look.js'
import type { PelObserver, Pending } from '../pel/pending.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { DeliveryIndex, Queue } from './delivery-index.js'
import { fieldOf, sliceOfEntry } from './entry-fields.js'
import type { GroupPolicy } from './group-policy.js'

/** Shorter ORDERBY values are their own lane key; others are hashed to this length. */
const LANE_HASH_BYTES = 40
export const REINDEX_FROM = 'reindex-from'
export const TRIMMED_FROM = 'trimmed-from'

/** A search for idle consumers that takes several steps. Unloading the group starts it over. */
interface ConsumerScan {
  readonly numbers: Float64Array
  at: number
  /** Of the consumers that stay, in Unix ms. */
  oldestSeenMs: number
  /** The disk has no room for the entries of the next one. */
  waitsForRoom?: boolean
}

export class GroupDelivery implements PelObserver {
  readonly index: DeliveryIndex
  // Unix ms, in memory only: lower bounds of when each kind of background work is due.
  timeoutsDueMs = 0
  consumersDueMs = 0
  deadLettersDueMs = 0
  consumerScan: ConsumerScan | undefined

  constructor(readonly record: PolicyRecord) {
    this.index = new DeliveryIndex(record)
  }

  get policy(): GroupPolicy {
    return this.record.settings
  }

  /** False when only counters and entries that are still held remain. */
  get hasPolicy(): boolean {
    return Object.keys(this.policy).length > 0
  }

  configure(policy: GroupPolicy, hasPending: boolean, nowMs: number): void {
    if (policy.orderBy !== this.policy.orderBy && hasPending) this.record.setValue(REINDEX_FROM, formatId(ID_MIN))
    this.record.configure(policy)
    this.timeoutsDueMs = this.consumersDueMs = this.deadLettersDueMs = 0
    this.consumerScan = undefined
    this.record.wakeAt(nowMs)
  }

  /** After a repair, when the index and the PEL may have lost different parts. */
  rebuild(): void {
    this.index.clear()
    this.record.setValue(REINDEX_FROM, formatId(ID_MIN))
  }

  /** The first pending entry whose lane may be outdated. Deliveries pause while there is one. */
  get reindexFrom(): StreamId | undefined {
    return this.#storedId(REINDEX_FROM)
  }

  /** The first held entry that a trim may have removed, while the timer is releasing them. */
  get trimmedFrom(): StreamId | undefined {
    return this.#storedId(TRIMMED_FROM)
  }

  #storedId(name: string): StreamId | undefined {
    const text = this.record.value(name)
    return text === undefined ? undefined : parseId(Buffer.from(text), 0, text.length)
  }

  /** Undefined for an entry that is not ordered. No lane key is a prefix of another. */
  laneFor(entry: WireSlice | undefined): Buffer | undefined {
    const { orderBy } = this.policy
    const value = orderBy === undefined || entry === undefined ? undefined : fieldOf(entry, orderBy)
    if (value === undefined) return undefined
    const body = value.length < LANE_HASH_BYTES ? value : createHash('sha512').update(value).digest()
    const lane = Buffer.allocUnsafe(1 + Math.min(body.length, LANE_HASH_BYTES))
    lane[0] = body.copy(lane, 1)
    return lane
  }

  /** The group's own copy of a redriven entry. */
  payloadOf(id: StreamId): WireSlice | undefined {
    const bytes = this.index.payloadOf(id)
    return bytes && sliceOfEntry(bytes)
  }

  /** `entries`, and the redriven ones. */
  withPayloads(entries: EntryLookup): EntryLookup {
    if (!this.index.hasPayloads) return entries
    let payload: WireSlice | undefined
    return {
      has: (bytes, at) => (payload = this.payloadOf(getId(bytes, at))) !== undefined || entries.has(bytes, at),
      found: () => payload ?? entries.found(),
    }
  }

  /** Whether an entry that was delivered so often may not be delivered again. */
  isExhausted(deliveries: Count): boolean {
    return deliveries >= (this.policy.maxDeliver ?? Infinity)
  }

  /** Whether the next delivery of such an entry is its last, which shares its reply with no other. */
  isLastAttempt(deliveries: Count): boolean {
    return this.isExhausted(oneMore(deliveries))
  }

  /** Claims do not get around a delay or the order. */
  mayClaim({ id, owner }: Pending, nowMs: number): boolean {
    const hold = owner === undefined ? this.index.holdOf(id) : undefined
    if (hold === undefined) return true
    if (hold.queue === Queue.Retry) return hold.dueMs <= nowMs && this.index.isQueued(id, hold)
    return !this.hasPolicy
  }

  get tracksOwned(): boolean {
    return this.index.hasLanes || this.index.hasPayloads
  }

  get allowsBuffering(): boolean {
    return this.policy.orderBy === undefined && !this.tracksOwned
  }

  onDelivered(deliveredMs: number): void {
    const { ackWait } = this.policy
    if (ackWait === undefined) return
    this.timeoutsDueMs = Math.min(this.timeoutsDueMs, deliveredMs + ackWait)
    this.record.wakeAt(deliveredMs + ackWait)
  }

  onUnheld(id: StreamId): void {
    this.index.set(id, undefined, this.index.laneOf(id))
  }

  onRemoved(id: StreamId): void {
    this.index.remove(id)
  }

  onConsumerCreated(nowMs: number): void {
    const { consumerTtl } = this.policy
    if (consumerTtl === undefined) return
    const dueMs = nowMs + Math.ceil(consumerTtl / 2)
    this.consumersDueMs = Math.min(this.consumersDueMs, dueMs)
    this.record.wakeAt(dueMs)
  }
}
