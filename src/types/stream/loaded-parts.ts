// The groups, consumers or producers that are in memory, by name and by id. Most owners have one, and need no maps.

import { NameOrder } from './groups/name-order.js'

export interface Part {
  /** latin1. */
  readonly name: string
  /** The end of its row's key: above 0, and never reused within its owner. */
  readonly number: number
  /** Releases its memory, after which it must not be used. False, and nothing happens, while any of it is dirty. */
  unload(): boolean
}

export class LoadedParts<T extends Part> {
  #sole: T | undefined
  #byName: Map<string, T> | undefined
  #byId: Map<number, T> | undefined
  #order: NameOrder<T> | undefined

  get size(): number {
    return this.#byName?.size ?? (this.#sole === undefined ? 0 : 1)
  }

  get(name: string): T | undefined {
    return this.#sole?.name === name ? this.#sole : this.#byName?.get(name)
  }

  withId(id: number): T | undefined {
    return this.#sole?.number === id ? this.#sole : this.#byId?.get(id)
  }

  add(part: T): void {
    if (this.#byName === undefined && this.#sole === undefined) {
      this.#sole = part
      return
    }
    if (this.#sole !== undefined) this.#map(this.#sole)
    this.#sole = undefined
    this.#map(part)
    this.#order?.added(part)
  }

  #map(part: T): void {
    this.#byName = (this.#byName ?? new Map<string, T>()).set(part.name, part)
    this.#byId = (this.#byId ?? new Map<number, T>()).set(part.number, part)
  }

  delete(part: T): void {
    this.#sole = undefined
    this.#byName?.delete(part.name)
    this.#byId?.delete(part.number)
    this.#order?.removed(part)
  }

  /** The cached order refers to deleted parts until it is next used. */
  forgetOrder(): void {
    this.#order = undefined
  }

  /** Oldest first. Skips those deleted meanwhile; those added meanwhile may be among them. */
  values(): IterableIterator<T> {
    return this.#byName?.values() ?? this.#soleValue()
  }

  *#soleValue(): Generator<T> {
    if (this.#sole !== undefined) yield this.#sole
    else if (this.#byName !== undefined) yield* this.#byName.values()
  }

  /** Ascending by the bytes of the name. The array never changes afterwards. */
  sorted(): readonly T[] {
    if (this.#byName !== undefined) return (this.#order ??= new NameOrder()).of(this.#byName)
    return this.#sole === undefined ? [] : [this.#sole]
  }
}
