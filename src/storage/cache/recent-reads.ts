// Tells the first use of a record from its second, so that data which is read once displaces nothing from the cache.
// Each read sets one bit, chosen by a hash. The bits are kept in two generations, so a read is forgotten once between
// one and two caches' worth of other data has been read. A hash collision only caches a record one read early.

const BITS = 1 << 20
/** More reads in one generation would cause too many hash collisions. */
const READS_MAX = BITS / 8

export class RecentReads {
  #newer: Uint8Array | undefined = undefined
  #older: Uint8Array | undefined = undefined
  #reads = 0
  #bytes = 0

  /** Notes a read of the record that `one` and `other` identify. Returns whether the record was read recently. */
  isRepeated(one: number, other: number, bytes: number, cacheBytes: number): boolean {
    const mixed = Math.imul(Math.imul(one, 0x9e3779b1) ^ other, 0x85ebca6b)
    const bit = Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 12
    const newer = (this.#newer ??= new Uint8Array(BITS / 8))
    const older = (this.#older ??= new Uint8Array(BITS / 8))
    const mask = 1 << (bit & 7)
    if (((newer[bit >>> 3] | older[bit >>> 3]) & mask) !== 0) return true
    newer[bit >>> 3] |= mask
    this.#bytes += bytes
    if (++this.#reads < READS_MAX && this.#bytes < cacheBytes) return false
    this.#newer = older.fill(0)
    this.#older = newer
    this.#reads = this.#bytes = 0
    return false
  }
}
