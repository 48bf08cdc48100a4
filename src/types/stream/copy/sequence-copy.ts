// A part of a stream that is ordered by ID, loses its front and grows at its end. Each pass trims the copy, and then
// appends to it.

import { ID_MIN } from '../../../base/stream-id.js'
import type { CopiedStream } from './copied-stream.js'
import type { CopyStep, PartCopy } from './copy-step.js'

export abstract class SequenceCopy implements PartCopy {
  /** The pass ends here, however fast producers are. */
  protected end = ID_MIN
  #isTrimmed = false

  constructor(
    protected readonly source: CopiedStream,
    protected readonly target: CopiedStream,
  ) {}

  /** True when the copy has nothing left before the source's first item. */
  protected abstract trim(step: CopyStep): boolean
  /** True when the copy has all items up to `end`. */
  protected abstract append(step: CopyStep): boolean

  beginPass(): void {
    this.#isTrimmed = false
    this.end = this.source.lastId
  }

  advance(step: CopyStep): boolean {
    if (this.#isTrimmed) return this.append(step)
    this.#isTrimmed = this.trim(step)
    return false
  }
}
