// A list of 32-bit integers off the heap, which grows without copying.

const SEGMENT_BITS = 12
const SEGMENT_MASK = (1 << SEGMENT_BITS) - 1

export class IntList {
  length = 0
  readonly #segments: Int32Array[] = []

  /** Returns its index. */
  push(value: number): number {
    if (this.length >>> SEGMENT_BITS === this.#segments.length) this.#segments.push(new Int32Array(SEGMENT_MASK + 1))
    this.set(this.length, value)
    return this.length++
  }

  at(index: number): number {
    return this.#segments[index >>> SEGMENT_BITS][index & SEGMENT_MASK]
  }

  set(index: number, value: number): void {
    this.#segments[index >>> SEGMENT_BITS][index & SEGMENT_MASK] = value
  }
}
