// The array that a batch handler gets, with a record of what the handler did to it. A handler that sorts this array may
// return its results in the old order or in the new one, and only that record can tell which.

/** One call of map(): the entries in their order at that time, and what the callback made of each. */
export interface Mapping<Item> {
  readonly order: readonly Item[]
  readonly values: readonly unknown[]
}

/** A handler may call map() in a loop. */
const MAPPINGS_MAX = 8

export class BatchArray<Item> {
  /** An ordinary array, whose recording methods are not enumerable. */
  readonly given: Item[]
  readonly #mappings: Mapping<Item>[] = []
  readonly #taken: Item[] = []

  constructor(readonly entries: readonly Item[]) {
    this.given = [...entries]
    this.#after<unknown[]>('map', values => {
      if (this.#mappings.unshift({ order: [...this.given], values: [...values] }) > MAPPINGS_MAX) this.#mappings.pop()
    })
    this.#after<Item | undefined>('shift', item => item !== undefined && this.#taken.push(item))
    this.#after<Item[]>('splice', items => items.forEach(item => this.#taken.push(item)))
  }

  /** Taking entries from the array's front keeps their order. */
  get isInOrder(): boolean {
    const order = [...this.#taken, ...this.given]
    return order.length === this.entries.length && order.every((item, i) => item === this.entries[i])
  }

  /** The last calls of map() that covered every entry once, the latest first. */
  get mappings(): Mapping<Item>[] {
    return this.#mappings.filter(({ order }) => {
      const covered = new Set(order)
      return order.length === this.entries.length && this.entries.every(item => covered.has(item))
    })
  }

  #after<Result>(name: 'map' | 'shift' | 'splice', record: (result: Result) => unknown): void {
    const value = (...args: unknown[]): Result => {
      const result = Reflect.apply(Array.prototype[name], this.given, args) as Result
      record(result)
      return result
    }
    Object.defineProperty(this.given, name, { value, configurable: true, writable: true })
  }
}
