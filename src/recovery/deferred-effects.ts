// The journal positions of deferred effects, off the heap. Each key has a chain: a circular list, identified by its
// last effect.

import type { WriteSettings } from '../commands/table/settings.js'
import { IntList } from '../storage/packed/int-list.js'

/** A part of one segment within which the settings stay the same. */
interface Span {
  readonly segment: Buffer
  readonly settings: WriteSettings
  readonly firstEffect: number
}

/** The memory that one effect takes. */
export const LINK_BYTES = 12

export class DeferredEffects {
  readonly #next = new IntList()
  /** By effect: where in the segment its record begins, and where it does. */
  readonly recordOffsets = new IntList()
  readonly offsets = new IntList()
  readonly #spans: Span[] = []

  /** Sets the segment and the settings of the effects that are appended next. */
  enter(segment: Buffer, settings: WriteSettings): void {
    const last = this.#spans.at(-1)
    if (last?.segment === segment && last.settings === settings) return
    this.#spans.push({ segment, settings, firstEffect: this.#next.length })
  }

  /** Returns the longer chain. */
  append(chain: number | undefined, recordAt: number, effectAt: number): number {
    const effect = this.recordOffsets.push(recordAt)
    this.offsets.push(effectAt)
    this.#next.push(chain === undefined ? effect : this.#next.at(chain))
    if (chain !== undefined) this.#next.set(chain, effect)
    return effect
  }

  /** Removes and returns the first effect. If that equals `chain`, it was the last. */
  shift(chain: number): number {
    const first = this.#next.at(chain)
    this.#next.set(chain, this.#next.at(first))
    return first
  }

  spanOf(effect: number): Span {
    let [low, high] = [0, this.#spans.length - 1]
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.#spans[middle].firstEffect <= effect) low = middle
      else high = middle - 1
    }
    return this.#spans[low]
  }
}
