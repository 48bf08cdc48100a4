// When buffers make V8 mark its heap. Left to itself it begins once they have grown by 64 MiB, and from then on makes
// each further buffer pay for a step of marking: a turn that makes twenty takes 100 ms. Here it is told once, a little
// earlier, and the growth is taken out of its account, so that marking goes on at its usual pace. Used by: store.
//
// The account sinks below zero with time. The V8 of Node 20 looks at differences only; others are left to themselves.

import { addon } from '../native/addon.js'

const V8_LIMIT_BYTES = 64 << 20
const GROWTH_BYTES_MAX = 48 << 20
const IS_KNOWN_V8 = process.versions.v8.startsWith('11.')

export class BufferPressure {
  readonly #adjust: ((bytes: number) => number) | undefined
  #lowBytes = Infinity
  /** Growth that has left the account, and that V8 was not told of yet. */
  #untoldBytes = 0
  #keptBytes = 0

  /** @param adjust adds to V8's account and returns it */
  constructor(adjust = IS_KNOWN_V8 ? addon.adjustExternalMemory : undefined) {
    this.#adjust = adjust
  }

  /**
   * After each turn.
   * @param heapBytes of objects that stay, about: the more to mark, the less often it pays
   * @param keptBytes of all buffers until now whose owner uses them again: marking for their sake would find nothing
   */
  look(heapBytes = 0, keptBytes = 0): void {
    if (this.#adjust === undefined) return
    if (keptBytes > this.#keptBytes) this.#adjust(this.#keptBytes - keptBytes)
    this.#keptBytes = keptBytes
    const grownBytes = this.#adjust(0) - this.#lowBytes
    if (grownBytes < 0) this.#lowBytes = this.#adjust(0)
    if (grownBytes < GROWTH_BYTES_MAX) return
    this.#untoldBytes += grownBytes
    if (this.#untoldBytes < heapBytes) {
      this.#lowBytes = this.#adjust(-grownBytes)
      return
    }
    this.#untoldBytes = 0
    this.#adjust(V8_LIMIT_BYTES)
    this.#lowBytes = this.#adjust(-V8_LIMIT_BYTES - grownBytes)
  }
}
