// Chooses the TIMESLICE of a worker's reads from the round-trip time of its link to a primary.

import type { Unconfirmed } from './delivery.js'

const SLICE_MS = 2
/** On a slow link a slice lasts for this many round trips, so that the extra round trips cost little. */
const SLICE_ROUND_TRIPS = 4
const SLICE_MAX_MS = 1000
/** The part of a quick request that is not spent on the network. */
const PROCESSING_MS = 1
/** Smaller reads are short under any slice. */
const PROBED_COUNT_MIN = 128
/** The round trips between two probes. */
const PROBE_GAP = 30

/** The TIMESLICE for a primary. @param quickestMs its quickest answer, or Infinity before its first answer */
export function sliceMsFor(quickestMs: number): number {
  if (quickestMs === Infinity) return SLICE_MS
  return Math.min(Math.max(Math.floor((quickestMs - PROCESSING_MS) * SLICE_ROUND_TRIPS), SLICE_MS), SLICE_MAX_MS)
}

/**
 * Times a cheap request between two reads while the link seems slow. Acknowledgements wait behind the worker's own
 * reads, so by their times alone a long slice would stay long.
 */
export class RoundTripProbe {
  #answeredMs = -Infinity

  constructor(
    private readonly request: () => Promise<unknown>,
    private readonly link: Pick<Unconfirmed, 'quickestMs'>,
  ) {}

  /** @param count the entries that the next read asks for */
  isDue(count: number): boolean {
    const { quickestMs } = this.link
    if (count < PROBED_COUNT_MIN || sliceMsFor(quickestMs) === SLICE_MS) return false
    return performance.now() - this.#answeredMs > PROBE_GAP * quickestMs
  }

  async send(): Promise<void> {
    const sentMs = performance.now()
    await this.request()
    this.#answeredMs = performance.now()
    this.link.quickestMs = Math.min(this.link.quickestMs, this.#answeredMs - sentMs)
  }
}
