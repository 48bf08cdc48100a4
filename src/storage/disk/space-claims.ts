// Disk space that stored values will need later, and that admission therefore keeps unused. The claims are derived
// from the values, and are counted again after each start.

import { assert } from '../../base/assert.js'

export class SpaceClaims {
  /** The sum of all claims. */
  bytes = 0
  readonly #byObject = new Map<number, number>()
  /** Meanwhile a claim of 0 is kept too, because it outdates what the store holds. */
  #isRestoring = true

  of(objectId: number): number {
    return this.#byObject.get(objectId) ?? 0
  }

  set(objectId: number, bytes: number): void {
    this.bytes += bytes - (this.#byObject.get(objectId) ?? 0)
    assert(this.bytes >= 0, 'no claim is released twice')
    if (bytes > 0 || this.#isRestoring) this.#byObject.set(objectId, bytes)
    else this.#byObject.delete(objectId)
  }

  /** Takes the claim of a value as it is stored, unless the value has changed since the start. */
  restore(objectId: number, bytes: number): void {
    if (bytes > 0 && !this.#byObject.has(objectId)) this.set(objectId, bytes)
  }

  endRestoring(): void {
    this.#isRestoring = false
    for (const [objectId, bytes] of this.#byObject) if (bytes === 0) this.#byObject.delete(objectId)
  }
}
