// The Huffman codes that blocks were seen to have. A block's code lies at its start, a second read away from most of
// its records. But the code seldom changes from one block to the next, and a record's checksum tells a wrong guess.

/** With a code that changes all the time, guessing is useless. */
const KNOWN_MAX = 1024

export class KnownCodes {
  /** By ascending serial. Of a run of blocks with one code, only the two ends are kept. */
  readonly #known: { readonly serial: number; readonly code: Buffer }[] = []

  /** The codes of the nearest known blocks before and after this one. */
  guesses(serial: number): Buffer[] {
    const at = this.#placeOf(serial)
    const [before, after] = [this.#known[at - 1]?.code, this.#known[at]?.code]
    if (before === undefined) return after === undefined ? [] : [after]
    return after === undefined || after === before ? [before] : [before, after]
  }

  /** @param bytes are copied */
  learn(serial: number, bytes: Buffer): void {
    const known = this.#known
    if (known.length >= KNOWN_MAX) known.length = 0
    const code = this.guesses(serial).find(guess => guess.equals(bytes)) ?? Buffer.from(new Uint8Array(bytes).buffer)
    const at = this.#placeOf(serial)
    known.splice(at, 0, { serial, code })
    if (known[at + 1]?.code === code && known[at + 2]?.code === code) known.splice(at + 1, 1)
    if (known[at - 1]?.code === code && known[at - 2]?.code === code) known.splice(at - 1, 1)
  }

  /** The number of known blocks up to this one. */
  #placeOf(serial: number): number {
    let low = 0
    for (let high = this.#known.length; low < high;) {
      const middle = (low + high) >>> 1
      if (this.#known[middle].serial <= serial) low = middle + 1
      else high = middle
    }
    return low
  }
}
