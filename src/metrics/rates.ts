// The `instantaneous_` fields of INFO: how fast counters have grown over their latest samples.

const WINDOW_US = 1_600_000

export class Rates<Name extends string> {
  readonly #read: () => Record<Name, number>
  readonly #samples: { readonly atUs: number; readonly values: Record<Name, number> }[] = []

  constructor(read: () => Record<Name, number>) {
    this.#read = read
  }

  /** @param nowUs monotonic */
  sample(nowUs: number): void {
    this.#samples.push({ atUs: nowUs, values: this.#read() })
    while (this.#samples.length > 2 && nowUs - this.#samples[0].atUs > WINDOW_US) this.#samples.shift()
  }

  perSecond(name: Name): number {
    if (this.#samples.length === 0) return 0
    const first = this.#samples[0]
    const last = this.#samples.at(-1)!
    return last.atUs > first.atUs ? ((last.values[name] - first.values[name]) * 1e6) / (last.atUs - first.atUs) : 0
  }

  /** The counters were reset. */
  reset(): void {
    this.#samples.length = 0
  }
}
