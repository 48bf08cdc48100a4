// A chunk of a long string: a row of Table.Pages that holds some of its bytes and nothing else. Resident while dirty,
// evictable when clean.
// Invariants: (1) bytes that were handed out (to a checkpoint, a reply, a copy) never change: appending writes behind
// them, everything else copies first; (2) the cache counts the chunk either as held or as an item of its own.

import { allocate } from '../../base/allocation.js'
import { numberedKey, Row, Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { Evictable, Rows } from '../../storage/rows.js'

/** Objects around the bytes in memory, about. */
export const CHUNK_OBJECT_BYTES = 260

/** The string that it is a chunk of. */
export interface ChunkOwner {
  readonly rows: Rows
  readonly object: StoreObject
  readonly treeId: number
  /** The chunk was clean, and is not in memory any more. */
  evicted(chunk: StringChunk): void
}

export class StringChunk extends Row implements Evictable {
  usedTick = 0
  cacheSlot = -1
  #content: Buffer
  /** The bytes were handed out: only what lies behind their end may be written. */
  #shared: boolean
  /** Bytes behind the end that are ours to append into. */
  #spareBytes = 0
  #counted: 'no' | 'held' | 'admitted' = 'no'

  private constructor(
    private readonly of: ChunkOwner,
    readonly number: number,
    content: Buffer,
    shared: boolean,
  ) {
    super()
    this.#content = content
    this.#shared = shared
  }

  /**
   * A chunk that is not stored yet.
   * @param shared others have these bytes as well
   */
  static create(owner: ChunkOwner, number: number, content: Buffer, shared: boolean): StringChunk {
    const chunk = new StringChunk(owner, number, content, shared)
    chunk.#hold()
    owner.rows.markNew(chunk)
    return chunk
  }

  /** One that was read just now; admit() follows when its string has it. */
  static stored(owner: ChunkOwner, number: number, content: Buffer): StringChunk {
    return new StringChunk(owner, number, content, false)
  }

  /** One that is stored but was not read, because markDirty() and replace() follow. */
  static unread(owner: ChunkOwner, number: number): StringChunk {
    return new StringChunk(owner, number, NOTHING, false)
  }

  /** Not to be changed; good until the next change. */
  get content(): Buffer {
    this.usedTick = this.of.rows.cache.tick
    return this.#content
  }

  /** As `content`, good for ever: the next change in place copies first. */
  lend(): Buffer {
    this.#shared = true
    return this.content
  }

  /** Before a change of any kind, of a chunk that may have been evicted since it was looked up. */
  markDirty(): void {
    this.of.rows.markDirty(this)
    if (this.#counted === 'no') this.#hold()
  }

  /** Its bytes, which may be written to. It must be dirty. @throws ReplyError when there is no memory */
  writable(): Buffer {
    if (this.#shared) this.replace(ownBytes(this.#content))
    return this.#content
  }

  /**
   * Adds `more` bytes and returns them for the caller to fill. It must be dirty.
   * @param capacity bytes that a chunk may have; room for all of them is made
   * @throws ReplyError when there is no memory
   */
  extend(more: number, capacity: number): Buffer {
    const before = this.#content
    const length = before.length + more
    if (more <= this.#spareBytes) {
      this.#put(Buffer.from(before.buffer, before.byteOffset, length), this.#spareBytes - more)
    } else {
      const room = allocate(capacity)
      room.set(before)
      this.#put(room.subarray(0, length), capacity - length)
      this.#shared = false
    }
    return this.#content.subarray(before.length)
  }

  /** Puts other bytes, its own from now on, in place of these. It must be dirty. */
  replace(content: Buffer): void {
    this.#put(content, 0)
    this.#shared = false
  }

  #put(content: Buffer, spareBytes: number): void {
    const delta = content.length - this.#content.length
    if (this.#counted === 'admitted') this.of.rows.cache.resized(this, delta)
    else this.of.rows.cache.heldBytes += delta
    this.#content = content
    this.#spareBytes = spareBytes
  }

  /** Its string is dropped. What a running checkpoint has still to write stays until it has. */
  release(): void {
    const { cache } = this.of.rows
    if (this.#counted === 'admitted') cache.forget(this)
    else if (this.#counted === 'held') cache.heldBytes -= this.cachedBytes
    this.#counted = 'no'
    if (this.dirtyEpoch === 0 || this.dirtyEpoch === this.of.object.droppedEpoch) this.#content = NOTHING
  }

  #hold(): void {
    this.#counted = 'held'
    this.of.rows.cache.heldBytes += this.cachedBytes
  }

  /** Clean: the cache may take it back, maybe at once. */
  admit(): void {
    const { cache } = this.of.rows
    if (this.#counted === 'held') cache.heldBytes -= this.cachedBytes
    this.#counted = 'admitted'
    cache.admit(this)
  }

  get cachedBytes(): number {
    return CHUNK_OBJECT_BYTES + this.#content.length
  }

  evict(): boolean {
    if (this.dirtyEpoch !== 0) return false
    this.#counted = 'no'
    this.of.evicted(this)
    return true
  }

  override get table(): Table {
    return Table.Pages
  }

  override get owner(): StoreObject {
    return this.of.object
  }

  override get partOf(): number {
    return this.of.treeId
  }

  override get partNumber(): number {
    return this.number
  }

  override rowKey(): Buffer {
    return numberedKey(this.of.treeId, this.number)
  }

  override encodeRow(): Buffer {
    return this.lend()
  }

  override rowBytes(): number {
    return this.cachedBytes
  }

  override onClean(): void {
    if (this.#counted === 'held') this.admit()
  }
}

const NOTHING = Buffer.alloc(0)

/** Memory of its own: a slice of a pool would keep the whole pool for as long as the value lives. */
export function ownBytes(bytes: Buffer): Buffer {
  const copy = allocate(bytes.length)
  copy.set(bytes)
  return copy
}
