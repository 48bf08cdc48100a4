// Changes that are kept out of their pages for a moment, because most are undone before a checkpoint needs them.
// All are flushed before each snapshot point.

export interface WriteBuffer {
  /** Moves its changes into their records. It must not read from the store or fail. Called once. */
  close(): void
}

/** Bounds their memory, and the work before a snapshot point. */
export const WRITE_BUFFERS_MAX = 128

export class WriteBuffers {
  readonly #ring = Array.from<WriteBuffer | undefined>({ length: WRITE_BUFFERS_MAX })
  #next = 0

  /** Closes the oldest one if there is no room. */
  add(buffer: WriteBuffer): void {
    this.#ring[this.#next]?.close()
    this.#ring[this.#next] = buffer
    this.#next = (this.#next + 1) % WRITE_BUFFERS_MAX
  }

  closeAll(): void {
    for (const buffer of this.#ring) buffer?.close()
    this.#ring.fill(undefined)
  }
}
