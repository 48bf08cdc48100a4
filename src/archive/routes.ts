// Which timelines lead to a point, best first. A time only finds a position. Where the archive cannot tell whose data
// is meant, the operator has to choose.

import { timeText } from '../base/time-text.js'
import { nowMsAt, sequenceAt } from '../storage/wal/journal-record.js'
import { bestAtEnd, bestAtTime, mustChoose, noted, otherNote, REPLICA_NOTE } from './branches.js'
import type { Segment, Timeline } from './catalog.js'
import { ArchiveFault, recordsOf } from './extract.js'
import { firstMsOf } from './readings.js'
import { agreeUpTo, endOf, epochBefore, isStopped, viewsAt } from './views.js'
import type { View } from './views.js'

/** The state at the time `untilMs`, or before the record `before`. */
export interface Point {
  readonly untilMs: number
  readonly before: number
}

export const LATEST: Point = { untilMs: Infinity, before: Infinity }

const UNRELATED = 'hold the data of unrelated servers, or of one that lost its data and started again'

/** Each has a base to start from. Empty if the archive does not reach the point. @throws UsageError for a choice */
export function routesTo(timelines: readonly Timeline[], { untilMs, before }: Point): View[] {
  const routes =
    before < Infinity
      ? routesToRecord(timelines, before)
      : withCopies(timelines, untilMs < Infinity ? routesToTime(timelines, untilMs) : routesToEnd(timelines))
  return routes.filter(({ timeline, end }) => timeline.bases.some(({ sequence }) => sequence <= end))
}

function routesToTime(timelines: readonly Timeline[], ms: number): View[] {
  const all = viewsAt(timelines, ms)
  const live = all.filter(({ isLive }) => isLive)
  const lasting = all.filter(({ timeline }) => !isReplaced(timeline, timelines) && !isSpare(timeline))
  const running = lasting.some(({ isLive }) => isLive) ? lasting.filter(({ isLive }) => isLive) : live
  const chosen = running[0] ?? (lasting.length > 0 ? lasting : all).toSorted((a, b) => b.atMs - a.atMs)[0]
  if (chosen === undefined) return []
  const isOwn = ({ timeline }: View): boolean => timeline.history === chosen.timeline.history
  const routes = chosen.isLive ? bestAtTime(all.filter(isOwn)) : routeAfterStop(timelines, all.filter(isOwn))
  if (routes.length === 0) return []
  // A server that ran beside the chosen one is another server. One that ended before it began may be its past.
  const ended = lasting.filter(view => !isOwn(view) && !view.isLive && view.end > 1)
  const beganMs = Math.min(...running.concat(chosen).map(({ timeline }) => firstMsOf(timeline)))
  const rivals = [...running.filter(view => !isOwn(view)), ...ended.filter(({ atMs }) => atMs > beganMs)]
  if (rivals.length > 0) throw mustChoose(UNRELATED, [routes[0], ...furthestOfEach(rivals)])
  return routes.map(route => noted(route, ...furthestOfEach(ended).map(otherNote)))
}

/** After a clean shutdown nothing changed, unless a server is known to have gone on without an archive. */
function routeAfterStop(timelines: readonly Timeline[], views: readonly View[]): View[] {
  const isFinal = (view: View): boolean => isStopped(view) && view.primaryMs > 0
  const view = views.some(isFinal) ? bestAtEnd(views) : undefined
  if (view === undefined || !isFinal(view)) return []
  const wentOn = ({ history, segments: [start] }: Timeline): boolean =>
    history === view.timeline.history && start?.first > view.end && start.throughMs > view.atMs
  if (timelines.some(wentOn)) return []
  return [noted(view, `The server was shut down at ${timeText(view.atMs)}, and this is its state at that time.`)]
}

function routesToEnd(timelines: readonly Timeline[]): View[] {
  const all = viewsAt(timelines, Infinity)
  // A replica's copy outlasts its replacement, which may come from a primary that had lost its data.
  const givesWay = ({ timeline, end }: View): boolean =>
    isSpare(timeline) || (isReplaced(timeline, timelines) && (end <= 1 || wasPrimary(timeline)))
  const lasting = all.every(givesWay) ? all : all.filter(view => !givesWay(view))
  if (lasting.length === 0) return []
  const isOwn = ({ timeline }: View): boolean => timeline.history === lasting[0].timeline.history
  const replaced = furthestOfEach(all.filter(view => !isOwn(view) && view.end > 1))
  if (!lasting.every(isOwn)) throw mustChoose(UNRELATED, furthestOfEach(lasting))
  const best = bestAtEnd(all.filter(isOwn))
  if (best.end <= 1 && replaced.length > 0) throw mustChoose(UNRELATED, [best, ...replaced])
  return [noted(best, ...replaced.map(otherNote))]
}

function routesToRecord(timelines: readonly Timeline[], sequence: number): View[] {
  const holding = (bound: number): View[] =>
    timelines.flatMap(timeline => {
      const last = timeline.segments.findIndex(({ end }) => end > bound)
      const { first = Infinity, primaryMs = 0 } = timeline.segments[last] ?? {}
      return first > bound + Number(bound < sequence) ? [] : { ...endOf(timeline), last, primaryMs }
    })
  // The number after the last record is a point too.
  const bound = holding(sequence).length > 0 ? sequence : sequence - 1
  const views = holding(bound)
  const epochs = new Set(views.flatMap(({ timeline }) => epochBefore(timeline, bound + 1) ?? []))
  if (epochs.size > 1 || new Set(views.map(({ timeline }) => timeline.history)).size > 1) {
    throw mustChoose(`have different records with the number ${sequence}`, views)
  }
  return views
    .sort((a, b) => b.primaryMs - a.primaryMs)
    .map(view => ({ ...view, end: sequence, atMs: timeOfRecord(view.timeline.segments[view.last], sequence) }))
}

/** The nearest that can be read. */
function timeOfRecord(segment: Segment, sequence: number): number {
  let ms = segment.minMs || segment.throughMs
  try {
    for (const { record } of recordsOf(segment)) {
      ms = nowMsAt(record, 0)
      if (sequenceAt(record, 0) === sequence) break
    }
  } catch (error) {
    if (!(error instanceof ArchiveFault)) throw error
  }
  return ms
}

/** Adds the other timelines that have the very records of the best route, in case its own files are corrupt. */
function withCopies(timelines: readonly Timeline[], routes: readonly View[]): readonly View[] {
  const [best] = routes
  if (best === undefined || best.fault !== undefined) return routes
  const others = timelines.filter(one => one.history === best.timeline.history && !routes.some(r => r.timeline === one))
  const copies = others.flatMap(timeline => {
    const reaching = timeline.segments.findIndex(({ end }) => end >= best.end)
    if (reaching < 0 || agreeUpTo(timeline, best.timeline, best.end) !== true) return []
    const last = Math.max(
      reaching,
      timeline.segments.findLastIndex(({ first }) => first <= best.end),
    )
    const isReplica = timeline.segments[reaching].primaryMs === 0
    return noted({ ...best, timeline, last }, ...(isReplica ? [REPLICA_NOTE] : []))
  })
  return [...routes, ...copies]
}

/** One view for each history, to name in a message. */
function furthestOfEach(views: readonly View[]): View[] {
  const sorted = views.toSorted((a, b) => a.atMs - b.atMs || a.end - b.end)
  const furthest = (view: View): View =>
    sorted.findLast(other => other.end > view.end && agreeUpTo(other.timeline, view.timeline, view.end)) ?? view
  const latest = new Map(sorted.map(view => [view.timeline.history, view]))
  return Array.from(latest.values(), view => (view.end > 1 ? furthest(view) : view))
}

/** Its node went on with other data, after a full sync. */
function isReplaced({ node, number, history }: Timeline, timelines: readonly Timeline[]): boolean {
  return timelines.some(later => later.node === node && later.number > number && later.history !== history)
}

function wasPrimary({ segments }: Timeline): boolean {
  return segments.some(({ primaryMs }) => primaryMs > 0)
}

/** Its node never had data, and never took writes. */
function isSpare(timeline: Timeline): boolean {
  return !wasPrimary(timeline) && endOf(timeline).end <= 1
}
