// Where each node stood at a time or at its end, and how such positions relate. Two records are the same exactly when
// their epoch and number are.

import { timeText } from '../base/time-text.js'
import { firstHeaderIn } from './catalog.js'
import type { Timeline } from './catalog.js'
import type { ArchiveFault } from './extract.js'
import { likeliest, occurrencesOf } from './occurrences.js'
import type { Occurrence } from './occurrences.js'
import { firstMsOf, lastMsOf } from './readings.js'

/** A shorter silence may be a busy machine's. */
const SILENCE_NOTED_MS = 10_000
/** Nodes that were down together have silences of about the same length. */
const SILENCE_RATIO = 4
const OTHERS_NOTED_MAX = 3

export interface View {
  readonly timeline: Timeline
  /** The node had the records below it. */
  readonly end: number
  /** The index of the last segment that it may need; -1 without any. */
  readonly last: number
  /** The time that was asked for, or that of the timeline's end. */
  readonly atMs: number
  /** The timeline reaches the time that was asked for. */
  readonly isLive: boolean
  /** How far apart its readings around that time are, if it did not see the time. */
  readonly silenceMs?: number
  /** Since when the node was a primary; 0 for a replica. */
  readonly primaryMs: number
  /** What the operator should know if it is restored. */
  readonly notes: readonly string[]
  /** As in Occurrence. */
  readonly fault?: ArchiveFault
}

export function endOf(timeline: Timeline): View {
  const { bases, segments } = timeline
  const { end = 0, primaryMs = 0 } = segments.at(-1) ?? {}
  const position = { end: Math.max(end, bases.at(-1)?.sequence ?? 0), last: segments.length - 1 }
  return { timeline, ...position, atMs: lastMsOf(timeline), isLive: false, primaryMs, notes: [] }
}

/** One for each node and history that had begun by then, except those that missed a time that a peer saw. */
export function viewsAt(timelines: readonly Timeline[], ms: number): View[] {
  const filled = timelines.filter(one => one.bases.length + one.segments.length > 0).sort((a, b) => a.number - b.number)
  const nodes = Map.groupBy(filled, ({ history, node }) => `${history} ${node}`)
  const views = [...nodes.values()].flatMap(own => {
    const live = ms < Infinity ? liveView(own, ms) : undefined
    return live ?? own.map(endOf).findLast(({ atMs, timeline }) => Math.max(atMs, firstMsOf(timeline)) <= ms) ?? []
  })
  return [...Map.groupBy(views, ({ timeline }) => timeline.history).values()].flatMap(own => witnessesOf(own, ms))
}

/** A clock that returns from the past jumps over all earlier times, and would put its node's later state there. */
function witnessesOf(views: readonly View[], ms: number): View[] {
  const leastMs = Math.min(...views.filter(({ isLive }) => isLive).map(({ silenceMs = 0 }) => silenceMs))
  const hasMissed = ({ silenceMs = 0, fault }: View): boolean =>
    fault === undefined && silenceMs > Math.max(SILENCE_NOTED_MS, SILENCE_RATIO * leastMs)
  const notes = views
    .filter(view => hasMissed(view) && view.primaryMs > 0 && firstMsOf(view.timeline) <= ms)
    .map(({ timeline }) => `Timeline ${timeline.name} was down then, or its clock jumped; --timeline selects its data.`)
  return views.filter(view => !hasMissed(view)).map(view => ({ ...view, notes: [...view.notes, ...notes] }))
}

function liveView(own: readonly Timeline[], ms: number): View | undefined {
  const all = own.flatMap(timeline => occurrencesOf(timeline, ms))
  const chosen = likeliest(all)
  if (chosen === undefined || chosen.fault !== undefined) {
    for (const timeline of own) {
      const base = timeline.bases.find(({ atMs }) => atMs === ms)
      if (base === undefined) continue
      const last = timeline.segments.findLastIndex(({ first }) => first < base.sequence)
      const { primaryMs = 0 } = timeline.segments[last] ?? timeline.segments[0] ?? {}
      return { timeline, end: base.sequence, last, atMs: ms, isLive: true, primaryMs, notes: [] }
    }
  }
  if (chosen === undefined) return undefined
  const { timeline, end, last, fault } = chosen
  const [{ primaryMs }, before] = [timeline.segments[last], timeline.segments[last - 1]]
  // The time of a promotion matters only within the segment that first has it.
  const wasPrimary = primaryMs <= ms || (before?.primaryMs === primaryMs && before.throughMs >= (before.maxMs || 1))
  const [notes, silenceMs] = [clockNotes(chosen, all), chosen.isSeen ? 0 : chosen.toMs - chosen.fromMs]
  return { timeline, end, last, atMs: ms, isLive: true, silenceMs, primaryMs: wasPrimary ? primaryMs : 0, notes, fault }
}

function clockNotes(chosen: Occurrence, all: readonly Occurrence[]): string[] {
  const { fromMs, toMs, isSeen } = chosen
  const notes: string[] = []
  if (!isSeen && toMs - fromMs > SILENCE_NOTED_MS) {
    notes.push(
      `The archive has no time between ${timeText(fromMs)} and ${timeText(toMs)}, as when the server is down or ` +
        'its clock jumps. This is the state between those two.',
    )
  }
  // A jump that comes later is the clock's return from the past, and what follows it is after the time.
  const isAlternative = (one: Occurrence, index: number): boolean =>
    one.end !== chosen.end && !one.fault && (one.isSeen || !isSeen || index < all.indexOf(chosen))
  const flagsOf = ({ end, timeline }: Occurrence): string =>
    `--before-record ${end}${timeline === chosen.timeline ? '' : ` --timeline ${timeline.name}`}`
  const others = [...new Set(all.filter(isAlternative).map(flagsOf))].slice(-OTHERS_NOTED_MAX)
  if (others.length === 0) return notes
  const which = all[0] === chosen ? 'its first occurrence' : 'where the clock did not jump over it'
  const passed = 'The clock was set back, and passed this time more than once.'
  return [...notes, `${passed} This is ${which}; for another, give ${others.join(' or ')}.`]
}

/** The epoch of the record before position `end`; undefined if the timeline does not say. */
export function epochBefore({ segments }: Timeline, end: number): string | undefined {
  const header = firstHeaderIn(segments.filter(one => (one.first < end && end < one.end) || one.end === end))
  return header && (header.epoch?.id ?? '')
}

/** Whether two timelines have the same records below `end`; undefined if their files do not overlap enough to tell. */
export function agreeUpTo(a: Timeline, b: Timeline, end: number): boolean | undefined {
  if (a === b || end <= 1) return true
  const [ofA, ofB] = [epochBefore(a, end), epochBefore(b, end)]
  if (ofA !== undefined && ofB !== undefined) return ofA === ofB
  // An epoch has one writer, so whoever has a later record of it has had the earlier ones.
  const { end: nextEnd } = (ofA === undefined ? a : b).segments.find(one => one.end > end) ?? {}
  const next = nextEnd === undefined ? undefined : epochBefore(ofA === undefined ? a : b, nextEnd)
  return next !== undefined && next === (ofA ?? ofB) ? true : undefined
}

/** Whether `view` is known to have all that `other` has. */
export function contains(view: View, other: View): boolean {
  return view.end >= other.end && agreeUpTo(view.timeline, other.timeline, shippedEnd(other)) === true
}

/** Whether each is known to have records that the other lacks. */
export function diverge(a: View, b: View): boolean {
  return agreeUpTo(a.timeline, b.timeline, Math.min(shippedEnd(a), shippedEnd(b))) === false
}

/** A base may be ahead of the segments, and only those name epochs. */
function shippedEnd({ timeline, end }: View): number {
  return Math.min(end, timeline.segments.at(-1)?.end ?? end)
}

export function isStopped({ timeline, last, isLive }: View): boolean {
  return !isLive && timeline.segments[last]?.kind === 'stop'
}
