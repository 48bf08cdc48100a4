// Keeps a stream's tickets, its share of the totals and, if it is packed, its timer in step with its contents.

import { assert } from '../../../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../../../base/errors.js'
import { PackedStream } from '../../stream/packed/packed-stream.js'
import { isQuiet, membershipOf, policiesOf, policyRecordOf, setMembership } from '../accessors.js'
import { packedDueMs } from '../policy/due-time.js'
import { packedTimer, TIME_MS_MAX } from '../policy/timer-index.js'
import type { TimerIndex, TimerTarget } from '../policy/timer-index.js'
import type { StreamValue } from '../../stream/stream-value.js'
import { HOLDS_LETTERS } from './letter-origins.js'
import { MARK_COUNT_MAX, NO_MARK, NO_PROFILE, NO_SHARE, uncounted } from './membership.js'
import type { Mark, Profile } from './membership.js'
import type { PrefixRegistry } from './prefix-registry.js'
import type { PrefixSpace } from './prefix-space.js'
import { readyAtMs } from './readiness.js'
import { PARKED } from './ready-queue.js'
import type { ReadyQueue } from './ready-queue.js'
import { leaveTotals, recountShare } from './shares.js'

/** The database of a stream. */
export interface StreamDatabase {
  readonly prefixes: PrefixSpace | undefined
  readonly prefixRegistry: PrefixRegistry
  readonly timers: TimerIndex
  readonly generationNumber: number
  mayChange(key: string): boolean
  /** Of a stream in pages: whether none of its groups has an unread or a pending entry. */
  noteSettled(key: string, isSettled: boolean): void
}

export interface Recount {
  readonly nowMs: number
  /** A stream has got a ticket. */
  wake(waitKey: string): void
}

/** What the caller has just found out, in place of an estimate. */
export interface Findings {
  /** The queue whose ticket was used, and is gone from it. */
  readonly served?: ReadyQueue
  /** Unix ms before which that queue's readers need not look again. */
  readonly notBeforeMs?: number
  readonly timerMs?: number
}

const NO_FINDINGS: Findings = {}
const SETTLED_GROUPS_MAX = 8

/** After its adoption; the stream is not counted. */
export function enter(db: StreamDatabase, stream: StreamValue, number: number): void {
  const registry = db.prefixRegistry
  const profile = registry.profiles.get(number)
  assert(profile !== undefined, 'a stream adopts a profile of the registry')
  assert(membershipOf(stream)?.isCounted !== true, 'a stream is counted once')
  registry.markDirty()
  profile.streams++
  // The adoption may have replaced a corrupt queue. The pass that fills the new queue counts this stream.
  for (const id of profile.queues) registry.queues.get(id)?.count(1, 0, 0)
  const marks = profile.queues.map(() => NO_MARK)
  const share = profile.totals.length === 0 ? undefined : NO_SHARE
  setMembership(stream, { profile: number, isCounted: true, timer: 0, timerMs: 0, marks, share })
}

/** Takes the stream out of the queues and totals, without changing it. */
export function leave(db: StreamDatabase, key: string, stream: StreamValue): void {
  const membership = membershipOf(stream)
  if (membership?.isCounted !== true) return
  if (stream.record === undefined) db.noteSettled(key, false)
  const registry = db.prefixRegistry
  if (membership.timer !== 0) db.timers.move(timerOf(db, key, membership.timer), membership.timerMs, Infinity)
  const profile = registry.profiles.get(membership.profile)
  if (profile === undefined) return
  registry.markDirty()
  profile.streams--
  if (membership.share !== undefined) leaveTotals(db, key, stream)
  rebuildIfCorrupt(db, () => {
    for (const [i, { ticket, dueMs, lag, pending }] of membership.marks.entries()) {
      const queue = registry.queues.get(profile.queues[i])
      queue?.count(-1, -lag, -pending)
      if (ticket !== 0) queue?.remove(ticket, dueMs)
    }
  })
}

/** After the stream has changed. Reads block. Returns false if one of its prefix groups is missing. */
export function recount(
  db: StreamDatabase,
  key: string,
  stream: StreamValue,
  at: Recount,
  found = NO_FINDINGS,
): boolean {
  const membership = membershipOf(stream)
  const registry = db.prefixRegistry
  const profile = membership?.isCounted === true ? profileInEffect(registry, stream) : undefined
  if (membership === undefined || profile === undefined) return true
  db.timers.noteTime(at.nowMs)
  let { marks, timer, timerMs } = membership
  let isWhole = true
  for (let i = 0; i < marks.length; i++) {
    const queue = registry.queues.get(profile.queues[i])
    if (queue === undefined) continue
    const before = queue === found.served ? withoutTicket(marks[i]) : marks[i]
    let wanted = wantedMark(stream, profile, queue, before, at.nowMs)
    if (wanted === undefined) [wanted, isWhole] = [UNREADY, false]
    let { dueMs } = wanted
    if (queue === found.served) dueMs = Math.max(dueMs, found.notBeforeMs ?? 0)
    if (dueMs !== Infinity) dueMs = db.mayChange(key) ? Math.min(dueMs, PARKED - 1) : PARKED
    const mark = moveMark(db, queue, key, before, wanted, dueMs, at)
    if (mark === marks[i]) continue
    if (marks === membership.marks) marks = marks.slice()
    ;(marks as Mark[])[i] = mark
  }
  const share = membership.share && recountShare(db, key, stream, membership.share, at.nowMs)
  const wantedMs = stream instanceof PackedStream ? (found.timerMs ?? packedDueMs(stream, profile, at.nowMs)) : Infinity
  // As every timer it is a lower bound, which only a run raises.
  if (wantedMs > TIME_MS_MAX) timerMs = timer = 0
  else if (timer === 0 || found.timerMs !== undefined || Math.max(wantedMs, at.nowMs) < timerMs) {
    timer ||= registry.newTimer()
    timerMs = Math.ceil(Math.max(wantedMs, at.nowMs))
  }
  const hasMoved = timer !== membership.timer || timerMs !== membership.timerMs
  if (hasMoved) moveTimer(db, key, stream, timer, timerMs)
  if (hasMoved || marks !== membership.marks || share !== membership.share) {
    setMembership(stream, { profile: membership.profile, isCounted: true, timer, timerMs, marks, share })
  }
  if (stream.record === undefined) db.noteSettled(key, isSettled(stream, marks))
  return isWhole
}

/**
 * Returns the profile of a stream that has a membership. The profile includes the stream's own settings only if the
 * stream is packed. isPlain() can still rely on the profile, because that check is false for every paged stream.
 */
export function profileInEffect(registry: PrefixRegistry, stream: StreamValue): Profile | undefined {
  return stream instanceof PackedStream
    ? policiesOf(stream)!.profile
    : registry.profiles.get(membershipOf(stream)!.profile)
}

/** Outside all prefixes no adoption comes to count a stream, so that recount() gives it a timer. */
export function enterAlone(stream: PackedStream): void {
  const { profile, isCounted } = membershipOf(stream)!
  if (profile === NO_PROFILE && !isCounted) setMembership(stream, { ...uncounted(NO_PROFILE), isCounted: true })
}

function withoutTicket({ dueMs, lag, pending }: Mark): Mark {
  return { ticket: 0, dueMs, lag, pending }
}

/** False where it would take long to tell; a background read of all groups may then note it. */
function isSettled(stream: StreamValue, marks: readonly Mark[]): boolean {
  if (stream.groupCount > SETTLED_GROUPS_MAX || marks.some(({ lag, pending }) => lag + pending > 0)) return false
  return unlessCorrupt(() => stream.groups().every(group => group.pendingCount === 0 && !group.hasNew()), false)
}

/** Infinity as the due time stands for no ticket. */
type WantedMark = Omit<Mark, 'ticket'>

const UNREADY: WantedMark = { dueMs: Infinity, lag: 0, pending: 0 }

/** Undefined if the group is missing. */
function wantedMark(
  stream: StreamValue,
  profile: Profile,
  queue: ReadyQueue,
  before: Mark,
  nowMs: number,
): WantedMark | undefined {
  try {
    const group = stream.group(queue.group)
    if (group === undefined) return undefined
    if (!isQuiet(stream) && policyRecordOf(group)?.value(HOLDS_LETTERS) !== undefined) return UNREADY
    return {
      dueMs: readyAtMs(stream, group, profile.groups.get(queue.group)!, nowMs, queue.pausedUntilMs),
      lag: Math.min(group.lag(), MARK_COUNT_MAX),
      pending: Math.min(group.pendingCount, MARK_COUNT_MAX),
    }
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    // A reader meets the corruption, and reports it.
    return { ...before, dueMs: 0 }
  }
}

function moveMark(
  db: StreamDatabase,
  queue: ReadyQueue,
  key: string,
  before: Mark,
  { lag, pending }: WantedMark,
  dueMs: number,
  at: Recount,
): Mark {
  const hasCounts = lag === before.lag && pending === before.pending
  if (!hasCounts) queue.count(0, lag - before.lag, pending - before.pending)
  // A ticket that has fallen due keeps its place.
  const stays =
    before.ticket === 0 ? dueMs === Infinity : dueMs === before.dueMs || (dueMs === 0 && before.dueMs <= at.nowMs)
  if (stays) return hasCounts ? before : { ticket: before.ticket, dueMs: before.dueMs, lag, pending }
  let ticket = 0
  rebuildIfCorrupt(db, () => {
    if (before.ticket !== 0) queue.remove(before.ticket, before.dueMs)
    if (dueMs !== Infinity) ticket = queue.add(key, dueMs, at.nowMs)
  })
  if (ticket !== 0 && dueMs !== PARKED) at.wake(queue.waitKey)
  return { ticket, dueMs: ticket === 0 ? 0 : dueMs, lag, pending }
}

function moveTimer(db: StreamDatabase, key: string, stream: StreamValue, timer: number, timerMs: number): void {
  const before = membershipOf(stream)!
  const target = timerOf(db, key, timer || before.timer)
  const [fromMs, toMs] = [before.timer === 0 ? Infinity : before.timerMs, timer === 0 ? Infinity : timerMs]
  if (stream.record !== undefined) db.timers.reschedule(target, fromMs, toMs)
  // A rebuild of the index leaves out the timer that a promoted stream had.
  else db.timers.move(target, fromMs, toMs)
}

function timerOf(db: StreamDatabase, key: string, number: number): TimerTarget {
  return packedTimer(number, { generation: db.generationNumber, key })
}

/** Enters the timer of a packed stream in an index that is being rebuilt. */
export function reindexTimer(db: StreamDatabase, key: string, stream: StreamValue): void {
  const membership = membershipOf(stream)
  if (membership?.isCounted !== true || membership.timer === 0) return
  db.timers.ensure(timerOf(db, key, membership.timer), membership.timerMs)
}

/** The queues are derived, and their callers are in the middle of a change. */
export function rebuildIfCorrupt(db: StreamDatabase, work: () => void): void {
  if (!unlessCorrupt(() => (work(), true), false)) db.prefixes?.rebuild()
}
