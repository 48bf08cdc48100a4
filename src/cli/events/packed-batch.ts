// A batch of entries as one argument for a script, in MessagePack. An argument for each word would cost the client
// more than all its other work. msgpackr does not serve, because Lua's cmsgpack refuses its type for bytes.

import { copyBytes, putLatin1, viewOf } from '../../base/copy-bytes.js'
import { release, takePooled } from './pooled-bytes.js'

const [UINT32, STRING] = [0xce, 0xdb]
/** The type, and a number of 32 bits. */
const HEADER_BYTES = 5
/** Most batches never have to grow. */
const FIRST_BYTES = 640 << 10

export class PackedBatch implements Disposable {
  /** For each entry, the number of its line. */
  readonly lines: number[] = []
  /** For each entry, that of the input up to it, without blank lines, line ends and byte order marks. */
  readonly checksums: number[] = []
  readonly #starts: number[] = []
  #bytes: Buffer = Buffer.alloc(0)
  #view = viewOf(this.#bytes)
  #end = 0

  /** @param before how many entries of the input precede it */
  constructor(public before: number) {}

  get length(): number {
    return this.lines.length
  }

  get byteLength(): number {
    return this.#end
  }

  /** For each entry the number of its words, and then its ID and its fields. Lua needs no table to pass them on. */
  get bytes(): Buffer {
    return this.#bytes.subarray(this.#starts[0], this.#end)
  }

  idAt(index: number): string {
    return this.#bytes.toString('latin1', this.#starts[index] + 2 * HEADER_BYTES, this.#idEndOf(index))
  }

  get fieldsOfFirst(): Buffer {
    return this.#bytes.subarray(this.#idEndOf(0), this.#starts[1] ?? this.#end)
  }

  #idEndOf(index: number): number {
    const at = this.#starts[index] + HEADER_BYTES
    return at + HEADER_BYTES + this.#view.getUint32(at + 1)
  }

  /** @param id for XADD @param spans the start and the end of each name and value in `source` */
  add(line: number, checksum: number, id: string, source: Buffer, spans: readonly number[]): void {
    this.#reserve(HEADER_BYTES * (spans.length / 2 + 2) + id.length + source.length)
    this.lines.push(line)
    this.checksums.push(checksum)
    this.#starts.push(this.#end)
    const bytes = this.#bytes
    let at = this.#header(this.#end, UINT32, spans.length / 2 + 1)
    at = putLatin1(id, bytes, this.#header(at, STRING, id.length))
    for (let i = 0; i < spans.length; i += 2) {
      at = copyBytes(source, spans[i], spans[i + 1], bytes, this.#header(at, STRING, spans[i + 1] - spans[i]))
    }
    this.#end = at
  }

  /** Leaves out the first `count` entries. */
  skip(count: number): void {
    this.before += count
    for (const list of [this.lines, this.checksums, this.#starts]) list.splice(0, count)
  }

  [Symbol.dispose](): void {
    release(this.#bytes)
  }

  #header(at: number, type: number, number: number): number {
    this.#bytes[at] = type
    this.#view.setUint32(at + 1, number)
    return at + HEADER_BYTES
  }

  #reserve(room: number): void {
    if (this.#end + room <= this.#bytes.length) return
    const larger = takePooled(Math.max(2 * this.#end + room, FIRST_BYTES))
    this.#bytes.copy(larger, 0, 0, this.#end)
    release(this.#bytes)
    this.#bytes = larger
    this.#view = viewOf(larger)
  }
}
