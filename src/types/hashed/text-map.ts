// Strings by strings, in the order in which they came. Most hashes have a few fields, and many live briefly: those are
// one array that is searched, since a Map is made, and made anew at each doubling, by V8's runtime.
// Used by: packed-fields.

const PAIRS_MAX = 12
const EXACT_PAIRS_MAX = 3

export class TextMap {
  size = 0
  /** Key, value, key, value; until there were more than PAIRS_MAX. */
  #pairs: string[] = NO_PAIRS
  #map: Map<string, string> | undefined = undefined

  get(key: string): string | undefined {
    if (this.#map !== undefined) return this.#map.get(key)
    const at = this.#placeOf(key)
    return at < 0 ? undefined : this.#pairs[at + 1]
  }

  /** Returns the value that it replaces. */
  put(key: string, value: string): string | undefined {
    if (this.#map !== undefined) {
      const old = this.#map.get(key)
      this.size = this.#map.set(key, value).size
      return old
    }
    const at = this.#placeOf(key)
    if (at < 0) return void this.#add(key, value)
    const old = this.#pairs[at + 1]
    this.#pairs[at + 1] = value
    return old
  }

  /** Removes it, and returns its value. */
  take(key: string): string | undefined {
    const old = this.get(key)
    if (old === undefined) return undefined
    this.size--
    if (this.#map !== undefined) this.#map.delete(key)
    else if (this.size === 0) this.#pairs = NO_PAIRS
    else this.#pairs.splice(this.#placeOf(key), 2)
    return old
  }

  /** The first key for which `test` says true. Nothing may change meanwhile. */
  find(test: (key: string, value: string) => boolean | void): string | undefined {
    if (this.#map !== undefined) for (const [key, value] of this.#map) if (test(key, value) === true) return key
    const pairs = this.#pairs
    for (let at = 0; at < pairs.length; at += 2) if (test(pairs[at], pairs[at + 1]) === true) return pairs[at]
    return undefined
  }

  #placeOf(key: string): number {
    const pairs = this.#pairs
    const { length } = key
    for (let at = 0; at < pairs.length; at += 2) if (pairs[at].length === length && pairs[at] === key) return at
    return -1
  }

  #add(key: string, value: string): void {
    if (this.size++ === 0) this.#pairs = [key, value]
    // A push makes room for seventeen more, which few hashes need.
    else if (this.size <= EXACT_PAIRS_MAX) this.#pairs = this.#pairs.toSpliced(this.#pairs.length, 0, key, value)
    else this.#pairs.push(key, value)
    if (this.size <= PAIRS_MAX) return
    const map = new Map<string, string>()
    this.find((name, text) => void map.set(name, text))
    this.#map = map
    this.#pairs = NO_PAIRS
  }
}

/** Of the same kind to V8 as those that hold strings. */
const NO_PAIRS = [''].slice(1)
