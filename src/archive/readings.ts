// What the names of a timeline's segments say about its node's clock. Segments are ordered by position; the clock may
// have been set forward or back anywhere between two of its readings.

import type { Segment, Timeline } from './catalog.js'

/** Clocks of two machines may differ by so much. */
export const SKEW_MS = 60_000
const DEFAULT_INTERVAL_MS = 5000
/** A shipment may be late by this share of the interval, and by one tick. */
const LATE_SHARE = 0.5
const LATE_MS = 500
/** An idle replica's readings advance with its primary's pings, which are ten seconds apart by default. */
const PING_MS = 11_000

export class Readings {
  /** By segment, the time at its end. 0 until one is known. */
  readonly ms: readonly number[]
  readonly #segments: readonly Segment[]
  /** By segment, the serial of the one that its reading comes from. */
  readonly #serials: readonly number[]
  readonly #intervalMs: number

  /** @param intervalMs `archive-interval`, if known; the names show what it has usually been */
  constructor({ segments }: Pick<Timeline, 'segments'>, intervalMs = 0) {
    const [ms, serials, steps] = [[] as number[], [] as number[], [DEFAULT_INTERVAL_MS]]
    for (const { serial, throughMs, primaryMs } of segments) {
      const [lastMs, lastSerial] = [ms.at(-1) ?? 0, serials.at(-1) ?? 0]
      // A replica mixes its primary's clock with a cautious reading of its own.
      const isKnown = throughMs > lastMs || (throughMs > 0 && (primaryMs > 0 || throughMs < lastMs - SKEW_MS))
      if (lastMs > 0 && throughMs > lastMs && serial > lastSerial)
        steps.push((throughMs - lastMs) / (serial - lastSerial))
      ms.push(isKnown ? throughMs : lastMs)
      serials.push(isKnown ? serial : lastSerial)
    }
    this.ms = ms
    this.#segments = segments
    this.#serials = serials
    this.#intervalMs = Math.max(steps.sort((a, b) => a - b)[(steps.length - 1) >> 1], intervalMs)
  }

  /** The most that a running node's clock advances up to the end of a segment, from the reading before it. */
  usualStepMs(index: number): number {
    const { serial, primaryMs } = this.#segments[index]
    const shipments = Math.max(serial - (this.#serials[index - 1] ?? 0), 1)
    return shipments * (1 + LATE_SHARE) * this.#intervalMs + (primaryMs ? LATE_MS : PING_MS)
  }

  /** How far the clock moved up to the end of a segment; negative if it went back. */
  stepMs(index: number): number {
    return this.ms[index - 1] > 0 ? this.ms[index] - this.ms[index - 1] : 0
  }

  /** Otherwise the clock was set, or the node did not run or archive for a while. */
  isSteady(index: number): boolean {
    const stepMs = this.stepMs(index)
    return stepMs >= 0 && stepMs <= this.usualStepMs(index)
  }

  /** By segment, how much time the node has seen pass since its end. That much has passed whatever the clock did. */
  ages(): number[] {
    const ages = this.ms.map(() => 0)
    for (let i = ages.length - 1; i > 0; i--) ages[i - 1] = ages[i] + (this.isSteady(i) ? this.stepMs(i) : 0)
    return ages
  }
}

/** The time at a timeline's end. */
export function lastMsOf(timeline: Timeline): number {
  const { bases, segments } = timeline
  const [ms = 0, base] = [new Readings(timeline).ms.at(-1), bases.at(-1)]
  return base !== undefined && (ms === 0 || base.sequence > segments.at(-1)!.end) ? base.atMs : ms
}

/** The time at a timeline's start, unless the clock was ahead then. */
export function firstMsOf({ bases, segments }: Timeline): number {
  return bases[0]?.atMs ?? segments.map(({ minMs, throughMs }) => minMs || throughMs).find(ms => ms > 0) ?? 0
}
