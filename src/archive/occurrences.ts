// Finds the positions in one timeline at which its node's clock passed a time.

import { nowMsAt, sequenceAt } from '../storage/wal/journal-record.js'
import type { Timeline } from './catalog.js'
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
  const { bases, segments } = timeline
  const readings = new Readings(timeline)
  const found: Occurrence[] = []
  /** The position and value of the last reading. */
  let [reached, lastMs] = [0, Infinity]
  /** Set from a missing or corrupt file up to the next reading. */
  let fault: ArchiveFault | undefined

  /** A reading in the segment `last`, at position `at`, of something that ends at `end`. */
  const see = (last: number, toMs: number, at: number, end: number): void => {
    if (lastMs <= ms && toMs > ms) {
      const isUsual = toMs - lastMs <= readings.usualStepMs(last) || toMs - ms <= NEAR_MS
      const isSeen = isUsual || fault?.path !== undefined
      found.push({ timeline, end: fault ? reached : at, last, fromMs: lastMs, toMs, isSeen, fault })
    }
    lastMs = toMs
    reached = end
    fault = undefined
  }

  const readRecords = (index: number): void => {
    const { first, end, minMs, maxMs } = segments[index]
    if (minMs > ms || maxMs <= ms) {
      see(index, minMs, Math.max(first, reached), end)
      lastMs = maxMs
      return
    }
    try {
      for (const { record } of recordsOf(segments[index])) {
        const sequence = sequenceAt(record, 0)
        if (sequence >= reached) see(index, nowMsAt(record, 0), sequence, sequence + 1)
      }
    } catch (error) {
      if (!(error instanceof ArchiveFault)) throw error
      fault ??= error
      see(index, maxMs, reached, end)
    }
  }

  for (const [index, segment] of segments.entries()) {
    const { first, end, maxMs, throughMs, kind } = segment
    if (first > reached) {
      const earlier = index === 0 ? bases.find(({ sequence }) => sequence < first) : undefined
      if (earlier !== undefined) [reached, lastMs] = [earlier.sequence, earlier.atMs]
      if (reached > 0) fault = new ArchiveFault(missingRecords(reached, segment))
      // Where earlier records are unknown, only a base says that there was none between its time and the next.
      const base = bases.find(({ sequence, atMs }) => sequence === first && atMs <= ms)
      if (base !== undefined) [lastMs, fault] = [base.atMs, undefined]
      if (fault === undefined) reached = first
    }
    if (end > reached && kind === 'data') readRecords(index)
    // One below the latest record's time is what a segment has in place of a reading of its own.
    const isOwn = throughMs > 0 && throughMs !== maxMs - 1 && throughMs === readings.ms[index]
    if (isOwn) see(index, throughMs + 1, end, end)
  }
  // The clock has come back from such a jump, so the time is still to come.
  return found.filter(({ isSeen }) => isSeen || lastMs > ms)
}

/** The first that the node saw, or else the one that is closest to being seen. */
export function likeliest(occurrences: readonly Occurrence[]): Occurrence | undefined {
  const width = ({ fromMs, toMs }: Occurrence): number => toMs - fromMs
  return occurrences.find(({ isSeen }) => isSeen) ?? occurrences.toSorted((a, b) => width(a) - width(b))[0]
}
