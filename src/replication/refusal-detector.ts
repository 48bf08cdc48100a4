// Detects from a link's failed connections that the primary no longer listens, as when its process has ended.

import { ClosedError } from './link-socket.js'

/** 'dropped': connections end before their first byte, as at a proxy in front of a dead primary. */
export type Refusal = 'refused' | 'dropped'

const RESET_CODES: readonly (string | undefined)[] = ['ECONNRESET', 'EPIPE']

export class RefusalDetector {
  /** Set only if the primary has accepted the link before. Cleared when the primary accepts the link again. */
  refusal: Refusal | undefined
  #wasAccepted = false
  #wasDropped = false

  accepted(): void {
    this.#wasAccepted = true
    this.#wasDropped = false
    this.refusal = undefined
  }

  /** @param hasReceived whether any byte arrived on the connection that failed */
  failed(error: NodeJS.ErrnoException, hasReceived: boolean): void {
    if (!this.#wasAccepted) return
    const isDropped = !hasReceived && (error instanceof ClosedError || RESET_CODES.includes(error.code))
    if (error.code === 'ECONNREFUSED') this.refusal = 'refused'
    // A single drop may be an ordinary connection reset, so two in a row are needed.
    else if (isDropped && this.#wasDropped) this.refusal ??= 'dropped'
    this.#wasDropped = isDropped
  }
}
