// Whose data counts among the nodes of one history. They part ways when a failover loses writes, two nodes are
// primaries at once, or a restored server takes over. Positions decide where they can, and clocks only otherwise.

import { UsageError } from '../base/errors.js'
import { timeText } from '../base/time-text.js'
import type { Segment } from './catalog.js'
import { occurrencesOf } from './occurrences.js'
import { Readings } from './readings.js'
import { agreeUpTo, contains, diverge, epochBefore, isStopped } from './views.js'
import type { View } from './views.js'

/** Best first; empty if no view is live. @throws UsageError if the operator has to choose */
export function bestAtTime(views: readonly View[]): View[] {
  const live = views.filter(({ isLive }) => isLive)
  const leader = leaderOf(views)
  const rivals = live.filter(view => view !== leader && view.primaryMs > 0)
  const notes = rivals.map(
    ({ timeline }) =>
      `The node of timeline ${timeline.name} also acted as a primary then; --timeline selects its data.`,
  )
  const followsRival = (view: View): boolean => rivals.some(rival => contains(rival, view)) && !contains(view, leader!)
  const replicas = live
    .filter(view => view.primaryMs === 0 && !followsRival(view))
    .sort((a, b) => b.end - a.end)
    .map(view => noted(view, REPLICA_NOTE, ...notes))
  if (leader?.isLive === true) {
    // Only the primary knows exactly where the time falls, unless that very file is unreadable.
    const isSame = (view: View): boolean => (leader.fault ? view.end >= leader.end : view.end === leader.end)
    return [noted(leader, ...notes), ...replicas.filter(view => isSame(view) && !diverge(view, leader))]
  }
  if (leader === undefined || rivals.length === 0) return replicas
  const heir = leaderOf(rivals)!
  if (isStopped(leader) || (heir.end > leader.end && contains(heir, leader))) return [noted(heir, otherNote(leader))]
  const own = replicas.filter(view => !rivals.some(rival => contains(rival, view)))
  if (own.length > 0) return own
  const name = leader.timeline.name
  throw new UsageError(
    `Timeline ${name}, of the primary at that time, does not reach ${timeText(heir.atMs)}. ${notes.join(' ')}`,
  )
}

/** @param views at least one, each at its end @throws UsageError if the operator has to choose */
export function bestAtEnd(views: readonly View[]): View {
  const primaries = views.filter(({ primaryMs }) => primaryMs > 0)
  const replicas = views.filter(({ primaryMs }) => primaryMs === 0).sort((a, b) => b.atMs - a.atMs)
  const leader = primaries.length > 0 ? lastingPrimary(primaries) : replicas[0]
  const passedOver = primaries.filter(view => view !== leader)
  let best = leader
  for (const replica of replicas) {
    if (contains(best, replica)) continue
    if (contains(replica, leader) && !isBehindAtPromotion(leader, replica)) {
      if (diverge(replica, best)) throw mustChoose(DIVERGED, [best, replica])
      if (replica.end > best.end) best = replica
    } else if (!passedOver.some(other => follows(replica, other)) && succeeds(replica, leader, best)) best = replica
  }
  const others = views.filter(view => !contains(best, view) && (view.primaryMs > 0 || diverge(view, best)))
  return noted(best, ...(best.primaryMs === 0 ? [REPLICA_NOTE] : []), ...others.map(otherNote))
}

export const REPLICA_NOTE = "This is a replica's copy of the data."
const DIVERGED = 'have different writes, and either may be the one that counts'

export function noted(view: View, ...notes: string[]): View {
  return { ...view, notes: [...view.notes, ...notes] }
}

export function otherNote({ timeline, atMs }: View): string {
  return `Timeline ${timeline.name} has other data, up to ${timeText(atMs)}; --timeline selects it.`
}

export function mustChoose(why: string, views: readonly View[]): UsageError {
  const names = views.map(({ timeline, end, atMs }) => `${timeline.name} (${end - 1} records, up to ${timeText(atMs)})`)
  return new UsageError(`The timelines ${names.join(', ')} ${why}. Choose one with --timeline.`)
}

/** Of the nodes that are primaries in their views, the one promoted last. One that has stepped down is none of them. */
function leaderOf(views: readonly View[]): View | undefined {
  const primaries = views.filter(({ primaryMs }) => primaryMs > 0)
  const unreplaced = primaries.filter(view => !primaries.some(other => other !== view && tookOver(other, view)))
  return (unreplaced.length > 0 ? unreplaced : primaries).sort((a, b) => sinceMs(a) - sinceMs(b)).at(-1)
}

/** When a primary was promoted: not before a time that it had seen by then, and not after its view. */
function sinceMs(view: View): number {
  const { segments } = view.timeline
  const earlier = segments.slice(0, segments.indexOf(promotionOf(view))).map(({ throughMs }) => throughMs)
  return [view.primaryMs, ...earlier].reduce((max, ms) => (ms <= view.atMs ? Math.max(max, ms) : max), 0)
}

/** The one promoted last, unless an earlier one went on after its end. */
function lastingPrimary(primaries: readonly View[]): View {
  const leader = leaderOf(primaries)!
  const survivors = primaries.filter(view => view !== leader && outlives(view, leader))
  if (survivors.length === 0) return leader
  const heir = leaderOf(survivors)!
  const isRetired = isStopped(leader) && lastWriteMs(heir) > leader.atMs
  if (contains(heir, leader) || isRetired) return lastingPrimary(survivors)
  throw mustChoose(DIVERGED, [leader, ...survivors])
}

/** A later time alone may be that of a clock that was ahead, so the node must have run through the other's end. */
function outlives(view: View, other: View): boolean {
  if (view.atMs <= other.atMs) return false
  const { timeline, last, primaryMs } = view
  const isLonger = view.atMs - other.atMs > new Readings(other.timeline).usualStepMs(other.last)
  if (!isLonger && lastWriteMs(view) <= other.atMs) return false
  const passing = occurrencesOf(timeline, other.atMs).filter(one => one.last <= last)
  const wasOnlyAhead =
    passing.length > 0 && passing.every(({ isSeen }) => !isSeen) && !hasRestarted(view, passing[0].end)
  return primaryMs > 0 && !wasOnlyAhead
}

/** Whether the node began an epoch after position `end`, or had shut down there. */
function hasRestarted({ timeline, end: lastEnd }: View, end: number): boolean {
  return epochBefore(timeline, lastEnd) !== epochBefore(timeline, end)
}

/** Whether `later` became a primary with records that `earlier` had written as one. */
function tookOver(later: View, earlier: View): boolean {
  const shared = Math.min(promotionOf(later).first, earlier.end)
  return shared > promotionOf(earlier).end && agreeUpTo(later.timeline, earlier.timeline, shared) === true
}

/** The segment in which the node's present time as a primary begins, or the first that is left of it. */
function promotionOf({ timeline: { segments }, last }: View): Segment {
  let index = Math.max(last, 0)
  while (segments[index - 1]?.primaryMs === segments[index].primaryMs) index--
  return segments[index]
}

/** A primary's first write begins an epoch. More records of the one before are writes that its promotion lost. */
function isBehindAtPromotion(primary: View, replica: View): boolean {
  if (primary.primaryMs === 0 || primary.end > promotionOf(primary).end) return false
  if (primary.timeline.segments[0] === promotionOf(primary) && primary.timeline.number === 1) return false
  const hasWritten = promotionOf(primary).maxMs >= primary.primaryMs
  return !hasWritten && epochBefore(replica.timeline, primary.end + 1) === epochBefore(primary.timeline, primary.end)
}

function follows(replica: View, primary: View): boolean {
  const isSameEpoch = epochBefore(replica.timeline, replica.end) === epochBefore(primary.timeline, primary.end)
  return contains(primary, replica) || isSameEpoch
}

/** Whether a node that is off the leader's branch has what came after it, as from a primary without an archive. */
function succeeds(replica: View, leader: View, best: View): boolean {
  if (replica.end <= best.end && !diverge(replica, best)) return false
  if (lastWriteMs(replica) < (leader.primaryMs && sinceMs(leader))) return false
  const wroteItself = (lastDataOf(replica)?.primaryMs ?? 0) > 0
  if (wroteItself && lastWriteMs(replica) < best.atMs) return false
  if (lastWriteMs(replica) > best.atMs || !diverge(replica, best)) return true
  throw mustChoose(DIVERGED, [best, replica])
}

function lastDataOf({ timeline, last }: View): Segment | undefined {
  return timeline.segments.findLast(({ kind }, index) => kind === 'data' && index <= last)
}

function lastWriteMs(view: View): number {
  return lastDataOf(view)?.maxMs ?? 0
}
