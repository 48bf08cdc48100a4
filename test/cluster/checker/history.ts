// What clients were told about one stream and its consumer group, and the rules that its final state must satisfy.

export type Rule =
  | 'acknowledged XADD lost'
  | 'acknowledged XACK lost'
  | 'ID given twice'
  | 'ID out of order'
  | 'delivered entry vanished'
  | 'delivered twice'
  | 'pending entry lost'
  | 'refused XADD stored'
  | 'entry stored twice'
  | 'entry never sent'
  | 'entry not delivered'
  | 'delivered out of order'
  | 'definition lost'
  | 'unexpected error'
  | 'copies differ'
  | 'node crashed'

export interface Violation {
  readonly rule: Rule
  readonly detail: string
}

export interface StreamState {
  readonly entries: readonly (readonly [id: string, value: string])[]
  readonly pending: readonly string[]
  readonly lastDelivered: string
}

/** One XADD. Its outcome stays unknown unless one of the methods is called. */
export interface Append {
  /** Unique in the stream. */
  readonly value: string
  acknowledged(id: string, source: string): void
  refused(source: string): void
}

interface Observation {
  readonly id: string
  readonly value: string
  readonly source: string
}

function compareIds(a: string, b: string): number {
  const [[aMs, aSeq], [bMs, bSeq]] = [a, b].map(id => id.split('-').map(Number))
  return aMs - bMs || aSeq - bSeq
}

/** Every `source` says which node replied and when, for the report. */
export class StreamHistory {
  readonly added: Observation[] = []
  /** Sources by ID. */
  readonly deliveries = new Map<string, string>()
  readonly acks = new Map<string, string>()
  readonly #seen: Observation[] = []
  readonly #acksSent = new Set<string>()
  readonly #refused = new Map<string, string>()
  readonly #violations: Violation[] = []
  #sent = 0
  #highestId = '0-0'

  constructor(readonly key: string) {}

  append(): Append {
    const value = String(this.#sent++)
    const floor = this.#highestId
    return {
      value,
      refused: source => this.#refused.set(value, source),
      acknowledged: (id, source) => {
        this.added.push({ id, value, source })
        if (compareIds(id, floor) <= 0) this.report('ID out of order', `${id} after ${floor} (${source})`)
        if (compareIds(id, this.#highestId) > 0) this.#highestId = id
      },
    }
  }

  /** Any read returned this entry. */
  read(id: string, value: string, source: string): void {
    this.#seen.push({ id, value, source })
  }

  /** XREADGROUP returned it as new. */
  delivered(id: string, value: string, source: string): void {
    if (this.deliveries.has(id)) this.report('delivered twice', `${id} (${this.deliveries.get(id)}; ${source})`)
    this.deliveries.set(id, source)
    this.read(id, value, source)
  }

  /** Call before sending XACK, and call the result if it is acknowledged. */
  ack(ids: readonly string[]): (source: string) => void {
    for (const id of ids) this.#acksSent.add(id)
    return source => ids.forEach(id => this.acks.set(id, source))
  }

  report(rule: Rule, detail: string): void {
    this.#violations.push({ rule, detail: `${this.key} ${detail}` })
  }

  /** `state` was read after the last recorded reply. */
  check(state: StreamState): Violation[] {
    const violations = [...this.#violations]
    const report = (rule: Rule, id: string, source = 'final state'): void =>
      void violations.push({ rule, detail: `${this.key} ${id} (${source})` })
    const stored = new Map(state.entries)
    const pending = new Set(state.pending)
    const isDone = (id: string): boolean => !pending.has(id) && compareIds(id, state.lastDelivered) <= 0
    const values = new Map(stored)
    for (const [observations, rule] of [
      [this.added, 'acknowledged XADD lost'],
      [this.#seen, 'delivered entry vanished'],
    ] as const) {
      for (const { id, value, source } of observations) {
        if (stored.get(id) !== value) report(rule, id, source)
        if (!values.has(id)) values.set(id, value)
        else if (values.get(id) !== value) report('ID given twice', id, source)
      }
    }
    for (const [id, source] of this.acks) if (!isDone(id)) report('acknowledged XACK lost', id, source)
    const storedValues = new Set<string>()
    let previous = '0-0'
    for (const [id, value] of state.entries) {
      if (compareIds(id, previous) <= 0) report('ID out of order', id)
      if (storedValues.has(value)) report('entry stored twice', id)
      if (!(Number(value) < this.#sent)) report('entry never sent', id)
      if (this.#refused.has(value)) report('refused XADD stored', id, this.#refused.get(value))
      const isLost = isDone(id) ? !this.#acksSent.has(id) : this.deliveries.has(id) && !pending.has(id)
      if (isLost) report('pending entry lost', id, this.deliveries.get(id))
      storedValues.add(value)
      previous = id
    }
    return violations
  }
}
