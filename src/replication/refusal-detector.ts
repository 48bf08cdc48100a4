// Tells from a link's failed connections that its primary no longer listens, as after the end of its process.

import { ClosedError } from './link-socket.js'

const RESET_CODES: readonly (string | undefined)[] = ['ECONNRESET', 'EPIPE']

export class RefusalDetector {
  /** The primary has accepted the link before, and has refused it since. */
  isRefused = false
  #wasAccepted = false
  #wasDropped = false

  accepted(): void {
    this.#wasAccepted = true
    this.isRefused = this.#wasDropped = false
  }

  /** @param hasReceived whether any byte arrived on the connection that failed */
  failed(error: NodeJS.ErrnoException, hasReceived: boolean): void {
    // A proxy in front of a dead primary accepts each connection and drops it. One drop may be only a reset.
    const isDropped = !hasReceived && (error instanceof ClosedError || RESET_CODES.includes(error.code))
    if (error.code === 'ECONNREFUSED' || (isDropped && this.#wasDropped)) this.isRefused = this.#wasAccepted
    this.#wasDropped = isDropped
  }
}
