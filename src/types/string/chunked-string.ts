// A long string. Its bytes are in chunks of one size (the last may be shorter), each a row of its own. So a change
// rewrites only its chunks, and a checkpoint, a copy or a reply borrows chunks instead of copying the whole.
//
// Invariants: (1) it never becomes shorter in place; (2) chunks that are not in memory are clean; (3) a change reads
// what it needs before it marks anything dirty.

import { assert } from '../../base/assert.js'
import { allocate, CHUNK_BYTES } from '../../base/allocation.js'
import { ReplyError, replyErrors, unlessCorrupt } from '../../base/errors.js'
import { hasRoomFor } from '../../native/memory-room.js'
import type { Inspection } from '../../storage/btree/inspection.js'
import { PageMiss } from '../../storage/cache/page-misses.js'
import type { RowRef } from '../../storage/cache/page-misses.js'
import { idKey, numberedKey, Row, StoreObject, Table } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import type { KeyValue, TypeName, TypeSpec } from '../key-value.js'
import { ChunksRead } from './chunks-read.js'
import type { LiveChunks } from './chunks-read.js'
import { checkedChunk, decodeStringMetadata, encodeStringMetadata } from './string-metadata.js'
import { inParts, CHUNKS_PER_PART } from './string-parts.js'
import type { Part } from './string-parts.js'
import { CHUNK_OBJECT_BYTES, ownBytes, StringChunk } from './string-chunk.js'
import type { ChunkOwner } from './string-chunk.js'

/** Code of the type in rows of the directory. Frozen. */
const CHUNKED_STRING = 7
/** Objects around the chunks in memory, about. */
const VALUE_BYTES = 400
/** Chunks that are fetched with one that is missed. */
const CHUNKS_AHEAD = 32
/** A read that lacks more chunks is a scan. */
const SHORT_CHUNKS_MAX = 4

interface Contents {
  length: number
  readonly chunkBytes: number
  readonly treeId: number
  /** Those in memory. */
  readonly chunks: (StringChunk | undefined)[]
}

let instances = 0

export class ChunkedString extends Row implements KeyValue, ChunkOwner, LiveChunks {
  readonly object: StoreObject
  readonly rows: Rows
  #contents: Contents | undefined
  /** How often chunks were changed, by their number. */
  #changes: Map<number, number> | undefined
  /** Tells it from an earlier load of the same string, whose changes were counted from zero too. */
  readonly #instance = ++instances

  private constructor(rows: Rows, id: number, contents: Contents | undefined) {
    super()
    this.rows = rows
    this.object = new StoreObject(id)
    this.#contents = contents
    rows.cache.heldBytes += VALUE_BYTES
  }

  /**
   * A new string of `chunks`, each of `chunkBytes` but the last.
   * @param shared others have these bytes as well; else they are the string's own from now on
   */
  static create(rows: Rows, chunks: readonly Buffer[], chunkBytes: number, shared = false): ChunkedString {
    const value = new ChunkedString(rows, rows.newId(), { length: 0, chunkBytes, treeId: rows.newId(), chunks: [] })
    rows.markNew(value)
    for (const chunk of chunks) value.#push(chunk, shared)
    return value
  }

  /** A new string with a copy of `bytes`. @throws ReplyError when there is no memory */
  static of(rows: Rows, bytes: Buffer, chunkBytes: number): ChunkedString {
    return ChunkedString.create(rows, splitIntoChunks(bytes, chunkBytes), chunkBytes)
  }

  /** A new string of `length` zeros, which take no memory before they are written to. */
  static zeros(rows: Rows, length: number, chunkBytes: number): ChunkedString {
    const value = ChunkedString.create(rows, [], chunkBytes)
    value.#pushZeros(length)
    return value
  }

  /** The string whose metadata record is the row `objectId`; read when it is used. */
  static stored(rows: Rows, objectId: number): ChunkedString {
    return new ChunkedString(rows, objectId, undefined)
  }

  get type(): TypeName {
    return 'string'
  }

  get spec(): TypeSpec {
    return chunkedStringType
  }

  get encoding(): string {
    return 'raw'
  }

  get length(): number {
    return this.#loaded.length
  }

  get chunkBytes(): number {
    return this.#loaded.chunkBytes
  }

  get treeId(): number {
    return this.#loaded.treeId
  }

  /** No integer is as long. */
  int64(): undefined {
    return undefined
  }

  /** A copy of bytes [from, to). @throws ReplyError when there is no memory */
  bytes(from = 0, to = this.length): Buffer {
    const bytes = allocate(to - from)
    this.visit(from, to, (part, at) => bytes.set(part, at - from))
    return bytes
  }

  /** As bytes(), all of them. */
  content(): Buffer {
    return this.bytes()
  }

  /** Shows bytes [from, to) in order, as they lie in memory, not to be changed; `visit` returns true to end it. */
  visit(from: number, to: number, visit: (part: Buffer, at: number) => boolean | void): void {
    this.#each(from, to, (chunk, begin) =>
      visit(within(chunk.content, from - begin, to - begin), Math.max(from, begin)),
    )
  }

  /** Bytes [from, to), good for ever. */
  lend(from: number, to: number): Buffer[] {
    const parts: Buffer[] = []
    this.#each(from, to, (chunk, begin) => void parts.push(within(chunk.lend(), from - begin, to - begin)))
    return parts
  }

  /** Differs whenever bytes [from, to), as far as there are any, may differ; among strings too. */
  stateOf(from: number, to: number): string {
    const { chunkBytes, length } = this.#loaded
    let changes = 0
    for (let number = Math.floor(from / chunkBytes); number * chunkBytes < to; number++) {
      changes += this.#changes?.get(number) ?? 0
    }
    return `${this.#instance} ${Math.min(to, length)} ${changes}`
  }

  #each(from: number, to: number, visit: (chunk: StringChunk, begin: number) => boolean | void): void {
    if (from >= to) return
    const { chunkBytes } = this.#loaded
    const last = Math.floor((to - 1) / chunkBytes)
    for (let number = Math.floor(from / chunkBytes); number <= last; number++) {
      if (visit(this.#chunk(number, last), number * chunkBytes) === true) return
    }
  }

  /** Whether lend() of bytes [from, to) would read nothing. */
  isResident(from: number, to: number): boolean {
    const { chunkBytes, chunks } = this.#loaded
    return !chunks.slice(Math.floor(from / chunkBytes), Math.ceil(to / chunkBytes)).includes(undefined)
  }

  /** Bytes [from, to) as they are now. */
  longRead(from: number, to: number): ChunksRead {
    const { chunkBytes, treeId, length } = this.#loaded
    return new ChunksRead(this, { treeId, chunkBytes, length }, from, to)
  }

  residentChunk(number: number): StringChunk | undefined {
    return this.#contents?.chunks[number]
  }

  /** Adds `tail` (copied) at the end; returns the new length. @throws ReplyError when there is no memory */
  append(tail: Buffer): number {
    const contents = this.#loaded
    const { chunkBytes, chunks } = contents
    const room = chunks.length * chunkBytes - contents.length
    const first = tail.subarray(0, Math.min(room, tail.length))
    const last = first.length === 0 ? undefined : this.#chunk(chunks.length - 1)
    const rest = splitIntoChunks(tail.subarray(first.length), chunkBytes)
    this.rows.markDirty(this)
    if (last !== undefined) this.#extend(last, first.length).set(first)
    for (const chunk of rest) this.#push(chunk, false)
    return contents.length
  }

  /**
   * Writes `bytes` (copied) at `offset`, with zeros up to there; returns the new length.
   * @throws ReplyError OOM when there is no memory for it; then nothing was changed
   */
  overwrite(offset: number, bytes: Buffer): number {
    if (!hasRoomFor(bytes.length)) throw new ReplyError(replyErrors.noMemory)
    const end = offset + bytes.length
    this.#reach(offset, end)
    const { chunkBytes } = this.#loaded
    for (let at = offset; at < end;) {
      const number = Math.floor(at / chunkBytes)
      const begin = number * chunkBytes
      const to = Math.min(end, begin + this.#sizeOf(number))
      const part = bytes.subarray(at - offset, to - offset)
      if (part.length === this.#sizeOf(number)) this.#replace(number, part)
      else this.#writable(number).set(part, at - begin)
      at = to
    }
    return this.length
  }

  /** Sets one bit, counted from the most significant of the first byte; returns the old one. */
  setBit(offset: number, bit: number): number {
    const at = Math.floor(offset / 8)
    const mask = 0x80 >>> (offset % 8)
    this.#reach(at, at + 1)
    const bytes = this.#writable(Math.floor(at / this.chunkBytes))
    const inChunk = at % this.chunkBytes
    const old = bytes[inChunk]
    bytes[inChunk] = bit === 1 ? old | mask : old & ~mask
    return (old & mask) === 0 ? 0 : 1
  }

  /** The byte at `offset`; 0 behind the end. */
  byteAt(offset: number): number {
    const { length, chunkBytes } = this.#loaded
    if (offset >= length) return 0
    const number = Math.floor(offset / chunkBytes)
    return this.#chunk(number).content[offset - number * chunkBytes]
  }

  /** Reads what is needed to write bytes [from, to), and makes the string at least `to` long. */
  #reach(from: number, to: number): void {
    const contents = this.#loaded
    const { chunkBytes, chunks } = contents
    const before = chunks.length
    for (let number = Math.floor(from / chunkBytes); number * chunkBytes < to && number < before; number++) {
      const begin = number * chunkBytes
      if (from > begin || to < begin + this.#sizeOf(number)) this.#chunk(number)
    }
    if (to <= contents.length) return
    const room = Math.min(before * chunkBytes, to) - contents.length
    const last = room === 0 ? undefined : this.#chunk(before - 1)
    this.rows.markDirty(this)
    if (last !== undefined) this.#extend(last, room).fill(0)
    this.#pushZeros(to - contents.length)
  }

  #sizeOf(number: number): number {
    const { length, chunkBytes } = this.#loaded
    return Math.min(chunkBytes, length - number * chunkBytes)
  }

  /** Adds `more` bytes, for the caller to fill, to the last chunk. The metadata record is dirty. */
  #extend(last: StringChunk, more: number): Buffer {
    const contents = this.#loaded
    this.#markDirty(last)
    const bytes = last.extend(more, contents.chunkBytes)
    contents.length += more
    return bytes
  }

  #push(content: Buffer, shared: boolean): void {
    const contents = this.#loaded
    contents.chunks.push(StringChunk.create(this, contents.chunks.length, content, shared))
    contents.length += content.length
  }

  #pushZeros(bytes: number): void {
    const { chunkBytes } = this.#loaded
    for (let left = bytes; left > 0; left -= chunkBytes) this.#push(ZEROS.subarray(0, Math.min(chunkBytes, left)), true)
  }

  /** Puts a copy of `bytes` in place of a whole chunk, which need not be in memory for that. */
  #replace(number: number, bytes: Buffer): void {
    const content = ownBytes(bytes)
    const chunk = this.#loaded.chunks[number] ?? StringChunk.unread(this, number)
    this.#markDirty(chunk)
    chunk.replace(content)
  }

  #writable(number: number): Buffer {
    const chunk = this.#chunk(number)
    this.#markDirty(chunk)
    return chunk.writable()
  }

  #markDirty(chunk: StringChunk): void {
    chunk.markDirty()
    this.#changes ??= new Map()
    this.#changes.set(chunk.number, (this.#changes.get(chunk.number) ?? 0) + 1)
    // A full cache may have taken it back before it was dirty.
    this.#loaded.chunks[chunk.number] = chunk
  }

  /** @param last the last chunk that is going to be wanted */
  #chunk(number: number, last = number): StringChunk {
    const resident = this.#loaded.chunks[number]
    if (resident !== undefined) return resident
    try {
      return this.#load(number)
    } catch (error) {
      if (!(error instanceof PageMiss) || last === number) throw error
      const rows = this.#rowsOf(number, last)
      throw new PageMiss(rows, this.rows.attempt.mayScan && rows.length > SHORT_CHUNKS_MAX)
    }
  }

  #load(number: number): StringChunk {
    const chunk = StringChunk.stored(this, number, this.#read(number))
    this.#loaded.chunks[number] = chunk
    chunk.admit()
    return chunk
  }

  #rowsOf(first: number, last: number): RowRef[] {
    const { chunks, treeId, chunkBytes } = this.#loaded
    const refs: RowRef[] = []
    for (let number = first; number <= last && refs.length <= CHUNKS_AHEAD; number++) {
      if (chunks[number] !== undefined) continue
      const load = (): void => this.#loadIfWanted(number)
      refs.push({ table: Table.Pages, key: numberedKey(treeId, number), bytes: chunkBytes, load })
    }
    return refs
  }

  /** Meanwhile the string may have been dropped or unloaded, or the chunk been read. */
  #loadIfWanted(number: number): void {
    if (this.object.unloaded) return
    if (this.object.droppedEpoch === 0 && this.#loaded.chunks[number] === undefined) this.#load(number)
  }

  #read(number: number): Buffer {
    const contents = this.#loaded
    const chunk = this.rows.read(Table.Pages, numberedKey(contents.treeId, number), undefined, contents.chunkBytes)
    return checkedChunk(chunk, contents, number)
  }

  get #loaded(): Contents {
    return this.#contents ?? this.#readMetadata()
  }

  #readMetadata(): Contents {
    assert(!this.object.unloaded, 'an unloaded value is not read')
    const shape = decodeStringMetadata(this.rows.read(Table.Metadata, this.rowKey()), this.object.id)
    const count = Math.ceil(shape.length / shape.chunkBytes)
    this.#contents = { ...shape, chunks: Array.from({ length: count }, () => undefined) }
    return this.#contents
  }

  evicted(chunk: StringChunk): void {
    const { chunks } = this.#loaded
    if (chunks[chunk.number] === chunk) chunks[chunk.number] = undefined
  }

  unload(): boolean {
    if (!this.object.tryUnload()) return false
    this.rows.cache.heldBytes -= VALUE_BYTES
    for (const chunk of this.#contents?.chunks ?? []) chunk?.release()
    this.#contents = undefined
    return true
  }

  drop(): void {
    const contents = unlessCorrupt(() => this.#loaded, undefined)
    this.rows.cache.heldBytes -= VALUE_BYTES
    this.rows.withdraw(this)
    this.rows.drop(this.object, contents === undefined ? [] : [contents.treeId])
    for (const chunk of contents?.chunks ?? []) chunk?.release()
  }

  digest(feed: (bytes: Uint8Array) => void): void {
    // Split as a StringValue does, whatever the size of this string's own chunks.
    for (let at = 0; at < this.length; at += CHUNK_BYTES) feed(this.bytes(at, Math.min(at + CHUNK_BYTES, this.length)))
  }

  /** Both have the same bytes in memory, until one changes a chunk. */
  copy(): ChunkedString {
    return ChunkedString.create(this.rows, this.lend(0, this.length), this.chunkBytes, true)
  }

  /** One step of copy(), as for inParts(). */
  copyInParts(done: Part<Buffer[]>[]): ChunkedString | undefined {
    const parts = inParts(done, {
      from: 0,
      to: this.length,
      partBytes: CHUNKS_PER_PART * this.chunkBytes,
      stateOf: (from, to) => this.stateOf(from, to),
      work: (from, to) => this.lend(from, to),
    })
    return parts && ChunkedString.create(this.rows, parts.flat(), this.chunkBytes, true)
  }

  /** Whole or lost. */
  salvaged(): KeyValue | undefined {
    return unlessCorrupt(() => this.copy(), undefined)
  }

  check(inspection: Inspection): void {
    inspection.owns(this.object.id)
    const { chunks, treeId } = this.#loaded
    inspection.ownsTree(treeId, { pages: chunks.length, blocks: 0 })
    const each = Array.from(chunks.keys(), number => ({ number, nodeCount: 1 }))
    for (const number of inspection.portion?.select(treeId, each) ?? chunks.keys()) {
      inspection.attempt(() => void this.#read(number), '; the string is lost')
      inspection.pageRead()
    }
  }

  memoryUsage(): number {
    const { length, chunks } = this.#loaded
    return VALUE_BYTES + length + chunks.length * CHUNK_OBJECT_BYTES
  }

  override get table(): Table {
    return Table.Metadata
  }

  override get owner(): StoreObject {
    return this.object
  }

  override rowKey(): Buffer {
    return idKey(this.object.id)
  }

  override encodeRow(): Buffer {
    return encodeStringMetadata(this.#loaded)
  }

  override rowBytes(): number {
    return VALUE_BYTES
  }
}

/** Chunks with copies of the bytes. @throws ReplyError OOM when there is no memory for them and for what others need */
export function splitIntoChunks(bytes: Buffer, chunkBytes: number): Buffer[] {
  const chunks: Buffer[] = []
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    const part = bytes.subarray(at, at + chunkBytes)
    if (!hasRoomFor(part.length)) throw new ReplyError(replyErrors.noMemory)
    chunks.push(ownBytes(part))
  }
  return chunks
}

/** Bytes [from, to) of a chunk, as far as it has them. */
function within(bytes: Buffer, from: number, to: number): Buffer {
  return from <= 0 && to >= bytes.length ? bytes : bytes.subarray(Math.max(from, 0), Math.min(to, bytes.length))
}

/** What every chunk of nothing but zeros is until it is written to. */
const ZEROS = Buffer.alloc(CHUNK_BYTES)

export const chunkedStringType: TypeSpec = {
  name: 'string',
  code: CHUNKED_STRING,
  load: (rows, objectId) => ChunkedString.stored(rows, objectId),
}
