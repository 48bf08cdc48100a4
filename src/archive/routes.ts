// Which timelines lead to a point in time, best first. Nodes that were primaries at once, as after a failover, had
// different data; the one promoted last is the one that counts. Only names and a few headers are read.

import { UsageError } from '../base/errors.js'
import { timeText } from '../base/time-text.js'
import { lastMsOf } from './catalog.js'
import type { Timeline } from './catalog.js'
import { readSegmentHeader } from './file-format.js'
import { segmentAt } from './reach.js'

/** The state before the first record that is later than `untilMs` or has the number `before`. */
export interface Point {
  readonly untilMs: number
  readonly before: number
}

export const LATEST: Point = { untilMs: Infinity, before: Infinity }

export interface Route {
  readonly timeline: Timeline
  /** The index of the last segment that it may need; -1 for a base alone. */
  readonly last: number
  /** What the operator should know if it is taken. */
  readonly notes: readonly string[]
}

/** Empty if the archive does not reach the point. @throws UsageError if the operator has to choose */
export function routesTo(timelines: readonly Timeline[], { untilMs, before }: Point): Route[] {
  if (before < Infinity) return routesToRecord(timelines, before)
  return untilMs < Infinity ? routesToTime(timelines, untilMs) : routesToEnd(timelines)
}

function routesToTime(timelines: readonly Timeline[], ms: number): Route[] {
  const begun = timelines.filter(({ bases }) => bases.some(({ atMs }) => atMs <= ms))
  const reaching = begun
    .map((timeline): Route => ({ timeline, last: segmentAt(timeline, ms), notes: [] }))
    .filter(({ timeline, last }) => last >= 0 || timeline.bases.some(({ atMs }) => atMs === ms))
  if (reaching.length === 0) return routeAfterStop(timelines, begun, ms)
  const routes = ofOneHistory(reaching, timelines)
  const related = timelines.filter(({ history }) => history === routes[0].timeline.history)
  const leader = leaderAt(related, ms)
  const wasReplica = ({ timeline, last }: Route): boolean => {
    const { primaryMs = 0 } = timeline.segments[last] ?? {}
    return primaryMs === 0 || primaryMs > ms
  }
  const own = routes.filter(({ timeline }) => timeline.node === leader?.node)
  const replicas = routes.filter(route => !own.includes(route) && wasReplica(route))
  const rivals = routes.filter(route => !own.includes(route) && !wasReplica(route))
  const warnings = rivals.map(
    ({ timeline }) =>
      `The node of timeline ${timeline.name} also acted as a primary then; --timeline selects its data.`,
  )
  const chosen = [
    ...own.map(route => ({ ...route, notes: warnings })),
    ...replicas.map(route => ({ ...route, notes: ["This is a replica's copy of the data.", ...warnings] })),
  ]
  if (chosen.length > 0 || leader?.segments.at(-1)?.kind === 'stop')
    return [...chosen, ...(own.length > 0 ? [] : rivals)]
  throw new UsageError(
    `Timeline ${leader?.name}, of the primary at that time, does not reach ${timeText(ms)}. ${warnings.join(' ')}`,
  )
}

/** After a clean shutdown nothing changed, unless a server is known to have gone on without an archive. */
function routeAfterStop(timelines: readonly Timeline[], begun: readonly Timeline[], ms: number): Route[] {
  const timeline = leaderAt(timelines, ms)
  const stop = timeline?.segments.at(-1)
  if (timeline === undefined || stop?.kind !== 'stop' || stop.primaryMs === 0 || !begun.includes(timeline)) return []
  const wentOn = ({ history, segments: [start] }: Timeline): boolean =>
    history === timeline.history && start?.first > stop.end && start.throughMs > stop.throughMs
  if (timelines.some(wentOn)) return []
  const notes = [`The server was shut down at ${timeText(stop.throughMs)}, and this is its state at that time.`]
  return [{ timeline, last: timeline.segments.length - 1, notes }]
}

function routesToEnd(timelines: readonly Timeline[]): Route[] {
  const routes = timelines
    .filter(({ bases }) => bases.length > 0)
    .map(timeline => ({ timeline, last: timeline.segments.length - 1, notes: [], lastMs: lastMsOf(timeline) }))
    .sort((a, b) => b.lastMs - a.lastMs)
  const related = routes.filter(({ timeline }) => timeline.history === routes[0].timeline.history)
  const leader = leaderAt(
    related.map(({ timeline }) => timeline),
    Infinity,
  )
  const isRival = ({ node, segments }: Timeline): boolean =>
    node !== leader?.node && leader?.segments.at(-1)?.kind !== 'stop' && (segments.at(-1)?.primaryMs ?? 0) > 0
  return related.filter(({ timeline }) => !isRival(timeline)).slice(0, 1)
}

function routesToRecord(timelines: readonly Timeline[], sequence: number): Route[] {
  // The number after the last record is a point too.
  const bound = timelines.some(({ segments }) => segments.some(({ end }) => end > sequence)) ? sequence : sequence - 1
  const routes = timelines
    .filter(({ bases }) => bases.some(base => base.sequence <= sequence))
    .map(timeline => ({ timeline, last: timeline.segments.findIndex(({ end }) => end > bound), notes: [] }))
    .filter(({ last }) => last >= 0)
  const epochs = new Set(routes.map(({ timeline, last }) => readSegmentHeader(timeline.segments[last].path).epoch?.id))
  if (epochs.size > 1) throw mustChoose(`have different records with the number ${sequence}`, routes)
  return routes
}

/** The latest timeline of the node that had become a primary last. */
function leaderAt(timelines: readonly Timeline[], ms: number): Timeline | undefined {
  let leader: Timeline | undefined
  let sinceMs = 1
  for (const timeline of timelines) {
    for (const { primaryMs } of timeline.segments) {
      if (primaryMs < sinceMs || primaryMs > ms) continue
      leader = timeline
      sinceMs = primaryMs
    }
  }
  return leader
}

/** A history that a full sync has replaced gives way to one that was there at the same time. */
function ofOneHistory(routes: readonly Route[], timelines: readonly Timeline[]): readonly Route[] {
  const isOne = (some: readonly Route[]): boolean => new Set(some.map(({ timeline }) => timeline.history)).size === 1
  if (isOne(routes)) return routes
  const isReplaced = ({ timeline: { node, number, history } }: Route): boolean =>
    timelines.some(later => later.node === node && later.number > number && later.history !== history)
  const lasting = routes.filter(route => !isReplaced(route))
  if (isOne(lasting)) return lasting
  throw mustChoose('hold the data of unrelated servers for that time', routes)
}

function mustChoose(why: string, routes: readonly Route[]): UsageError {
  const names = routes.map(({ timeline }) => timeline.name).join(', ')
  return new UsageError(`The timelines ${names} ${why}. Choose one with --timeline; millrace history lists them.`)
}
