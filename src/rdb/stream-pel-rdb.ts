// Reads the pending entries of a group from a dump, which lists them before it names their owners.

import { randomUUID } from 'node:crypto'
import { compareIds, getId, STREAM_ID_BYTES } from '../base/stream-id.js'
import type { StreamId } from '../base/stream-id.js'
import { countOf } from '../types/stream/count.js'
import type { Count } from '../types/stream/count.js'
import { addPart } from '../types/stream/stream-builder.js'
import type { Claim } from '../types/stream/stream-builder.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import { PayloadError } from './payload-error.js'
import type { RdbReader } from './rdb-reader.js'
import type { Steps } from './value-codec.js'

const PENDING_BYTES_MIN = STREAM_ID_BYTES + 8 + 1
/** The approximate memory of one. */
const PENDING_BYTES = 150
const BUFFERED_MAX = 50_000
const NOT_ASSIGNABLE = 'an owned entry is not pending, or has two owners'
const UNASSIGNED = 'pending entry without an owner'

export interface PelBuilder {
  /** IDs ascend. */
  add(id: StreamId, deliveredMs: number, deliveries: Count): void
  /** @param owner undefined releases the entry @throws PayloadError unless it is pending and unassigned */
  assign(id: StreamId, owner: string | undefined): void
  /** @throws PayloadError when an entry is unassigned */
  finish(): void
}

/** Groups and consumers may be unloaded between steps, so they are looked up by name each time. */
export function* readPending(reader: RdbReader, stream: StreamValue, group: string): Steps<PelBuilder> {
  const count = reader.count(PENDING_BYTES_MIN)
  const builder = count > BUFFERED_MAX ? new StoredPel(stream, group) : new BufferedPel(stream, group)
  let before: StreamId | undefined
  for (let i = 0; i < count; i++) {
    const id = getId(reader.raw(STREAM_ID_BYTES), 0)
    if (before !== undefined && compareIds(before, id) >= 0) throw new PayloadError('pending entries out of order')
    before = id
    reader.spend(PENDING_BYTES)
    builder.add(id, timeOf(reader.int64()), signed(reader.wide()))
    if (reader.shouldPause) yield
  }
  return builder
}

/** Reads the IDs that one consumer owns, or the released ones. */
export function* readOwned(reader: RdbReader, builder: PelBuilder, owner: string | undefined): Steps {
  for (let rest = reader.count(STREAM_ID_BYTES); rest > 0; rest--) {
    builder.assign(getId(reader.raw(STREAM_ID_BYTES), 0), owner)
    reader.scatter()
    if (reader.shouldPause) yield
  }
}

type BufferedEntry = Claim & { owner: string | undefined }

/** Collects the entries in memory and writes each once. */
class BufferedPel implements PelBuilder {
  readonly #entries: BufferedEntry[] = []
  readonly #released = new Set<BufferedEntry>()

  constructor(
    readonly stream: StreamValue,
    readonly group: string,
  ) {}

  add(id: StreamId, deliveredMs: number, deliveries: Count): void {
    this.#entries.push({ id, deliveredMs, deliveries, owner: undefined })
  }

  assign(id: StreamId, owner: string | undefined): void {
    const entry = this.#find(id)
    if (entry === undefined || this.#isAssigned(entry)) throw new PayloadError(NOT_ASSIGNABLE)
    if (owner === undefined) this.#released.add(entry)
    else entry.owner = owner
  }

  finish(): void {
    if (!this.#entries.every(entry => this.#isAssigned(entry))) throw new PayloadError(UNASSIGNED)
    const { stream, group } = this
    addPart(stream, { kind: 'claims', group, claims: this.#entries.filter(({ owner }) => owner !== undefined) })
    addPart(stream, { kind: 'claims', group, claims: this.#released })
  }

  #isAssigned(entry: BufferedEntry): boolean {
    return entry.owner !== undefined || this.#released.has(entry)
  }

  #find(id: StreamId): BufferedEntry | undefined {
    for (let low = 0, high = this.#entries.length; low < high;) {
      const middle = (low + high) >>> 1
      const order = compareIds(this.#entries[middle].id, id)
      if (order === 0) return this.#entries[middle]
      if (order < 0) low = middle + 1
      else high = middle
    }
    return undefined
  }
}

/** Stores the entries under a temporary consumer, so that their number is not limited by memory. */
class StoredPel implements PelBuilder {
  readonly #placeholder = randomUUID()

  constructor(
    readonly stream: StreamValue,
    readonly group: string,
  ) {
    addPart(stream, { kind: 'consumer', group, state: { name: this.#placeholder, seenMs: 0, activeMs: undefined } })
  }

  add(id: StreamId, deliveredMs: number, deliveries: Count): void {
    this.#claim({ id, owner: this.#placeholder, deliveredMs, deliveries, located: undefined })
  }

  assign(id: StreamId, owner: string | undefined): void {
    const located = this.stream.group(this.group)!.locatePending(id)
    if (located?.row.ownerName !== this.#placeholder) throw new PayloadError(NOT_ASSIGNABLE)
    this.#claim({ id, owner, deliveredMs: located.row.deliveredMs, deliveries: located.row.deliveries, located })
  }

  finish(): void {
    const group = this.stream.group(this.group)!
    if (group.consumer(this.#placeholder)!.pendingCount > 0) throw new PayloadError(UNASSIGNED)
    group.deleteConsumer(this.#placeholder)
  }

  #claim(claim: Claim): void {
    addPart(this.stream, { kind: 'claims', group: this.group, claims: [claim] })
  }
}

/** A counter of 64 bits as it is kept here: Redis shows all of them as signed. */
export function signed(value: number | bigint): Count {
  return typeof value === 'number' ? value : countOf(BigInt.asIntN(64, value))
}

/** Unix ms within what is kept here; only corruption and clients that set it can be outside. */
export function timeOf(ms: number): number {
  return Math.min(Math.max(ms, 0), Number.MAX_SAFE_INTEGER)
}
