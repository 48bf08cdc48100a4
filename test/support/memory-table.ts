// One table of MemoryRows: a Map whose keys can also be listed by prefix, in order, without a pass over all of them.
// Keys are latin1 text, which sorts as the bytes do.

export class MemoryTable<Value> extends Map<string, Value> {
  /** May still hold deleted keys. Sorted again after a key was added. */
  #sorted: string[] | undefined

  override set(key: string, value: Value): this {
    if (!this.has(key)) this.#sorted = undefined
    return super.set(key, value)
  }

  keysWith(prefix: string): string[] {
    const sorted = (this.#sorted ??= [...this.keys()].sort())
    let from = 0
    for (let end = sorted.length; from < end;) {
      const middle = (from + end) >>> 1
      if (sorted[middle] < prefix) from = middle + 1
      else end = middle
    }
    let to = from
    while (sorted[to]?.startsWith(prefix)) to++
    return sorted.slice(from, to).filter(key => this.has(key))
  }
}
