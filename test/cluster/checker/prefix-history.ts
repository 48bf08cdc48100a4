// What the readers of a prefix group with MAXPENDING 1 were told about one stream. Entries may come twice; the rules
// are that each comes, that none overtakes another, and that none comes back after its acknowledgement.

import { StreamHistory } from './history.js'
import type { StreamState, Violation } from './history.js'

let ticks = 0
/** Orders the events of all clients in this process. */
export const tick = (): number => ++ticks

export class OrderedHistory extends StreamHistory {
  /** By ID, the first of each. */
  readonly #received = new Map<string, { readonly at: number; readonly source: string }>()
  readonly #ackSentAt = new Map<string, number>()
  readonly #ackedAt = new Map<string, number>()

  /** @param askedAt when the read was sent */
  received(id: string, value: string, source: string, askedAt: number): void {
    this.read(id, value, source)
    if (!this.#received.has(id)) this.#received.set(id, { at: tick(), source })
    if ((this.#ackedAt.get(id) ?? Infinity) < askedAt) this.report('acknowledged XACK lost', `${id} again (${source})`)
  }

  override ack(ids: readonly string[]): (source: string) => void {
    const acknowledged = super.ack(ids)
    for (const id of ids) if (!this.#ackSentAt.has(id)) this.#ackSentAt.set(id, tick())
    return source => {
      acknowledged(source)
      for (const id of ids) if (!this.#ackedAt.has(id)) this.#ackedAt.set(id, tick())
    }
  }

  get receivedCount(): number {
    return this.#received.size
  }

  /** `state` was read when the readers had had their time to finish. */
  override check(state: StreamState): Violation[] {
    const violations = super.check(state)
    for (const [index, [id]] of state.entries.entries()) {
      const received = this.#received.get(id)
      const previous = state.entries[index - 1]?.[0]
      if (received === undefined || state.pending.includes(id)) {
        violations.push({ rule: 'entry not delivered', detail: `${this.key} ${id}` })
      } else if (previous !== undefined && (this.#ackSentAt.get(previous) ?? Infinity) > received.at) {
        const detail = `${this.key} ${id} before the XACK of ${previous} (${received.source})`
        violations.push({ rule: 'delivered out of order', detail })
      }
    }
    return violations
  }
}
