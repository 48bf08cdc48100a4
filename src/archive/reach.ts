// The times that a timeline can restore.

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
