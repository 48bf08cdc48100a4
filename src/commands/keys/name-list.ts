// The key names of a KEYS or SCAN reply. A long list is kept off the heap, in RESP form, and sent as the client reads.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { buffersMayGrow } from '../../base/working-memory.js'
import { BytesReply, isLongReply } from '../shared/long-reply.js'
import type { CommandContext } from '../table/context.js'

const CHUNK_BYTES = 64 * 1024
const CHUNKS_PER_CHECK = 64
/** '$', the length and two line ends. */
const FRAME_BYTES_MAX = 16

export class NameList {
  #count = 0
  readonly #chunks: Buffer[] = []
  #chunkedBytes = 0
  /** The names after the last chunk. */
  #tail: string[] = []
  #tailBytes = 0

  /** @throws ReplyError OOM */
  add(name: string): void {
    this.#count++
    this.#tail.push(name)
    this.#tailBytes += name.length + FRAME_BYTES_MAX
    if (this.#tailBytes >= CHUNK_BYTES) this.#encodeTail()
  }

  /** Ends the command's reply with the array of names. */
  send(ctx: CommandContext): void {
    ctx.reply.array(this.#count)
    if (isLongReply(ctx, this.#chunkedBytes)) {
      this.#encodeTail()
      return ctx.stream(new BytesReply(this.#chunks))
    }
    for (const chunk of this.#chunks) ctx.reply.wire(chunk, 0, chunk.length)
    for (const name of this.#tail) ctx.reply.latin1(name)
  }

  #encodeTail(): void {
    if ((this.#chunks.length + 1) % CHUNKS_PER_CHECK === 0 && !buffersMayGrow(this.#chunkedBytes)) {
      throw new ReplyError(replyErrors.noMemory)
    }
    const chunk = Buffer.from(this.#tail.map(name => `$${name.length}\r\n${name}\r\n`).join(''), 'latin1')
    this.#chunks.push(chunk)
    this.#chunkedBytes += chunk.length
    this.#tail = []
    this.#tailBytes = 0
  }
}
