// The array that a batch handler gets, with a record of what the handler did to it. The handler may work on a sorted
// copy, so the position of a result says nothing unless this record ties it to an entry.

/** One call of map(): the entries in their order at that time, and what the callback made of each. */
export interface Mapping<Item> {
  readonly order: readonly Item[]
  readonly values: readonly unknown[]
}

/** A handler may call map() in a loop. */
const MAPPINGS_MAX = 8
const COPYING = [Symbol.iterator, 'slice', 'filter', 'concat', 'toSorted', 'toReversed']

export class BatchArray<Item> {
  /** An ordinary array, whose recording methods are not enumerable. */
  readonly given: Item[]
  readonly #mappings: Mapping<Item>[] = []
  #hasIndexes = false
  #mayBeReordered = false

  constructor(readonly entries: readonly Item[]) {
    this.given = [...entries]
    this.#after('map', values => {
      const mapping = { order: Array.from(this.given.values()), values: [...(values as unknown[])] }
      if (this.#mappings.unshift(mapping) > MAPPINGS_MAX) this.#mappings.pop()
      this.#mayBeReordered = true
    })
    this.#after('forEach', (_, [callback]) => {
      this.#hasIndexes ||= (callback as () => unknown).length > 1
      this.#mayBeReordered ||= !this.#isUnchanged
    })
    for (const name of COPYING) this.#after(name, () => (this.#mayBeReordered = true))
  }

  /** The handler has taken the entries' indexes from forEach(), and has neither copied nor changed the array. */
  get isIndexed(): boolean {
    return this.#hasIndexes && !this.#mayBeReordered && this.#isUnchanged
  }

  get #isUnchanged(): boolean {
    return this.given.length === this.entries.length && this.entries.every((item, i) => item === this.given[i])
  }

  /** The last calls of map() that covered every entry once, the latest first. */
  get mappings(): Mapping<Item>[] {
    return this.#mappings.filter(({ order }) => {
      const covered = new Set(order)
      return order.length === this.entries.length && this.entries.every(item => covered.has(item))
    })
  }

  #after(name: PropertyKey, record: (result: unknown, args: unknown[]) => unknown): void {
    const value = (...args: unknown[]): unknown => {
      const result: unknown = Reflect.apply(Reflect.get(Array.prototype, name), this.given, args)
      record(result, args)
      return result
    }
    Object.defineProperty(this.given, name, { value, configurable: true, writable: true })
  }
}
