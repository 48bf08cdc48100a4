// What a delivery policy stores about pending entries, beside the PEL. Layout: docs/format/delivery.md.
//
// A held entry has no owner and waits in a queue. The entries with one ORDERBY value form a lane, those in flight first
// and then the held ones by ID. Invariant: a held entry is in its queue exactly when it has no lane or is the first of
// its lane. Queues and lanes therefore depend only on the holds and lane keys, whatever the order of changes.

import { getId, putId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ByteReader } from '../../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../../storage/pages/byte-writer.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'

/** Stored, and also the numbers of their trees. */
export const Queue = { Retry: 0, New: 1, Dead: 2 } as const
export type Queue = (typeof Queue)[keyof typeof Queue]
const TREE = { HOLDS: 3, LANE_KEYS: 4, LANES: 5, PAYLOADS: 6 } as const
const TIME_BYTES = 6
const EMPTY = Buffer.alloc(0)

export interface Hold {
  readonly queue: Queue
  /** Unix ms; 0 outside the retry queue. */
  readonly dueMs: number
  /** The last owner and why it failed, for a dead letter. */
  readonly consumer: string
  readonly reason: string
}

export const HOLD_NEW: Hold = { queue: Queue.New, dueMs: 0, consumer: '', reason: '' }

export function encodeHold({ queue, dueMs, consumer, reason }: Hold): Buffer {
  const writer = new ByteWriter(32)
  writer.u8(queue)
  writer.u48(dueMs)
  writer.sizedText(consumer)
  writer.sizedText(reason)
  return writer.done()
}

/** @throws CorruptionError */
export function decodeHold(bytes: Buffer): Hold {
  const reader = new ByteReader(bytes, 'the state of a held entry')
  return { queue: reader.u8() as Queue, dueMs: reader.u48(), consumer: reader.sizedText(), reason: reader.sizedText() }
}

export class DeliveryIndex {
  readonly #trees: readonly ItemTree[]

  constructor(record: PolicyRecord) {
    this.#trees = Array.from({ length: TREE.PAYLOADS + 1 }, (_, number) => record.tree(number))
  }

  get heldCount(): number {
    return this.#trees[TREE.HOLDS].count
  }

  /** Held entries that are not the first of their lane. */
  get blockedCount(): number {
    return this.heldCount - this.length(Queue.Retry) - this.length(Queue.New) - this.length(Queue.Dead)
  }

  get hasLanes(): boolean {
    return this.#trees[TREE.LANE_KEYS].count > 0
  }

  get hasPayloads(): boolean {
    return this.#trees[TREE.PAYLOADS].count > 0
  }

  length(queue: Queue): number {
    return this.#trees[queue].count
  }

  /** Infinity when the queue is empty. */
  firstDueMs(queue: Queue): number {
    return this.#trees[queue].first()?.key.readUIntBE(0, TIME_BYTES) ?? Infinity
  }

  /** By due time, then by ID. Nothing may change during the iteration. */
  *due(queue: Queue, nowMs: number): Generator<StreamId, undefined> {
    for (const { key } of this.#trees[queue].from()) {
      if (key.readUIntBE(0, TIME_BYTES) > nowMs) return
      yield idAtEnd(key)
    }
  }

  /** Ascending. Nothing may change during the iteration. */
  *heldFrom(id: StreamId): Generator<StreamId, undefined> {
    for (const { key } of this.#trees[TREE.HOLDS].from(keyOf(id))) yield idAtEnd(key)
  }

  holdOf(id: StreamId): Hold | undefined {
    const value = this.#trees[TREE.HOLDS].get(keyOf(id))
    return value && decodeHold(value)
  }

  isQueued(id: StreamId, hold: Hold): boolean {
    return this.#trees[hold.queue].get(queueKey(id, hold)) !== undefined
  }

  laneOf(id: StreamId): Buffer | undefined {
    return this.#trees[TREE.LANE_KEYS].get(keyOf(id))
  }

  isBusy(lane: Buffer): boolean {
    return this.#firstOf(lane) !== undefined
  }

  payloadOf(id: StreamId): Buffer | undefined {
    return this.hasPayloads ? this.#trees[TREE.PAYLOADS].get(keyOf(id)) : undefined
  }

  setPayload(id: StreamId, entry: Buffer): void {
    this.#trees[TREE.PAYLOADS].set(keyOf(id), entry)
  }

  /** Replaces an entry's hold and lane. */
  set(id: StreamId, hold: Hold | undefined, lane: Buffer | undefined): void {
    const oldHold = this.holdOf(id)
    const oldLane = this.laneOf(id)
    if (oldLane !== undefined) this.#leave(oldLane, laneKey(oldLane, id, oldHold))
    else if (oldHold !== undefined) this.#setQueued(id, false)
    if (hold !== oldHold) this.#store(TREE.HOLDS, keyOf(id), hold && encodeHold(hold))
    if (lane !== oldLane) this.#store(TREE.LANE_KEYS, keyOf(id), lane)
    if (lane !== undefined) this.#join(lane, laneKey(lane, id, hold))
    else if (hold !== undefined) this.#setQueued(id, true)
  }

  remove(id: StreamId): void {
    this.set(id, undefined, undefined)
    if (this.hasPayloads) this.#store(TREE.PAYLOADS, keyOf(id), undefined)
  }

  /** Forgets all that can be rebuilt from the PEL, which leaves the payloads. */
  clear(): void {
    for (let tree = 0; tree < TREE.PAYLOADS; tree++) this.#trees[tree].clear()
  }

  #join(lane: Buffer, key: Buffer): void {
    const first = this.#firstOf(lane)
    this.#store(TREE.LANES, key, EMPTY)
    if (first !== undefined && first.compare(key) < 0) return
    this.#setFirst(first, false)
    this.#setFirst(key, true)
  }

  #leave(lane: Buffer, key: Buffer): void {
    this.#store(TREE.LANES, key, undefined)
    const first = this.#firstOf(lane)
    if (first !== undefined && first.compare(key) < 0) return
    this.#setFirst(key, false)
    this.#setFirst(first, true)
  }

  #firstOf(lane: Buffer): Buffer | undefined {
    const [item] = this.#trees[TREE.LANES].from(lane)
    return item !== undefined && lane.compare(item.key, 0, lane.length) === 0 ? item.key : undefined
  }

  #setFirst(key: Buffer | undefined, isFirst: boolean): void {
    if (key !== undefined && key[key.length - STREAM_ID_BYTES - 1] === 1) this.#setQueued(idAtEnd(key), isFirst)
  }

  #setQueued(id: StreamId, queued: boolean): void {
    const hold = this.holdOf(id)
    if (hold !== undefined) this.#store(hold.queue, queueKey(id, hold), queued ? EMPTY : undefined)
  }

  #store(tree: number, key: Buffer, value: Buffer | undefined): void {
    if (value === undefined) this.#trees[tree].delete(key)
    else this.#trees[tree].set(key, value)
  }
}

/** The caller fills in the prefix. */
function keyOf(id: StreamId, prefixBytes = 0): Buffer {
  const key = Buffer.allocUnsafe(prefixBytes + STREAM_ID_BYTES)
  putId(key, prefixBytes, id)
  return key
}

function queueKey(id: StreamId, { dueMs }: Hold): Buffer {
  const key = keyOf(id, TIME_BYTES)
  key.writeUIntBE(dueMs, 0, TIME_BYTES)
  return key
}

function laneKey(lane: Buffer, id: StreamId, hold: Hold | undefined): Buffer {
  const key = keyOf(id, lane.length + 1)
  key.set(lane)
  key[lane.length] = hold === undefined ? 0 : 1
  return key
}

function idAtEnd(key: Buffer): StreamId {
  return getId(key, key.length - STREAM_ID_BYTES)
}
