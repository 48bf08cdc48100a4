// Where deferred effects lie in the journal, as chains off the heap. A chain is a ring, known by its last effect.

import type { WriteSettings } from '../commands/table/settings.js'
import { IntList } from '../storage/packed/int-list.js'

/** A part of one segment within which the settings stay the same. */
interface Stretch {
  readonly segment: Buffer
  readonly settings: WriteSettings
  readonly firstEffect: number
}

/** The memory of one effect here. */
export const LINK_BYTES = 12

export class DeferredEffects {
  readonly #next = new IntList()
  /** Offsets in the segment: of the effect's record, and of the effect. */
  readonly #records = new IntList()
  readonly #effects = new IntList()
  readonly #stretches: Stretch[] = []

  /** Where the effects come from that are appended next. */
  enter(segment: Buffer, settings: WriteSettings): void {
    const last = this.#stretches.at(-1)
    if (last?.segment === segment && last.settings === settings) return
    this.#stretches.push({ segment, settings, firstEffect: this.#next.length })
  }

  /** Returns the longer chain. */
  append(chain: number | undefined, recordAt: number, effectAt: number): number {
    const effect = this.#records.push(recordAt)
    this.#effects.push(effectAt)
    this.#next.push(chain === undefined ? effect : this.#next.at(chain))
    if (chain !== undefined) this.#next.set(chain, effect)
    return effect
  }

  /** Removes the first effect and returns it. The chain is empty once that is its own number. */
  shift(chain: number): number {
    const first = this.#next.at(chain)
    this.#next.set(chain, this.#next.at(first))
    return first
  }

  recordAt(effect: number): number {
    return this.#records.at(effect)
  }

  effectAt(effect: number): number {
    return this.#effects.at(effect)
  }

  stretchOf(effect: number): Stretch {
    let [low, high] = [0, this.#stretches.length - 1]
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.#stretches[middle].firstEffect <= effect) low = middle
      else high = middle - 1
    }
    return this.#stretches[low]
  }
}
