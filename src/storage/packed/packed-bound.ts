// How long a packed record may be.

import { verifiesCheckpoints } from '../checkpoint/snapshot-verifier.js'

export class PackedBound {
  /** packed-max-bytes */
  bytes = 0
  /** In verifying mode, counts the commands, so that a value can assert that the running one has asked it for room. */
  command = 0
  readonly #commandStep = verifiesCheckpoints() ? 1 : 0

  beginCommand(): void {
    this.command += this.#commandStep
  }
}
