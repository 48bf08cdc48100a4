// The idempotence window of a packed stream: a section of its record, with the producers in order of name. It is
// searched linearly, which the size of a record bounds.
//
// Invariants: (1) a producer has at least one entry; (2) the times of its entries never decrease.

import { assert } from '../../../base/assert.js'
import { latin1Of, putLatin1 } from '../../../base/copy-bytes.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { addedMsMin, expiryMsOf } from '../idempotence-window.js'
import type {
  IdempotenceFigures,
  IdempotenceLimits,
  IdempotenceTotals,
  IdempotenceWindow,
  IdempotentEntry,
  ProducerWindow,
} from '../idempotence-window.js'
import { DIGEST_BYTES, IDEMPOTENT_ENTRY as ENTRY } from '../known-ids.js'
import {
  addToField,
  compareName,
  hasWindow,
  HEADER,
  PACKED_PRODUCER as PRODUCER,
  readCount,
  readId,
  sectionOffset,
  WINDOW,
  windowOffset,
  WITH_WINDOW_VERSION,
  writeCount,
  writeId,
} from './layout.js'

/** The most that noting one entry of this producer adds to a record. */
export function windowRoom(producer: string): number {
  return WINDOW.PRODUCERS + PRODUCER.NAME + producer.length + ENTRY.BYTES
}

/** Offsets count from the start of the record. */
export class PackedIdempotence implements IdempotenceWindow {
  lastWasDuplicate = false

  constructor(readonly record: PackedRecord) {}

  get limits(): IdempotenceLimits | undefined {
    if (!hasWindow(this.record)) return undefined
    const { view } = this.record
    const at = this.record.at + windowOffset(this.record)
    return { durationS: view.getUint32(at + WINDOW.DURATION), sizeMax: view.getUint32(at + WINDOW.SIZE_MAX) }
  }

  get totals(): IdempotenceTotals | undefined {
    const { limits } = this
    return limits && { ...limits, added: this.#counter(WINDOW.ADDED), duplicates: this.#counter(WINDOW.DUPLICATES) }
  }

  get producerCount(): number {
    return this.#offsets().length
  }

  find(producer: string, digest: string, nowMs: number): StreamId | undefined {
    const { limits, record } = this
    const offset = limits === undefined ? -1 : this.#findProducer(producer)
    const index = offset < 0 ? -1 : this.#findDigest(offset, digest)
    if (index < 0 || this.#addedMs(offset, index) < addedMsMin(limits!, nowMs)) return undefined
    return readId(record.view, record.at + this.#entryOffset(offset, index) + ENTRY.ID)
  }

  add(producer: string, digest: string, id: StreamId, addedMs: number, defaults: IdempotenceLimits): void {
    const { record } = this
    const limits = this.limits ?? this.#setLimits(defaults)
    const oldestMs = addedMsMin(limits, addedMs)
    let offset = this.#findProducer(producer)
    // A clock that stepped back must not put what is young behind what is old.
    const lastMs = Math.max(addedMs, offset < 0 ? 0 : this.#lastMs(offset))
    if (offset < 0) {
      offset = ~offset
      const at = this.#splice(offset, 0, PRODUCER.NAME + producer.length)
      record.view.setUint16(at + PRODUCER.NAME_BYTES, producer.length)
      record.view.setUint16(at + PRODUCER.ENTRIES, 0)
      putLatin1(producer, record.bytes, at + PRODUCER.NAME)
    }
    const earlier = this.#findDigest(offset, digest)
    if (earlier >= 0) this.#removeEntries(offset, earlier, 1)
    const size = this.#size(offset)
    let old = Math.max(size - limits.sizeMax + 1, 0)
    while (old < size && this.#addedMs(offset, old) < oldestMs) old++
    this.#removeEntries(offset, 0, old)
    const at = this.#splice(this.#entryOffset(offset, size - old), 0, ENTRY.BYTES)
    putLatin1(digest, record.bytes, at + ENTRY.DIGEST)
    writeId(record.view, at + ENTRY.ID, id)
    writeCount(record.view, at + ENTRY.ADDED_MS, lastMs)
    addToField(record, offset + PRODUCER.ENTRIES, 1)
    this.#expire(oldestMs)
    this.#setCounter(WINDOW.ADDED, this.#counter(WINDOW.ADDED) + 1)
    this.lastWasDuplicate = false
  }

  get nextExpiryMs(): number {
    const lastMsMin = this.#offsets().reduce((least, offset) => Math.min(least, this.#lastMs(offset)), Infinity)
    return expiryMsOf(this.limits, lastMsMin)
  }

  hasExpired(nowMs: number): boolean {
    return this.nextExpiryMs <= nowMs
  }

  expire(nowMs: number): void {
    if (this.hasExpired(nowMs)) this.#expire(addedMsMin(this.limits!, nowMs))
  }

  countDuplicate(): void {
    this.lastWasDuplicate = true
    // An old journal can name a duplicate in a stream that has no window.
    if (hasWindow(this.record)) this.#setCounter(WINDOW.DUPLICATES, this.#counter(WINDOW.DUPLICATES) + 1)
  }

  configure(limits: Partial<IdempotenceLimits>, defaults: IdempotenceLimits): boolean {
    const present = this.limits
    const { durationS, sizeMax } = present ?? defaults
    const wanted = { durationS: limits.durationS ?? durationS, sizeMax: limits.sizeMax ?? sizeMax }
    const differs = wanted.durationS !== durationS || wanted.sizeMax !== sizeMax
    if (present === undefined || differs) this.#setLimits(wanted)
    if (differs) this.#expire(Infinity)
    return differs
  }

  adopt(limits: IdempotenceLimits, added: number, duplicates: number): void {
    this.#setLimits(limits)
    this.#setCounter(WINDOW.ADDED, added)
    this.#setCounter(WINDOW.DUPLICATES, duplicates)
  }

  figures(nowMs: number, defaults: IdempotenceLimits): IdempotenceFigures {
    const { totals } = this
    if (totals === undefined) return { ...defaults, producers: 0, ids: 0, added: 0, duplicates: 0 }
    const oldestMs = addedMsMin(totals, nowMs)
    const known = this.#offsets().map(offset => this.#entries(offset).filter(one => one.addedMs >= oldestMs).length)
    return {
      ...totals,
      producers: known.filter(count => count > 0).length,
      ids: known.reduce((sum, count) => sum + count, 0),
    }
  }

  producers(): ProducerWindow[] {
    const { bytes, at } = this.record
    return this.#offsets().map(offset => {
      const entries = this.#entries(offset)
      const name = latin1Of(bytes, at + offset + PRODUCER.NAME, at + this.#entryOffset(offset, 0))
      return { name, size: entries.length, sizeAtMost: entries.length, contents: () => entries }
    })
  }

  producersToCopy(): ProducerWindow[] {
    return this.producers()
  }

  /** Creates the section if necessary. */
  #setLimits(limits: IdempotenceLimits): IdempotenceLimits {
    const { record } = this
    const offset = windowOffset(record)
    if (hasWindow(record)) record.willChange()
    else {
      const at = record.splice(offset, 0, WINDOW.PRODUCERS)
      record.bytes.fill(0, at, at + WINDOW.PRODUCERS)
      record.view.setUint16(at + WINDOW.SECTION_BYTES, WINDOW.PRODUCERS)
      record.bytes[record.at + HEADER.VERSION] = WITH_WINDOW_VERSION
    }
    record.view.setUint32(record.at + offset + WINDOW.DURATION, limits.durationS)
    record.view.setUint32(record.at + offset + WINDOW.SIZE_MAX, limits.sizeMax)
    return limits
  }

  #counter(field: number): number {
    return Number(readCount(this.record.view, this.record.at + windowOffset(this.record) + field))
  }

  #setCounter(field: number, value: number): void {
    this.record.willChange()
    writeCount(this.record.view, this.record.at + windowOffset(this.record) + field, value)
  }

  /** Removes the producers without an entry from `oldestMs` on. */
  #expire(oldestMs: number): void {
    for (const offset of this.#offsets().toReversed()) {
      if (this.#lastMs(offset) < oldestMs) this.#splice(offset, this.#endOf(offset) - offset, 0)
    }
  }

  #removeEntries(offset: number, index: number, count: number): void {
    if (count === 0) return
    this.#splice(this.#entryOffset(offset, index), count * ENTRY.BYTES, 0)
    addToField(this.record, offset + PRODUCER.ENTRIES, -count)
  }

  /** As PackedRecord.splice(), within the section. */
  #splice(offset: number, removed: number, inserted: number): number {
    const { record } = this
    assert(record.length + inserted - removed <= 0xffff, 'the caller has asked for room')
    const at = record.splice(offset, removed, inserted)
    addToField(record, windowOffset(record) + WINDOW.SECTION_BYTES, inserted - removed)
    return at
  }

  #offsets(): number[] {
    const offsets: number[] = []
    const end = sectionOffset(this.record)
    for (let offset = windowOffset(this.record) + WINDOW.PRODUCERS; offset < end; offset = this.#endOf(offset)) {
      offsets.push(offset)
    }
    return offsets
  }

  /** The offset of the producer, or the complement of where it belongs. */
  #findProducer(name: string): number {
    const { bytes, view, at } = this.record
    const end = sectionOffset(this.record)
    for (let offset = windowOffset(this.record) + WINDOW.PRODUCERS; offset < end; offset = this.#endOf(offset)) {
      const order = compareName(bytes, at + offset + PRODUCER.NAME, view.getUint16(at + offset), name)
      if (order >= 0) return order === 0 ? offset : ~offset
    }
    return ~end
  }

  /** The index among the producer's entries, or -1. */
  #findDigest(offset: number, digest: string): number {
    const first = this.record.at + this.#entryOffset(offset, 0) + ENTRY.DIGEST
    let index = this.#size(offset) - 1
    while (index >= 0 && compareName(this.record.bytes, first + index * ENTRY.BYTES, DIGEST_BYTES, digest) !== 0)
      index--
    return index
  }

  #entries(offset: number): IdempotentEntry[] {
    const { bytes, view, at: start } = this.record
    return Array.from({ length: this.#size(offset) }, (_, index) => {
      const at = start + this.#entryOffset(offset, index)
      const digest = latin1Of(bytes, at + ENTRY.DIGEST, at + ENTRY.DIGEST + DIGEST_BYTES)
      return { digest, id: readId(view, at + ENTRY.ID), addedMs: this.#addedMs(offset, index) }
    })
  }

  #size(offset: number): number {
    return this.record.view.getUint16(this.record.at + offset + PRODUCER.ENTRIES)
  }

  #entryOffset(offset: number, index: number): number {
    const nameBytes = this.record.view.getUint16(this.record.at + offset + PRODUCER.NAME_BYTES)
    return offset + PRODUCER.NAME + nameBytes + index * ENTRY.BYTES
  }

  #endOf(offset: number): number {
    return this.#entryOffset(offset, this.#size(offset))
  }

  #addedMs(offset: number, index: number): number {
    return Number(readCount(this.record.view, this.record.at + this.#entryOffset(offset, index) + ENTRY.ADDED_MS))
  }

  #lastMs(offset: number): number {
    return this.#addedMs(offset, this.#size(offset) - 1)
  }
}
