// The pooled buffers that a client's unsent output refers to. Output leaves in order, so a buffer is free once no more
// is unsent than was borrowed after it.

import type { PooledBuffer } from '../base/buffer-pool.js'

export class Loans {
  /** The memory of the buffers. */
  bytes = 0
  /** The oldest first, each with how much of the output lies in it. */
  readonly #loans: { readonly buffer: PooledBuffer; length: number }[] = []
  #length = 0

  add(buffer: PooledBuffer, length: number): void {
    const last = this.#loans.at(-1)
    this.#length += length
    if (last?.buffer === buffer) return void (last.length += length)
    this.#loans.push({ buffer: buffer.borrow(), length })
    this.bytes += buffer.bytes.length
  }

  /** Output was taken back, so the lengths no longer tell what has left. */
  truncated(): void {
    if (this.#length === 0) return
    for (const loan of this.#loans) loan.length = 0
    this.#length = 0
  }

  /** Gives back the buffers that lie before the last `unsentBytes` of the output. */
  settle(unsentBytes: number): void {
    const loans = this.#loans
    while (loans.length > 0 && unsentBytes <= this.#length - loans[0].length) {
      const { buffer, length } = loans.shift()!
      this.#length -= length
      this.bytes -= buffer.bytes.length
      buffer.giveBack()
    }
  }
}
