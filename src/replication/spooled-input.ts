// Reads a connection ahead of its consumer into a queue on disk, of at most repl-backlog-size.

import { setTimeout as sleep } from 'node:timers/promises'
import { stopIfInvariantBroken } from '../base/assert.js'
import type { LinkSocket } from './link-socket.js'
import type { ReplicationParts } from './parts.js'
import { Spool } from './spool.js'

const FULL_WAIT_MS = 10

export class SpooledInput {
  readonly #parts: ReplicationParts
  readonly #socket: LinkSocket
  readonly #spool: Spool
  #offset = 0
  #failure: Error | undefined
  #wake: (() => void) | undefined

  constructor(parts: ReplicationParts, socket: LinkSocket) {
    this.#parts = parts
    this.#socket = socket
    this.#spool = new Spool(parts.config.values.dir)
  }

  get receivedBytes(): number {
    return this.#spool.end
  }

  /** Takes over reading the socket. Never rejects. */
  async start(): Promise<void> {
    while (this.#failure === undefined) {
      try {
        if (this.#spool.end - this.#offset > this.#parts.config.values.replBacklogSize) await sleep(FULL_WAIT_MS)
        else {
          const chunk = await this.#socket.some()
          if (this.#failure === undefined) this.#spool.append(chunk)
        }
      } catch (error) {
        stopIfInvariantBroken(error)
        this.#failure = error as Error
      }
      this.#wake?.()
    }
  }

  /** Resolves with the number of bytes read. The end of the connection is reported after all that came before it. */
  async read(buffer: Buffer): Promise<number> {
    while (this.#offset === this.#spool.end) {
      if (this.#failure !== undefined) throw this.#failure
      await new Promise<void>(resolve => (this.#wake = resolve))
    }
    const length = this.#spool.read(buffer, this.#offset)
    this.#spool.discardBefore((this.#offset += length))
    return length
  }

  close(): void {
    this.#failure ??= new Error('the link is closed')
    this.#spool.close()
  }
}
