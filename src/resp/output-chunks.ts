// The bytes of a reply under way, as a list of chunks for one writev. Short data is written side by side into a chunk;
// long stored bytes are a chunk of their own, by reference. Knows bytes, digits and headers, not the forms of RESP:
// those are in reply-writer.ts.
//
// Invariants: (1) the output is #closed in order, then chunk[start, at); (2) nothing that was taken is written to
// again; (3) an open deferred header lies whole in one chunk, the one its number names; (4) a chunk that is closed or
// taken lies in a pooled buffer only while the output has borrowed that buffer. Output of a few KiB is written to a
// pooled buffer, which returns to the pool when all of it is sent.

import { digitsOf, putHeader, putHeaderWord, putLineEnd } from 'millrace-shared/decimal'
import { assert } from '../base/assert.js'
import { Holder, PooledBuffer, pooledOf } from '../base/buffer-pool.js'
import { bulkBytesMax, putBulk } from '../base/bulk.js'
import { copyIntoView, putLatin1, viewOf } from '../base/copy-bytes.js'
import { ID_BULK_BYTES_MAX, putIdWords } from '../base/id-bulk.js'
import type { StreamId } from '../base/stream-id.js'
import type { Loans } from './loans.js'
import type { ByteSlice } from './reply.js'
import './request.js'

const CHUNK_BYTES_MIN = 1024
const CHUNK_BYTES_MAX = 16 * 1024
/**
 * Stored bytes from this length on go by reference. Below it, copying costs less than one more chunk to send
 * (measured).
 */
export const BY_REFERENCE_BYTES = 2048
/** The longest chunk in a pooled buffer. */
const POOLED_BYTES_MAX = 512 * 1024
/** Pooled bytes are borrowed instead of copied from this length on, unless they would keep far more memory. */
const BORROWED_BYTES_MIN = 16 * 1024
const BORROWED_SHARE_MIN = 1 / 4
/** What expect() allows for the headers around the slices. */
const FRAMING_BYTES = 32
/** What a deferred header leaves room for: type, one digit, CR LF. A longer count becomes a chunk of its own. */
const DEFERRED_BYTES = 4

export interface Taker {
  /** Returns how many of bytes[from, to) it has used; it keeps none. @param view of all of `bytes` */
  sendAtOnce?(bytes: Buffer, view: DataView, from: number, to: number): number
}

export class OutputChunks {
  /** Set by whoever reports when the output that was taken has left. Without it, no pooled buffer is borrowed. */
  loans: Loans | undefined = undefined
  #closed: Buffer[] = []
  #closedBytes = 0
  #chunk: Buffer = EMPTY
  #view = viewOf(EMPTY)
  /** The output has left the chunk given to restartIn; truncate() does not bring it back. */
  #spilled = false
  #start = 0
  #at = 0
  #chunkBytes = CHUNK_BYTES_MIN
  /** Set while #chunk is a pooled buffer. Also holds the ordinary chunk in which writing resumes afterwards. */
  #pooled: { buffer: PooledBuffer; readonly chunk: Buffer; readonly view: DataView; readonly at: number } | undefined
  /**
   * Open deferred headers, innermost last: the chunk each lies in (#closed.length: the one being written), and where.
   */
  readonly #deferredChunks: number[] = []
  readonly #deferredOffsets: number[] = []

  /** The bytes that are written and not taken, which is also a place to truncate to. */
  get position(): number {
    return this.#closedBytes + this.#at - this.#start
  }

  /** Hands over everything written. The bytes never change afterwards; the list is the caller's. */
  take(): Buffer[] {
    assert(this.#deferredChunks.length === 0, 'output taken in the middle of a deferred array')
    this.#closeChunk()
    const chunks = this.#closed
    this.#closed = []
    this.#closedBytes = 0
    return chunks
  }

  /**
   * Offers what was written, if that lies in one place, and forgets what `taker` has taken; true when nothing is left.
   * Its room is then written to again: a client of short replies never needs another chunk.
   */
  drainTo(taker: Taker): boolean {
    if (this.#closed.length > 0) return false
    const length = this.#at - this.#start
    const taken = length === 0 ? 0 : (taker.sendAtOnce?.(this.#chunk, this.#view, this.#start, this.#at) ?? 0)
    if (taken < length) this.#start += taken
    else if (this.#pooled === undefined) this.#at = this.#start
    else this.#leavePooled().release(Holder.Reply)
    return taken === length
  }

  /** Takes back everything written since `position`, deferred headers included. */
  truncate(position: number): void {
    let excess = this.position - position
    assert(excess >= 0, 'truncate beyond the end of the output')
    this.loans?.truncated()
    const written = Math.min(excess, this.#at - this.#start)
    this.#at -= written
    excess -= written
    while (excess > 0) {
      const last = this.#closed.pop()
      assert(last !== undefined)
      const kept = Math.max(last.length - excess, 0)
      if (kept > 0) this.#closed.push(last.subarray(0, kept))
      this.#closedBytes -= last.length - kept
      excess -= last.length - kept
    }
    while (this.#deferredChunks.length > 0 && !this.#innermostIsKept()) {
      this.#deferredChunks.pop()
      this.#deferredOffsets.pop()
    }
  }

  #innermostIsKept(): boolean {
    const chunk = this.#deferredChunks[this.#deferredChunks.length - 1]
    const offset = this.#deferredOffsets[this.#deferredOffsets.length - 1]
    if (chunk > this.#closed.length) return false
    return offset < (chunk === this.#closed.length ? this.#at - this.#start : this.#closed[chunk].length)
  }

  /** `type`, a count or length in [0, 2^53], CR LF. */
  protected header(type: number, value: number): void {
    this.#room(value < 10 ? 4 : digitsOf(value) + 3)
    this.#at = putHeaderWord(this.#chunk, this.#view, this.#at, type, value)
  }

  /** `type`, latin1 text, CR LF. */
  protected line(type: number, text: string): void {
    this.#room(text.length + 3)
    this.#chunk[this.#at] = type
    this.#at = putLineEnd(this.#chunk, putLatin1(text, this.#chunk, this.#at + 1))
  }

  /** Latin1 text, CR LF. */
  protected textBody(text: string): void {
    this.#room(text.length + 2)
    this.#at = putLineEnd(this.#chunk, putLatin1(text, this.#chunk, this.#at))
  }

  /** A whole number in [0, 2^53] as a bulk string. */
  protected integerBulk(value: number): void {
    this.#room(bulkBytesMax(value))
    this.#at = putBulk(this.#chunk, this.#at, value)
  }

  /** A copy of the bytes, CR LF. */
  protected bytesBody(bytes: Uint8Array): void {
    this.#room(bytes.length + 2)
    this.#chunk.set(bytes, this.#at)
    this.#at = putLineEnd(this.#chunk, this.#at + bytes.length)
  }

  /** A copy of bytes[from, to), CR LF. */
  protected sliceBody(bytes: Buffer, from: number, to: number): void {
    this.#room(to - from + 2)
    this.#at = putLineEnd(this.#chunk, copyIntoView(bytes, from, to, this.#chunk, this.#view, this.#at))
  }

  /** As a bulk string. */
  streamId(id: StreamId): void {
    this.#room(ID_BULK_BYTES_MAX)
    this.#at = putIdWords(this.#view, this.#at, id)
  }

  /** Writes bytes[from, to) verbatim. Long bytes that are not pooled are kept by reference, and must never change. */
  wire(bytes: Buffer, from: number, to: number): void {
    const length = to - from
    if (length < BY_REFERENCE_BYTES || this.#copies(bytes, length)) {
      this.#room(length)
      this.#at = copyIntoView(bytes, from, to, this.#chunk, this.#view, this.#at)
      return
    }
    // The reference keeps the bytes in memory after the cache has dropped them.
    this.beforeGrowth(length)
    this.#closeChunk()
    this.#closed.push(length === bytes.length ? bytes : bytes.subarray(from, to))
    this.#closedBytes += length
    const pooled = pooledOf(bytes)
    if (pooled !== undefined) this.loans!.add(pooled, length)
  }

  /** Of a slice that is long enough to go by reference. */
  #copies(bytes: Buffer, length: number): boolean {
    if (pooledOf(bytes) === undefined) return false
    return this.loans === undefined || length < Math.max(BORROWED_BYTES_MIN, bytes.length * BORROWED_SHARE_MIN)
  }

  /** Gives slices that wire() will copy one pooled buffer, instead of a series of chunks for the garbage collector. */
  expect(slices: readonly (ByteSlice | undefined)[]): void {
    let total = 0
    for (const slice of slices) {
      if (slice === undefined) continue
      const length = slice.to - slice.from
      if (length >= BY_REFERENCE_BYTES && !this.#copies(slice.bytes, length)) return
      total += length
    }
    this.reserve(total)
  }

  /** As expect(), for `bytes` in any pieces. */
  reserve(bytes: number): void {
    if (bytes >= BY_REFERENCE_BYTES && this.#mayPool(bytes + FRAMING_BYTES)) this.#room(bytes + FRAMING_BYTES)
  }

  #mayPool(bytes: number): boolean {
    if (this.loans !== undefined) return bytes <= POOLED_BYTES_MAX
    return this.#closed.length === 0 && this.position + bytes <= POOLED_BYTES_MAX
  }

  /** Starts over in `chunk`, forgetting everything written: for output that is read where it was written. */
  restartIn(chunk: Buffer): void {
    if (this.#pooled !== undefined) this.#leavePooled().release(Holder.Reply)
    if (this.#closed.length > 0) this.#closed = []
    this.#closedBytes = 0
    // Setting a length costs a call into the runtime even when it changes nothing.
    if (this.#deferredChunks.length > 0) this.#deferredChunks.length = this.#deferredOffsets.length = 0
    if (chunk !== this.#chunk) this.#writeTo(chunk)
    this.#spilled = false
    this.#start = 0
    this.#at = 0
  }

  /** Bytes from the start of the chunk given to restartIn, or -1 when the output did not stay in it. */
  get contiguousBytes(): number {
    return this.#closed.length === 0 && this.#start === 0 && !this.#spilled ? this.#at : -1
  }

  /** Leaves room for a header that is written by endDeferred. To be closed in reverse order; returns its token. */
  protected defer(): number {
    this.#room(DEFERRED_BYTES)
    this.#deferredOffsets.push(this.#at - this.#start)
    this.#at += DEFERRED_BYTES
    return this.#deferredChunks.push(this.#closed.length) - 1
  }

  protected endDeferred(token: number, type: number, count: number): void {
    const chunk = this.#deferredChunks.pop()
    const offset = this.#deferredOffsets.pop()
    assert(
      chunk !== undefined && offset !== undefined && token === this.#deferredChunks.length,
      'deferred out of order',
    )
    if (count < 10) {
      const current = chunk === this.#closed.length
      putHeader(current ? this.#chunk : this.#closed[chunk], current ? this.#start + offset : offset, type, count)
      return
    }
    // The body stays where it is: the chunk is split around the room, and the header comes between the halves.
    const header = Buffer.allocUnsafe(digitsOf(count) + 3)
    putHeader(header, 0, type, count)
    if (this.#pooled !== undefined) this.#closeChunk()
    if (chunk === this.#closed.length) this.#splitCurrent(offset, header)
    else this.#splitClosed(chunk, offset, header)
  }

  #splitCurrent(offset: number, header: Buffer): void {
    if (offset > 0) this.#closed.push(this.#chunk.subarray(this.#start, this.#start + offset))
    this.#closed.push(header)
    this.#closedBytes += offset + header.length
    this.#start += offset + DEFERRED_BYTES
  }

  #splitClosed(chunk: number, offset: number, header: Buffer): void {
    const whole = this.#closed[chunk]
    const parts = [whole.subarray(0, offset), header, whole.subarray(offset + DEFERRED_BYTES)]
    this.#closed.splice(chunk, 1, ...parts.filter(part => part.length > 0))
    this.#closedBytes += header.length - DEFERRED_BYTES
  }

  #room(bytes: number): void {
    if (this.#at + bytes > this.#chunk.length) this.#newChunk(bytes)
  }

  /** Called before memory is allocated for more output. It may throw to refuse. */
  protected beforeGrowth(_bytes: number): void {}

  #newChunk(bytes: number): void {
    this.beforeGrowth(Math.max(this.#chunkBytes, bytes))
    const isLong = bytes >= BY_REFERENCE_BYTES || this.#pooled !== undefined
    if (isLong && this.#mayPool(bytes)) return this.#pool(bytes)
    // Grows for those who write much at once, and shrinks for those whose chunk was used up by small replies.
    const factor = this.position > 0 ? 2 : 0.5
    this.#chunkBytes = Math.min(Math.max(this.#chunkBytes * factor, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX)
    this.#closeChunk()
    this.#spilled = true
    this.#writeTo(Buffer.allocUnsafe(Math.max(this.#chunkBytes, bytes)))
    this.#start = 0
    this.#at = 0
  }

  /** Moves the output to a pooled buffer with room for `bytes` more, so that the output stays contiguous. */
  #pool(bytes: number): void {
    if (this.#at - this.#start + bytes > POOLED_BYTES_MAX) this.#closeChunk()
    const buffer = PooledBuffer.take(this.#at - this.#start + bytes, Holder.Reply)
    const length = copyIntoView(this.#chunk, this.#start, this.#at, buffer.bytes, buffer.view, 0)
    if (this.#pooled === undefined) this.#pooled = { buffer, chunk: this.#chunk, view: this.#view, at: this.#start }
    else {
      this.#pooled.buffer.release(Holder.Reply)
      this.#pooled.buffer = buffer
    }
    this.#chunk = buffer.bytes
    this.#view = buffer.view
    this.#spilled = true
    this.#start = 0
    this.#at = length
  }

  /** Resumes writing in the chunk that the pooled buffer replaced, and returns the pooled buffer. */
  #leavePooled(): PooledBuffer {
    const { buffer, chunk, view, at } = this.#pooled!
    this.#pooled = undefined
    this.#chunk = chunk
    this.#view = view
    this.#start = this.#at = at
    return buffer
  }

  #writeTo(chunk: Buffer): void {
    this.#chunk = chunk
    this.#view = viewOf(chunk)
  }

  #closeChunk(): void {
    const length = this.#at - this.#start
    if (length > 0) this.#closed.push(this.#chunk.subarray(this.#start, this.#at))
    this.#closedBytes += length
    this.#start = this.#at
    if (this.#pooled === undefined) return
    const buffer = this.#leavePooled()
    if (length > 0 && this.loans === undefined) return buffer.abandon(Holder.Reply)
    if (length > 0) this.loans!.add(buffer, length)
    buffer.release(Holder.Reply)
  }
}

const EMPTY = Buffer.alloc(0)
