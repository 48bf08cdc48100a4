// Counters and gauges of a layer as plain data, in Prometheus' model: a name, what it means, and a value for each set
// of labels. Whoever wants the text format renders it with metricsText.

export type Labels = Readonly<Record<string, string>>

export interface Metric {
  readonly name: string
  readonly type: 'counter' | 'gauge'
  readonly help: string
  readonly samples: readonly { readonly labels: Labels; readonly value: number }[]
}

/** The names of a layer with their meaning; an unknown name does not compile. */
export class Metrics<Name extends string> {
  /** By name, and then by the JSON of the labels. */
  readonly #samples = new Map<Name, Map<string, { labels: Labels; value: number }>>()

  /** @param base labels that every sample carries */
  constructor(
    private readonly names: Readonly<Record<Name, Pick<Metric, 'type' | 'help'>>>,
    private readonly base: Labels = {},
  ) {}

  add(name: Name, by = 1, labels: Labels = {}): void {
    this.#sample(name, labels).value += by
  }

  set(name: Name, value: number, labels: Labels = {}): void {
    this.#sample(name, labels).value = value
  }

  snapshot(): Metric[] {
    return (Object.keys(this.names) as Name[]).map(name => {
      const samples = this.#samples.get(name)?.values() ?? [{ labels: this.base, value: 0 }]
      return { name, ...this.names[name], samples: Array.from(samples, sample => ({ ...sample })) }
    })
  }

  #sample(name: Name, labels: Labels): { labels: Labels; value: number } {
    const samples = this.#samples.getOrInsertComputed(name, () => new Map())
    const key = JSON.stringify(labels)
    if (!samples.has(key)) samples.set(key, { labels: { ...this.base, ...labels }, value: 0 })
    return samples.get(key)!
  }
}

/** Prometheus' text exposition format, version 0.0.4. */
export function metricsText(metrics: readonly Metric[]): string {
  return metrics
    .map(({ name, type, help, samples }) => {
      const lines = samples.map(({ labels, value }) => `${name}${labelsText(labels)} ${value}\n`)
      return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('')}`
    })
    .join('')
}

const ESCAPES: Record<string, string> = { '\\': '\\\\', '"': '\\"', '\n': '\\n' }

function labelsText(labels: Labels): string {
  const pairs = Object.entries(labels).map(
    ([name, value]) => `${name}="${value.replace(/[\\"\n]/g, character => ESCAPES[character])}"`,
  )
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}
