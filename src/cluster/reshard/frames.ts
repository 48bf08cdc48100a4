// The byte stream of a slot move: effects, each after its length and its clock. It may be cut anywhere.

import type { Mutable } from 'millrace-shared/mutable'
import { viewCommand } from '../../recovery/replay.js'
import { Request } from '../../resp/request.js'

const HEADER = { LENGTH: 0, NOW_MS: 4, BYTES: 10 } as const
const TIME_BYTES = HEADER.BYTES - HEADER.NOW_MS
/** Twice this is still below the least `proto-max-bulk-len`. */
export const CHUNK_BYTES = 256 * 1024

export class FrameWriter {
  readonly bytes: number = 0
  #chunks: Buffer[] = []

  /** `effect` must not change before take(). */
  add(this: Mutable<FrameWriter>, nowMs: number, effect: Buffer): void {
    const header = Buffer.allocUnsafe(HEADER.BYTES)
    header.writeUInt32LE(effect.length, HEADER.LENGTH)
    header.writeUIntLE(nowMs, HEADER.NOW_MS, TIME_BYTES)
    this.#chunks.push(header, effect)
    this.bytes += HEADER.BYTES + effect.length
  }

  take(this: Mutable<FrameWriter>): Buffer {
    const frames = Buffer.concat(this.#chunks, this.bytes)
    this.#chunks = []
    this.bytes = 0
    return frames
  }
}

export class FrameReader {
  /** Received, and not yet part of a whole frame. */
  readonly bytes: number = 0
  readonly #chunks: Buffer[] = []
  #header: Buffer | undefined

  /** Takes `chunk` over. */
  feed(this: Mutable<FrameReader>, chunk: Buffer): void {
    if (chunk.length > 0) this.#chunks.push(chunk)
    this.bytes += chunk.length
  }

  /** Undefined until a whole frame has arrived. @throws when it holds no command */
  next(): { nowMs: number; effect: Request } | undefined {
    const header = (this.#header ??= this.#take(HEADER.BYTES))
    const body = header && this.#take(header.readUInt32LE(HEADER.LENGTH))
    if (header === undefined || body === undefined) return undefined
    this.#header = undefined
    const effect = new Request()
    if (!viewCommand(effect, body)) throw new Error('a frame holds no command')
    return { nowMs: header.readUIntLE(HEADER.NOW_MS, TIME_BYTES), effect }
  }

  #take(this: Mutable<FrameReader>, length: number): Buffer | undefined {
    if (length > this.bytes) return undefined
    this.bytes -= length
    const chunks: Buffer[] = []
    for (let left = length; left > 0;) {
      const [chunk] = this.#chunks
      chunks.push(chunk.subarray(0, left))
      if (chunk.length > left) this.#chunks[0] = chunk.subarray(left)
      else this.#chunks.shift()
      left -= chunk.length
    }
    return chunks.length === 1 ? chunks[0] : Buffer.concat(chunks)
  }
}
