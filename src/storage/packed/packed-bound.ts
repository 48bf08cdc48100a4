// How long a packed record may be. Values that grow in step all reach the bound at once, and promoting them together
// would stall every client. So after a burst of promotions, the bound is somewhat higher for the rest of an interval.

import { verifiesCheckpoints } from '../checkpoint/snapshot-verifier.js'

/** What a block can hold. */
const RECORD_BYTES_LIMIT = 48 * 1024
/** Few enough to leave most of an interval to clients. */
const PROMOTIONS_PER_INTERVAL = 32
const GRACE = 1.25

export class PackedBound {
  /** The bound in force. Within a command it can only rise. */
  bytes = 0
  /** What the limits on a record's number of items are multiplied by. */
  stretch = 1
  /** In verifying mode, counts the commands, so that a value can assert that the running one has asked it for room. */
  command = 0
  readonly #commandStep = verifiesCheckpoints() ? 1 : 0
  #configured = 0
  #promotions = 0

  /** packed-max-bytes */
  get configured(): number {
    return this.#configured
  }

  set configured(bytes: number) {
    this.#configured = bytes
    this.beginInterval()
  }

  beginCommand(): void {
    this.command += this.#commandStep
  }

  beginInterval(): void {
    this.bytes = this.#configured
    this.stretch = 1
    this.#promotions = 0
  }

  countPromotion(): void {
    if (++this.#promotions !== PROMOTIONS_PER_INTERVAL) return
    this.bytes = Math.min(Math.floor(this.#configured * GRACE), RECORD_BYTES_LIMIT)
    this.stretch = GRACE
  }
}
