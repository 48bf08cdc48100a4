// The time during which the server could hear its workers. ACKWAIT and CONSUMERTTL count only this, so that a stall or
// a pause is not charged to them. See docs/internals/delivery.md#timers.

import type { WorkerTime } from '../../commands/table/server.js'

/** An event loop that is later than this has stalled. */
const LATE_MS = 100
/** What a stall counts for, so that timeouts still pass on a server that stalls all the time. */
const STALL_CHARGE_MS = 50
const SUSPEND_MS_MIN = 1000
const GAPS_MAX = 256
/** How long workers get to reconnect after a start or a promotion. */
const GRACE_MS = 10_000

/** 'congested': writes wait for a checkpoint. 'suspended': they cannot run at all. */
export type Service = 'serving' | 'congested' | 'suspended'

/** Unix ms during which workers were not served. */
interface Gap {
  fromMs: number
  toMs: number
}

export class ServiceTime implements WorkerTime {
  servingSinceMs = 0
  #hasGrace = false
  /** Ascending and disjoint. */
  readonly #gaps: Gap[] = []
  #last: { nowMs: number; monotonicMs: number; service: Service } | undefined
  /** Requests that arrived before this have been read. */
  #heardMs = Infinity
  /** When the machine last came out of a suspend, which only the wall clock counts. */
  #wokenMs = 0

  /** Call when workers can first connect. @param hasGrace whether they may hold deliveries from before */
  begin(nowMs: number, hasGrace: boolean): void {
    this.servingSinceMs = nowMs
    this.#hasGrace = hasGrace
  }

  /**
   * Call regularly, with a poll of the sockets between two calls.
   * @param sleptMs how long after the last call this one was meant to come
   */
  observe(nowMs: number, monotonicMs: number, service: Service, sleptMs: number): void {
    const last = this.#last
    this.#last = { nowMs, monotonicMs, service }
    this.#heardMs = Math.min(last?.nowMs ?? nowMs, nowMs)
    // The wall clock may have stepped back.
    while ((this.#gaps.at(-1)?.toMs ?? 0) > nowMs) this.#gaps.pop()
    if (last === undefined) return
    const passedMs = Math.ceil(monotonicMs - last.monotonicMs)
    if (nowMs - last.nowMs > passedMs + SUSPEND_MS_MIN) this.#wokenMs = nowMs
    const isSuspended = service === 'suspended' || last.service === 'suspended'
    if (isSuspended || (service === 'congested' && last.service === 'congested')) this.#add(nowMs - passedMs, nowMs)
    else if (passedMs > sleptMs + LATE_MS) this.#add(nowMs - passedMs + STALL_CHARGE_MS, nowMs)
  }

  /** For a controlled clock, whose jumps are no stalls. @param heardMs Infinity if observe() is not being called */
  jumpTo(nowMs: number, monotonicMs: number, service: Service, heardMs: number): void {
    if (this.#last !== undefined) this.#last.service = service
    this.observe(nowMs, monotonicMs, service, Infinity)
    this.#heardMs = heardMs
  }

  /** Call when the wall clock has stepped, before the next observe(). */
  shift(stepMs: number): void {
    for (const gap of this.#gaps) {
      gap.fromMs += stepMs
      gap.toMs += stepMs
    }
    if (this.#last !== undefined) this.#last.nowMs += stepMs
    this.#heardMs += stepMs
    this.#wokenMs += stepMs
    this.servingSinceMs += stepMs
  }

  graceEndMs(timeoutMs: number, nowMs: number): number | undefined {
    const graceMs = Math.min(timeoutMs, GRACE_MS)
    if (!this.#hasGrace || this.servingSinceMs <= this.overdueUpTo(graceMs, nowMs)) return undefined
    return Math.max(this.deadline(this.servingSinceMs, graceMs), nowMs + 1)
  }

  overdueUpTo(durationMs: number, nowMs: number): number {
    let sinceMs = Math.min(this.#heardMs, nowMs)
    let leftMs = durationMs
    for (let i = this.#gaps.length - 1; i >= 0 && sinceMs - leftMs < this.#gaps[i].toMs; i--) {
      const { fromMs, toMs } = this.#gaps[i]
      leftMs -= Math.max(sinceMs - toMs, 0)
      sinceMs = Math.min(sinceMs, fromMs)
    }
    return sinceMs - leftMs
  }

  servedSince(sinceMs: number, nowMs: number): number {
    const [fromMs, toMs] = [Math.max(sinceMs, this.servingSinceMs, this.#wokenMs), Math.min(this.#heardMs, nowMs)]
    let servedMs = toMs - fromMs
    for (const gap of this.#gaps) servedMs -= Math.max(Math.min(gap.toMs, toMs) - Math.max(gap.fromMs, fromMs), 0)
    return Math.max(Math.floor(servedMs), 0)
  }

  deadline(sinceMs: number, durationMs: number): number {
    let deadlineMs = sinceMs + durationMs
    for (const { fromMs, toMs } of this.#gaps) {
      if (fromMs >= deadlineMs) break
      deadlineMs += Math.max(toMs - Math.max(fromMs, sinceMs), 0)
    }
    return deadlineMs
  }

  #add(fromMs: number, toMs: number): void {
    const gaps = this.#gaps
    const last = gaps.at(-1)
    if (last !== undefined && fromMs <= last.toMs + 1) last.toMs = toMs
    else if (fromMs < toMs && gaps.push({ fromMs, toMs }) > GAPS_MAX) {
      // The oldest two become one of their total length.
      const oldest = gaps.shift()!
      gaps[0].fromMs -= oldest.toMs - oldest.fromMs
    }
  }
}
