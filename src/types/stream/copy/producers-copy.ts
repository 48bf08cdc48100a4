// Copies the idempotent producers of a stream that goes on changing. Each is copied whole, under its own number, and
// again after a change.

import type { Row } from '../../../storage/row.js'
import { Producer } from '../producer.js'
import type { Producers } from '../producers.js'
import type { CopiedStream } from './copied-stream.js'
import type { CopyStep, PartCopy } from './copy-step.js'

export class ProducersCopy implements PartCopy {
  readonly #source: CopiedStream
  readonly #target: CopiedStream
  /** The source gets another one when its limits change, which deletes all producers. */
  #table: Producers | undefined
  readonly #changed = new Set<number>()
  /** Of this pass. */
  #numbers: number[] | undefined

  constructor(source: CopiedStream, target: CopiedStream) {
    this.#source = source
    this.#target = target
  }

  get hasBegun(): boolean {
    return this.#table !== undefined
  }

  /** @param row of the source */
  note(row: Row): void {
    if (row instanceof Producer && this.hasBegun) this.#changed.add(row.number)
  }

  beginPass(): void {
    this.#numbers = undefined
  }

  advance(step: CopyStep): boolean {
    if (!this.#source.usesIdempotence) return true
    const [window, copy] = [this.#source.idempotence, this.#target.idempotence]
    const numbers = (this.#numbers ??= this.#plan(window.table, copy.table))
    const number = numbers.at(-1)
    if (number === undefined) return true
    const producer = window.table.withId(number)
    producer?.preload()
    step.write({ rows: 2 + (producer?.sizeAtMost ?? 0), bytes: producer?.name.length }, () => {
      copy.copyTotals(window)
      copy.table.copy(number, producer)
    })
    this.#changed.delete(numbers.pop()!)
    return false
  }

  finish(): void {
    if (this.#source.usesIdempotence) this.#target.idempotence.copyTotals(this.#source.idempotence)
  }

  /** The first to be copied comes last. */
  #plan(table: Producers, copied: Producers): number[] {
    if (table === this.#table) return [...this.#changed]
    const numbers = [...copied.numbers(), ...table.numbers()].reverse()
    this.#table = table
    this.#changed.clear()
    return numbers
  }
}
