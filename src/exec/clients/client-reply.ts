// The reply writer of a client: counts error replies for INFO errorstats, and stops a command whose reply has no
// memory.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { buffersMayGrow } from '../../base/working-memory.js'
import { ReplyWriter } from '../../resp/reply-writer.js'
import { FREE_REPLY_BYTES } from './reply-budget.js'

const BYTES_PER_CHECK = 4 * 1024 * 1024
/** An error may quote an argument of any length. */
const ERROR_BYTES_MAX = 16 * 1024 * 1024

export interface ReplyOwner {
  /** Whether a ReplyError may be thrown at the code that is writing. */
  mayFail(): boolean
  /** The output is about to reach `bytes`. @throws ReplyWait */
  grows(bytes: number, isRefusable: boolean): void
}

export class ClientReply extends ReplyWriter {
  readonly #counter: { countError(text: string): void }
  readonly #owner: ReplyOwner | undefined
  #uncheckedBytes = 0
  #writingError = false
  #refusable = false
  /** The output's length when exhaustsMemory() last found room. */
  #checkedBytes = 0

  constructor(counter: { countError(text: string): void }, owner?: ReplyOwner) {
    super()
    this.#counter = counter
    this.#owner = owner
  }

  override error(text: string): void {
    const shown = text.slice(0, ERROR_BYTES_MAX)
    this.#counter.countError(shown)
    this.#writingError = true
    super.error(shown)
    this.#writingError = false
  }

  refusable(write: () => void): void {
    this.#refusable = true
    try {
      write()
    } finally {
      this.#refusable = false
    }
  }

  /** Whether the output so far leaves too little memory to run another command of the same transaction. */
  exhaustsMemory(): boolean {
    const pendingBytes = this.position
    this.#checkedBytes = Math.min(this.#checkedBytes, pendingBytes)
    if (pendingBytes - this.#checkedBytes < BYTES_PER_CHECK) return false
    // Later than a single reply is refused, so that one long read does not fail the writes after it.
    if (!buffersMayGrow(pendingBytes / 4)) return true
    this.#checkedBytes = pendingBytes
    return false
  }

  protected override beforeGrowth(bytes: number): void {
    if (this.#writingError) return
    if (this.position + bytes > FREE_REPLY_BYTES) this.#owner?.grows(this.position + bytes, this.#refusable)
    if (this.position < BYTES_PER_CHECK) return
    this.#uncheckedBytes += bytes
    if (this.#uncheckedBytes < BYTES_PER_CHECK) return
    // The count stays after a refusal, so that the next command of a transaction is checked at once.
    const mayFail = this.#refusable || this.#owner?.mayFail() === true
    if (mayFail && !buffersMayGrow(this.position)) throw new ReplyError(replyErrors.noMemory)
    this.#uncheckedBytes = 0
  }
}
