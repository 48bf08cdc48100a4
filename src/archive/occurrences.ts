// Finds the positions in one timeline at which its node's clock passed a time.

import { nowMsAt, sequenceAt } from '../storage/wal/journal-record.js'
import type { Segment, Timeline } from './catalog.js'
import { ArchiveFault, missingRecords, recordsOf } from './extract.js'
import { Readings } from './readings.js'

/** A time so shortly before a reading counts as one that the clock showed, even if it jumped there. */
const NEAR_MS = 1000

export interface Occurrence {
  readonly timeline: Timeline
  /** The first record after the time. */
  readonly end: number
  /** The index of the segment that shows it. */
  readonly last: number
  /** The clock's readings on either side. */
  readonly fromMs: number
  readonly toMs: number
  /** The node was running and its clock went through the time, as opposed to jumping over it. */
  readonly isSeen: boolean
  /** The position is not known, because a file is missing or corrupt from `end` on. */
  readonly fault?: ArchiveFault
}

/** In order of position. Reads the segments that have records on both sides of the time. */
export function occurrencesOf(timeline: Timeline, ms: number): Occurrence[] {
  return new Search(timeline, ms).run()
}

/** The first that the node saw, or else the one that is closest to being seen. */
export function likeliest(occurrences: readonly Occurrence[]): Occurrence | undefined {
  const width = ({ fromMs, toMs }: Occurrence): number => toMs - fromMs
  return occurrences.find(({ isSeen }) => isSeen) ?? occurrences.toSorted((a, b) => width(a) - width(b))[0]
}

class Search {
  readonly #timeline: Timeline
  readonly #ms: number
  readonly #readings: Readings
  readonly #found: Occurrence[] = []
  #index = 0
  /** The position and value of the last reading. */
  #end = 0
  #lastMs = Infinity
  /** Set from a missing or corrupt file up to the next reading. */
  #fault: ArchiveFault | undefined

  constructor(timeline: Timeline, ms: number) {
    this.#timeline = timeline
    this.#ms = ms
    this.#readings = new Readings(timeline)
  }

  run(): Occurrence[] {
    const { bases, segments } = this.#timeline
    for (const [index, segment] of segments.entries()) {
      this.#index = index
      if (segment.first > this.#end) {
        const base = index === 0 ? bases.find(({ sequence }) => sequence < segment.first) : undefined
        if (base !== undefined) [this.#end, this.#lastMs] = [base.sequence, base.atMs]
        if (this.#end > 0) this.#fault = new ArchiveFault(missingRecords(this.#end, segment))
        this.#resumeAt(segment.first)
      }
      if (segment.end > this.#end && segment.kind === 'data') this.#readRecords(segment)
      // One below the latest record's time is what a segment has in place of a reading of its own.
      const { end, maxMs, throughMs } = segment
      const isOwn = throughMs > 0 && throughMs !== maxMs - 1 && throughMs === this.#readings.ms[index]
      if (isOwn) this.#see(throughMs + 1, end, end)
    }
    // The clock has come back from such a jump, so the time is still to come.
    return this.#found.filter(({ isSeen }) => isSeen || this.#lastMs > this.#ms)
  }

  /** Where earlier records are unknown, only a base says that there was none between its time and the next. */
  #resumeAt(position: number): void {
    const base = this.#timeline.bases.find(({ sequence, atMs }) => sequence === position && atMs <= this.#ms)
    if (base !== undefined) [this.#lastMs, this.#fault] = [base.atMs, undefined]
    if (this.#fault === undefined) this.#end = position
  }

  #readRecords(segment: Segment): void {
    const { first, end, minMs, maxMs } = segment
    if (minMs > this.#ms || maxMs <= this.#ms) {
      this.#see(minMs, Math.max(first, this.#end), end)
      this.#lastMs = maxMs
      return
    }
    try {
      for (const { record } of recordsOf(segment)) {
        const sequence = sequenceAt(record, 0)
        if (sequence >= this.#end) this.#see(nowMsAt(record, 0), sequence, sequence + 1)
      }
    } catch (error) {
      if (!(error instanceof ArchiveFault)) throw error
      this.#fault ??= error
      this.#see(maxMs, this.#end, end)
    }
  }

  /** A reading at position `at`, of something that ends at `end`. */
  #see(toMs: number, at: number, end: number): void {
    const [fromMs, last, fault] = [this.#lastMs, this.#index, this.#fault]
    if (fromMs <= this.#ms && toMs > this.#ms) {
      const isUsual = toMs - fromMs <= this.#readings.usualStepMs(last) || toMs - this.#ms <= NEAR_MS
      const isSeen = isUsual || fault?.path !== undefined
      this.#found.push({ timeline: this.#timeline, end: fault ? this.#end : at, last, fromMs, toMs, isSeen, fault })
    }
    this.#lastMs = toMs
    this.#end = end
    this.#fault = undefined
  }
}
