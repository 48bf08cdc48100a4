// The times that timelines can restore, and the records that lie between them.

import type { Base, Segment, Timeline } from './catalog.js'

export interface Span {
  readonly fromMs: number
  readonly toMs: number
}

/** Files that were found corrupt, by path, each with the time up to which its records are good, or 0. */
export type Faults = ReadonlyMap<string, number>

/** A file is missing wherever one span ends and another begins. */
export function spansOf(timeline: Timeline, faults: Faults = new Map()): Span[] {
  const spans: Span[] = []
  for (const base of timeline.bases.filter(({ path }) => !faults.has(path))) {
    const [last, toMs] = [spans.at(-1), reachOf(base, timeline.segments, faults)]
    if (last === undefined || base.atMs > last.toMs) spans.push({ fromMs: base.atMs, toMs })
    else spans[spans.length - 1] = { fromMs: Math.min(last.fromMs, base.atMs), toMs: Math.max(last.toMs, toMs) }
  }
  return spans
}

function reachOf(base: Base, segments: readonly Segment[], faults: Faults): number {
  let { sequence, atMs: toMs } = base
  for (const { first, end, throughMs, path } of segments) {
    if (end < sequence || (end === sequence && first < end && faults.has(path))) continue
    if (first > sequence) break
    toMs = Math.max(toMs, faults.get(path) ?? throughMs)
    if (faults.has(path)) break
    sequence = end
  }
  return toMs
}

/** The index of the segment in which the node's clock first passes `ms`, or -1. */
export function segmentAt({ segments }: Timeline, ms: number): number {
  return segments.findIndex(({ maxMs, throughMs }) => maxMs > ms || throughMs >= ms)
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
