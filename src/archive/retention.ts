// Which files of an archive are no longer needed to restore any time since a cutoff. Files go in order of position,
// and a wrong clock neither takes them early nor keeps them for good.

import type { Base, Segment, Timeline } from './catalog.js'
import { lastMsOf, Readings } from './readings.js'

/** Superseded idle segments stay so long, so that a program that copies the archive finds what it has listed. */
const IDLE_KEPT_MS = 600_000
/** A clock that has jumped forward is believed once the node has run on for so long, or for the retention. */
const PROBATION_MS = 86_400_000

export interface Retention {
  readonly nowMs: number
  /** 0 keeps everything. */
  readonly retentionMs: number
  readonly intervalMs: number
}

/** No time before it has to stay restorable. 0 if all do. */
export function cutoffOf(current: Timeline, { nowMs, retentionMs, intervalMs }: Retention): number {
  if (retentionMs === 0 || current.bases.length === 0) return 0
  const readings = new Readings(current, intervalMs)
  const [ages, last] = [readings.ages(), current.segments.length - 1]
  if (last < 0) return 0
  let jumpedMs = 0
  for (let i = last; i > 0 && ages[i] < Math.min(PROBATION_MS, retentionMs); i--) {
    if (!readings.isSteady(i)) jumpedMs += readings.stepMs(i)
  }
  // A jump since the last shipment shows in no name yet.
  const shownMs = Math.min(nowMs, readings.ms[last] + readings.usualStepMs(last))
  return Math.max(shownMs - Math.max(jumpedMs, 0) - retentionMs, 0)
}

/** The last time that needs the timeline. Times still to come, unless at its end, are those of a wrong clock. */
export function latestMsOf(timeline: Timeline, nowMs: number): number {
  const times = [...timeline.bases.map(({ atMs }) => atMs), ...timeline.segments.map(({ throughMs }) => throughMs)]
  return times.reduce((max, ms) => (ms <= nowMs ? Math.max(max, ms) : max), lastMsOf(timeline))
}

/**
 * Bases come before the segments that they need, so that an interrupted pruning leaves no gap.
 * @param own a node's timelines in their order, the current one last
 */
export function outdatedFiles(own: readonly Timeline[], retention: Retention): (Base | Segment)[] {
  const current = own.at(-1)!
  const cutoffMs = cutoffOf(current, retention)
  const retentionMs = current.bases.length === 0 ? Infinity : retention.retentionMs || Infinity
  let laterMs = 0
  return own.toReversed().flatMap(timeline => {
    const readings = new Readings(timeline, retention.intervalMs)
    const ages = readings.ages().map(ms => ms + laterMs)
    laterMs = ages[0] ?? laterMs
    const young = ages.findIndex((ageMs, i) => ageMs < retentionMs && (readings.ms[i] || Infinity) >= cutoffMs)
    const { bases, segments } = timeline
    const isOver = segments.length > 0 ? young < 0 : latestMsOf(timeline, retention.nowMs) < cutoffMs
    if (timeline !== current && isOver) return [...bases, ...segments]
    const isSuperseded = ({ end, kind, primaryMs, throughMs }: Segment, i: number): boolean => {
      const next = segments[i + 1]
      // Before a gap, or beside a jump of the clock, it is the only proof of how far the node had come.
      const isPlain = next?.first === end && next.primaryMs === primaryMs && next.throughMs >= throughMs
      const isOld = ages[i] > IDLE_KEPT_MS || throughMs < retention.nowMs - IDLE_KEPT_MS
      return kind === 'idle' && isPlain && isOld && readings.isSteady(i) && readings.isSteady(i + 1)
    }
    const expired = expiredIn(timeline, young < 0 ? segments.length - 1 : young, cutoffMs)
    return [...new Set([...expired, ...segments.filter(isSuperseded)])]
  })
}

/** All that precedes the last base before the cutoff. @param young the index of the first segment that reaches it */
function expiredIn({ bases, segments }: Timeline, young: number, cutoffMs: number): (Base | Segment)[] {
  if (young < 0) return []
  const { first, end } = segments[young]
  const index = bases.findLastIndex(({ sequence, atMs }) => sequence < first || (sequence <= end && atMs <= cutoffMs))
  if (index < 0) return []
  const kept = bases[index]
  const isBefore = (one: Segment): boolean =>
    one.end < kept.sequence || (one.end === kept.sequence && one.throughMs < kept.atMs)
  return [...bases.slice(0, index), ...segments.slice(0, young).filter(isBefore)]
}
