// What one client is to receive and the kernel has not taken yet. Holds the pieces by reference.
//
// Invariant: bytes leave in the order in which they were handed over, each once.

import { sendBuffers } from '../native/socket-send.js'

/** Chunks that one system call takes. */
const CHUNKS_MAX = 64
const EAGAIN = 11
/** Sent pieces are cut from the front of the list when there are so many of them. */
const SENT_KEPT = 1024

export class OutputQueue {
  /** Bytes that wait. */
  bytes = 0
  #chunks: Buffer[] = []
  /** Chunks before this one were sent. */
  #first = 0

  constructor(readonly fd: number) {}

  get chunks(): number {
    return this.#chunks.length - this.#first
  }

  /** Sends what the kernel takes at once and keeps the rest. False when the connection is broken. */
  send(chunks: Buffer[], bytes: number): boolean {
    if (this.bytes === 0) {
      const sent = sendBuffers(this.fd, chunks)
      if (sent === bytes) return true
      if (sent < 0 && sent !== -EAGAIN) return false
      this.#keep(chunks)
      this.bytes = bytes
      this.#sent(Math.max(sent, 0))
      return sent < 0 || this.flush()
    }
    this.#keep(chunks)
    this.bytes += bytes
    return true
  }

  /** Sends more of what waits. False when the connection is broken. */
  flush(): boolean {
    while (this.bytes > 0) {
      const sent = sendBuffers(this.fd, this.#chunks.slice(this.#first, this.#first + CHUNKS_MAX))
      if (sent === -EAGAIN) return true
      if (sent < 0) return false
      this.#sent(sent)
    }
    return true
  }

  clear(): void {
    this.bytes = 0
    this.#chunks = []
    this.#first = 0
  }

  #keep(chunks: Buffer[]): void {
    for (const chunk of chunks) if (chunk.length > 0) this.#chunks.push(chunk)
  }

  #sent(bytes: number): void {
    this.bytes -= bytes
    if (this.bytes === 0) return this.clear()
    const chunks = this.#chunks
    let rest = bytes
    while (rest >= chunks[this.#first].length) rest -= chunks[this.#first++].length
    if (rest > 0) chunks[this.#first] = chunks[this.#first].subarray(rest)
    if (this.#first > SENT_KEPT) {
      chunks.splice(0, this.#first)
      this.#first = 0
    }
  }
}
