// A set of keys for `millrace check`, as a count and a checksum that does not depend on their order.

import { crc32c } from '../../../native/crc32c.js'

export class KeySum {
  count = 0
  #sum = 0

  add(key: Buffer): void {
    const crc = crc32c(key, 0, key.length)
    // A CRC is linear, so without this step two keys that have swapped a part could keep the sum.
    this.#sum = (this.#sum + Math.imul(crc ^ (crc >>> 15), crc | 1)) >>> 0
    this.count++
  }

  equals(other: KeySum): boolean {
    return this.count === other.count && this.#sum === other.#sum
  }
}
