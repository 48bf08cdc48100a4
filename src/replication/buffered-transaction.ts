// The commands of a Redis primary between MULTI and EXEC. One script or XREADGROUP can send millions, so they are kept
// as bytes, outside the JavaScript heap.

import { parseOne } from '../resp/request-parser.js'
import { Request } from '../resp/request.js'

const CHUNK_BYTES_MIN = 1024
const CHUNK_BYTES_MAX = 1 << 20

export class BufferedTransaction {
  readonly #chunks: { readonly bytes: Buffer; end: number }[] = []
  readonly #bytesMax: number
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** @throws when the transaction exceeds its limit */
  add({ buffer, from, to }: Request): void {
    const length = to - from
    if ((this.#bytes += length) > this.#bytesMax) {
      throw new Error(`a transaction of more than ${this.#bytesMax} bytes does not fit in memory-budget`)
    }
    let chunk = this.#chunks.at(-1)
    if (chunk === undefined || chunk.end + length > chunk.bytes.length) {
      const size = Math.max(length, CHUNK_BYTES_MIN, Math.min(this.#bytes, CHUNK_BYTES_MAX))
      this.#chunks.push((chunk = { bytes: Buffer.allocUnsafe(size), end: 0 }))
    }
    chunk.end += buffer.copy(chunk.bytes, chunk.end, from, to)
  }

  /** Empties the buffer. Each command is valid until the next. */
  *drain(): Generator<Request, void, undefined> {
    const request = new Request()
    for (let chunk; (chunk = this.#chunks.shift()) !== undefined;) {
      for (let at = 0; at < chunk.end;) {
        at = parseOne(chunk.bytes, at, request)
        if (at < 0) throw new Error('a transaction holds a malformed command')
        yield request
      }
    }
  }
}
