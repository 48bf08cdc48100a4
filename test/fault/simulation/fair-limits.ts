// Running checks for the fair-delivery model: token buckets, and the shares of tenants.

import assert from 'node:assert/strict'

export type Rate = readonly [count: number, periodMs: number]
/** Where the rules leave a state open, `surely` assumes the worst for a delivery and `possibly` the best. */
export type Certainty = 'surely' | 'possibly'

const ROUNDING = 1e-9

/** A bucket for each name. A change of options leaves open how full they are at first. */
export class Buckets {
  readonly #levels = new Map<string, Record<Certainty | 'atMs', number>>()

  constructor(
    readonly rate: Rate | undefined,
    private sinceMs: number,
  ) {}

  hasToken(name: string, nowMs: number, certainty: Certainty): boolean {
    return this.rate === undefined || this.#refilled(name, nowMs, this.rate)[certainty] >= 1 - ROUNDING
  }

  take(name: string, nowMs: number): void {
    if (this.rate === undefined) return
    const level = this.#refilled(name, nowMs, this.rate)
    level.surely = Math.max(level.surely - 1, 0)
    level.possibly--
  }

  /** The name has had another rate. */
  forget(name: string, nowMs: number): void {
    this.#levels.set(name, { surely: 0, possibly: this.rate?.[0] ?? 0, atMs: nowMs })
  }

  /** After a step back, each bucket refills from now on, and may have been filled. */
  restart(nowMs: number): void {
    this.#levels.clear()
    this.sinceMs = nowMs
  }

  #refilled(name: string, nowMs: number, [count, periodMs]: Rate): Record<Certainty, number> {
    const { surely, possibly, atMs } = this.#levels.get(name) ?? { surely: 0, possibly: count, atMs: this.sinceMs }
    const gain = ((nowMs - atMs) * count) / periodMs
    const level = { surely: Math.min(surely + gain, count), possibly: Math.min(possibly + gain, count), atMs: nowMs }
    this.#levels.set(name, level)
    return level
  }
}

export interface Queue {
  readonly priority: number
  readonly tenant: string
}

/**
 * How many turns `one` is ahead of `other`, counted from the moment at which it was furthest behind. What it takes
 * while `other` is at a limit does not count.
 */
interface Lead {
  readonly one: Queue
  readonly other: Queue
  turns: number
}

const nameOf = ({ priority, tenant }: Queue): string => `${priority}/${tenant}`

/** Compares every two tenants of one priority for as long as both have work, however often they reach a limit. */
export class Shares {
  #leads = new Map<string, Lead>()
  #ready = new Set<string>()

  reset(): void {
    this.#leads.clear()
  }

  /** @param ready those of `waiting` that are within their limits */
  watch(waiting: readonly Queue[], ready: readonly Queue[]): void {
    this.#ready = new Set(ready.map(nameOf))
    const queues = [...new Map(waiting.map(queue => [nameOf(queue), queue])).values()]
    const leads = new Map<string, Lead>()
    for (const one of queues) {
      for (const other of queues.filter(queue => queue !== one && queue.priority === one.priority)) {
        const pair = `${nameOf(one)} ${nameOf(other)}`
        leads.set(pair, this.#leads.get(pair) ?? { one, other, turns: 0 })
      }
    }
    this.#leads = leads
  }

  /** Returns whether some other tenant was waiting for its turn. */
  serve(queue: Queue, weightOf: (tenant: string) => number): boolean {
    const weight = weightOf(queue.tenant)
    let isContested = false
    for (const [pair, lead] of this.#leads) {
      if (nameOf(lead.other) === nameOf(queue)) lead.turns = Math.max(lead.turns - 1 / weight, 0)
      if (nameOf(lead.one) !== nameOf(queue) || !this.#ready.has(nameOf(lead.other))) continue
      isContested = true
      lead.turns += 1 / weight
      // A newcomer may interrupt a turn, whose rest then counts as the whole.
      const turnsMax = 2 - 1 / weightOf(lead.other.tenant)
      assert.ok(lead.turns <= turnsMax + ROUNDING, `shares: of ${pair}, the first is ${lead.turns} turns ahead`)
    }
    return isContested
  }
}
