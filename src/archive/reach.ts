// The times that timelines can restore, and the records that lie between them.

import type { Base, Segment, Timeline } from './catalog.js'
import { Readings } from './readings.js'

export interface Span {
  readonly fromMs: number
  readonly toMs: number
}

/** Files that were found corrupt, by path, each with the time up to which its records are good, or 0. */
export type Faults = ReadonlyMap<string, number>

/** Records that a deleted file had. */
export interface Gap {
  readonly first: number
  /** The index of the segment that follows them. */
  readonly next: number
}

/** A file is missing wherever one span ends and another begins. */
export function spansOf(timeline: Timeline, faults: Faults = new Map()): Span[] {
  const spans: Span[] = []
  const readings = new Readings(timeline)
  let reached = -1
  for (const base of timeline.bases.filter(({ path }) => !faults.has(path))) {
    const [last, { toMs, end }] = [spans.at(-1), reachOf(base, timeline.segments, readings, faults)]
    const span = { fromMs: Math.min(base.atMs, toMs), toMs }
    if (last === undefined || base.sequence > reached) spans.push(span)
    else if (end > reached || toMs > last.toMs) spans[spans.length - 1] = { ...span, fromMs: last.fromMs }
    reached = Math.max(reached, end)
  }
  return spans
}

function reachOf(
  base: Base,
  segments: readonly Segment[],
  readings: Readings,
  faults: Faults,
): { toMs: number; end: number } {
  let { sequence, atMs: toMs } = base
  for (const [index, { first, end, path }] of segments.entries()) {
    if (end < sequence || (end === sequence && first < end && faults.has(path))) continue
    if (first > sequence) break
    if (faults.has(path)) return { toMs: Math.max(toMs, faults.get(path)!), end: sequence }
    // A base may be a little later than the segments so far. One that is much later had a wrong clock.
    const ms = readings.ms[index]
    toMs = ms > 0 && base.atMs - ms > readings.usualStepMs(index) ? ms : Math.max(ms, base.atMs)
    sequence = end
  }
  return { toMs, end: sequence }
}

export function gapsIn({ bases, segments }: Timeline): Gap[] {
  let end = bases[0]?.sequence ?? Infinity
  return segments.flatMap((segment, next) => {
    const gaps = segment.first > end ? { first: end, next } : []
    end = end === Infinity ? segment.end : Math.max(end, segment.end)
    return gaps
  })
}

/** Those from which the records lead to the timeline's end. */
export function intactBases(timeline: Timeline): Base[] {
  const { first = 0 } = timeline.segments[gapsIn(timeline).at(-1)?.next ?? -1] ?? {}
  return timeline.bases.filter(({ sequence }) => sequence >= first)
}

/** Without the files that begin after the state before record `sequence`. */
export function upToRecord(timeline: Timeline, sequence: number): Timeline {
  const bases = timeline.bases.filter(base => base.sequence <= sequence)
  return {
    ...timeline,
    bases,
    segments: timeline.segments.filter(({ first, end }) => first < sequence || end <= sequence),
  }
}

/** Where a timeline begins after all earlier ones of its history have ended: records were given up, or not archived. */
export function gapsBetween(timelines: readonly Timeline[]): { earlier: Timeline; later: Timeline }[] {
  const written = timelines.filter(({ segments }) => segments.length > 0)
  const furthest = new Map<string, Timeline>()
  const endOf = ({ segments }: Timeline): number => segments.at(-1)!.end
  return written
    .sort((a, b) => a.segments[0].first - b.segments[0].first)
    .flatMap(later => {
      const earlier = furthest.get(later.history)
      if (earlier === undefined || endOf(later) > endOf(earlier)) furthest.set(later.history, later)
      return earlier !== undefined && endOf(earlier) < later.segments[0].first ? { earlier, later } : []
    })
}
