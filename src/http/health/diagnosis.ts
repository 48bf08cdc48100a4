// Judges a consumer group by its figures, says why, and ranks groups by trouble.

import type { GroupLimit } from 'millrace-shared/policy-options'
import { formatId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { Distance, GroupHealth, Severity } from '../api.js'
import { toName } from '../names.js'
import type { Observation } from './observation.js'

interface Rule {
  readonly severity: Exclude<Severity, 'ok'>
  applies(group: Observation, stuckMs: number): boolean
  reason(group: Observation): string
  /** The reason in the words of JobQueue, if they differ. */
  queueReason?(group: Observation): string
  /** The pending entry that it is about. */
  entry?(group: Observation): StreamId | undefined
}

export interface Rank {
  /** An index into SEVERITIES. */
  readonly level: number
  /** Orders groups of one level: unfinished entries times the longest wait. */
  readonly score: number
}

export interface Diagnosis extends Rank {
  readonly observation: Observation
}

export const SEVERITIES: readonly Severity[] = ['ok', 'unknown', 'warning', 'stuck']
const MANY_DELIVERIES = 5
const MANY_FAILURES = 5
const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const
const SIZE_UNITS = ['KiB', 'MiB', 'GiB', 'TiB']

const isBehind: Rule['applies'] = (group, stuckMs) => (group.oldestUnreadMs ?? 0) >= stuckMs
const needsReader: Rule['applies'] = (group, stuckMs) =>
  !waitsForClock(group) && (isBehind(group, stuckMs) || group.unowned > group.refusedLetters)

const lacksSuccess: Rule['applies'] = ({ sinceSuccessMs }, stuckMs) => (sinceSuccessMs ?? Infinity) >= stuckMs
/** A few failures are ordinary while other jobs succeed. */
const isFailing: Rule['applies'] = (group, stuckMs) =>
  group.failuresInRow >= (lacksSuccess(group, stuckMs) ? 1 : MANY_FAILURES)
/** An occasional success must not hide that most jobs die. Letters that wait have their own rule. */
const isDying: Rule['applies'] = ({ recentlyDied, recentlyDone, deadLetters }) =>
  recentlyDied >= MANY_FAILURES && recentlyDied > Math.max(recentlyDone, deadLetters)
/** Whoever purges a few letters has dealt with them. */
const isAbandoning: Rule['applies'] = (group, stuckMs) =>
  group.abandonedInRow > group.deadLetters &&
  group.abandonedInRow >= (group.discards && lacksSuccess(group, stuckMs) ? 1 : MANY_FAILURES)

/** The oldest delivery has lasted too long, and nothing has happened for as long. */
const isOverdue = (group: Observation, stuckMs: number, quietMs: number | null): boolean =>
  Math.min(group.oldestPendingMs ?? 0, quietMs ?? Infinity) >= stuckMs + group.ackWaitMs
/** A job queue is judged by its failures. */
const isOld: Rule['applies'] = (group, stuckMs) =>
  group.jobs === undefined && (group.oldestUnfinishedMs ?? 0) >= stuckMs + group.ackWaitMs
/** Retries, claims or an order key hide the wait from the other ages. */
const isHeldUp: Rule['applies'] = (group, stuckMs) =>
  isOld(group, stuckMs) && !isBehind(group, stuckMs) && !isOverdue(group, stuckMs, null)
const LONG_JOB: Pick<Rule, 'reason' | 'queueReason' | 'entry'> = {
  entry: group => group.oldestDeliveryId,
  reason: group => `an entry has been pending for ${duration(group.oldestPendingMs!)}`,
  queueReason: group => `a job has been running for ${duration(group.oldestPendingMs!)}`,
}

const LIMIT_REASONS: Readonly<Record<GroupLimit, string>> = {
  pause: 'deliveries are paused by PAUSE',
  rate: 'deliveries are limited by RATE',
  maxpending: 'deliveries are paused at MAXPENDING',
  maxpendingper: 'the waiting tenants are at MAXPENDINGPER',
  rateper: 'the waiting tenants are limited by RATEPER',
  'tenant-pause': 'the waiting tenants are paused',
}

/** Worst first. */
const RULES: readonly Rule[] = [
  {
    severity: 'stuck',
    applies: (group, stuckMs) => needsReader(group, stuckMs) && group.consumers === 0 && group.idleMs === null,
    reason: group =>
      `the group has no consumers for ${counted(group.lag + group.unowned, 'waiting entry', 'waiting entries')}`,
    queueReason: () => 'jobs are waiting, and the queue has no workers',
  },
  {
    severity: 'stuck',
    applies: (group, stuckMs) =>
      needsReader(group, stuckMs) && (unattendedMs(group) ?? 0) >= Math.max(stuckMs, busyMs(group)),
    reason: group => `no consumer has read for ${duration(group.idleMs!)}`,
    queueReason: group => `no worker has asked for a job for ${duration(group.idleMs!)}`,
  },
  {
    severity: 'stuck',
    applies: (group, stuckMs) => isOverdue(group, stuckMs, inactiveMs(group)),
    ...LONG_JOB,
  },
  {
    severity: 'stuck',
    applies: group => group.refusedLetters > 0,
    reason: group => `${counted(group.refusedLetters, 'dead letter')} cannot be written`,
  },
  {
    severity: 'warning',
    applies: (group, stuckMs) =>
      isOverdue(group, stuckMs, group.sinceProgressMs) && !isOverdue(group, stuckMs, inactiveMs(group)),
    ...LONG_JOB,
  },
  {
    severity: 'warning',
    applies: (group, stuckMs) => group.limitedBy === 'pause' || (group.limitedBy !== null && isBehind(group, stuckMs)),
    reason: group => LIMIT_REASONS[group.limitedBy!],
    queueReason: ({ limitedBy }) => (limitedBy === 'pause' ? 'the queue is paused' : LIMIT_REASONS[limitedBy!]),
  },
  {
    severity: 'warning',
    applies: group => group.deadLetters > 0,
    reason: group => `${counted(group.deadLetters, 'dead letter is', 'dead letters are')} waiting`,
    queueReason: group => `${counted(group.jobs!.dead || group.deadLetters, 'job is', 'jobs are')} dead`,
  },
  {
    severity: 'warning',
    // Once nothing is pending, the letters say the same.
    applies: (group, stuckMs) => isFailing(group, stuckMs) && (group.pending > 0 || group.deadLetters === 0),
    reason: ({ failuresInRow: count }) =>
      count === 1 ? 'the last attempt has failed' : `the last ${counted(count, 'attempt')} have failed`,
  },
  {
    severity: 'warning',
    applies: (group, stuckMs) => isDying(group, stuckMs) && !isFailing(group, stuckMs),
    reason: ({ recentlyDied: died, recentlyDone: done }) =>
      `${counted(died, 'job has', 'jobs have')} died lately, and ${counted(done, 'has', 'have')} succeeded`,
  },
  {
    severity: 'warning',
    applies: isAbandoning,
    reason: ({ abandonedInRow: count }) =>
      count === 1 ? 'the last entry was given up' : `the last ${counted(count, 'entry', 'entries')} were given up`,
  },
  {
    severity: 'warning',
    applies: isBehind,
    reason: group => `the oldest unread entry has waited ${duration(group.oldestUnreadMs!)}`,
    queueReason: group => `a job has waited ${duration(group.oldestUnreadMs!)}`,
  },
  {
    severity: 'warning',
    applies: isHeldUp,
    entry: group => group.firstPendingId,
    reason: group => `the oldest unfinished entry has waited ${duration(group.oldestUnfinishedMs!)}`,
  },
  {
    severity: 'warning',
    applies: (group, stuckMs) => group.retentionHeldBytes > 0 && (isBehind(group, stuckMs) || isOld(group, stuckMs)),
    reason: group => `the group keeps retention from removing ${size(group.retentionHeldBytes)}`,
    queueReason: group => `open jobs keep retention from removing ${size(group.retentionHeldBytes)}`,
  },
  {
    severity: 'warning',
    applies: group => group.unclaimed > 0,
    reason: group => `${counted(group.unclaimed, 'released entry waits', 'released entries wait')} to be claimed`,
  },
  {
    severity: 'warning',
    applies: group => group.firstPendingDeliveries >= MANY_DELIVERIES,
    entry: group => group.firstPendingId,
    reason: () => 'the first pending entry has failed repeatedly',
    queueReason: () => 'a job has failed repeatedly',
  },
  {
    severity: 'warning',
    applies: group => group.trimmedPending > 0,
    reason: group => `${counted(group.trimmedPending, 'pending entry was', 'pending entries were')} trimmed`,
  },
  {
    severity: 'unknown',
    applies: (group, stuckMs) =>
      !isFailing(group, stuckMs) && isFailing({ ...group, failuresInRow: group.failuresInRowMax }, stuckMs),
    reason: group => `up to ${counted(group.failuresInRowMax, 'attempt')} in a row may have failed`,
  },
  {
    severity: 'unknown',
    applies: (group, stuckMs) => (group.unreadAfterStartMs ?? Infinity) < stuckMs && !isBehind(group, stuckMs),
    reason: () => 'entries wait, and no consumer has read since the server started',
  },
]

/**
 * The time since the last success or new progress. In a plain group neither counts, because an old delivery may then
 * belong to a dead consumer, and is never retried.
 */
function inactiveMs({ sinceSuccessMs, sinceProgressMs, ackWaitMs, jobs }: Observation): number {
  return ackWaitMs > 0 || jobs ? Math.min(sinceSuccessMs ?? Infinity, sinceProgressMs ?? Infinity) : Infinity
}

function unattendedMs(group: Observation): number | null {
  return group.idleMs && Math.min(group.idleMs, inactiveMs(group))
}

/** No reader would get an entry. A cap on entries in flight is different: it lasts until workers finish them. */
function waitsForClock({ limitedBy }: Observation): boolean {
  return limitedBy === 'pause' || limitedBy === 'rate' || limitedBy === 'rateper' || limitedBy === 'tenant-pause'
}

/** How long consumers may work without reading: ACKWAIT, while they hold entries. */
function busyMs({ pending, unowned, ackWaitMs }: Observation): number {
  return pending > unowned ? ackWaitMs : 0
}

/** Ages are not extrapolated, or an old observation of a busy group would make it look stuck. */
export function diagnose(observation: Observation, stuckMs: number): Diagnosis {
  const { lag, pending, deadLetters } = observation
  const level = SEVERITIES.indexOf(RULES.find(rule => rule.applies(observation, stuckMs))?.severity ?? 'ok')
  const score = scoreOf(lag + pending + deadLetters, distanceOf(observation, 'age'), stuckMs)
  return { observation, level, score }
}

export function scoreOf(entries: number, waitedMs: number, stuckMs: number): number {
  return entries * Math.max(waitedMs, stuckMs)
}

/**
 * For how long the level holds if nobody uses the stream. Every rule that reads an age has its term here.
 * @param hasPool workers of a prefix read it, and the caller will notice when they stop
 */
export function steadyForMs({ level, observation: group }: Diagnosis, stuckMs: number, hasPool = false): number {
  if (SEVERITIES[level] === 'stuck') return Infinity
  const until = (ageMs: number | null, limitMs: number): number =>
    ageMs === null || ageMs >= limitMs ? Infinity : limitMs - ageMs
  return Math.min(
    until(group.oldestUnreadMs, stuckMs),
    until(group.oldestPendingMs, stuckMs + group.ackWaitMs),
    group.jobs === undefined ? until(group.oldestUnfinishedMs, stuckMs + group.ackWaitMs) : Infinity,
    ...(isOverdue(group, stuckMs, null) ? [group.sinceSuccessMs, group.sinceProgressMs] : []).map(ms =>
      until(ms, stuckMs + group.ackWaitMs),
    ),
    needsReader(group, stuckMs) && !hasPool ? until(unattendedMs(group), Math.max(stuckMs, busyMs(group))) : Infinity,
    waitsForClock(group) ? stuckMs : Infinity,
    group.failuresInRowMax + group.abandonedInRow > 0 ? until(group.sinceSuccessMs, stuckMs) : Infinity,
    group.recentlyDied >= MANY_FAILURES ? stuckMs : Infinity,
  )
}

export function worstFirst(a: Rank, b: Rank): number {
  return b.level - a.level || b.score - a.score
}

/** The lag, or the longest wait as of the observation. */
export function distanceOf(group: Pick<GroupHealth, 'lag' | 'oldestUnfinishedMs'>, by: Distance): number {
  return by === 'lag' ? group.lag : (group.oldestUnfinishedMs ?? 0)
}

export function furthestBehind(by: Distance): (a: Diagnosis, b: Diagnosis) => number {
  return (a, b) => distanceOf(b.observation, by) - distanceOf(a.observation, by)
}

/** Healthy groups go by name, so that lists and capped series stay the same from one request to the next. */
export function displayOrder(a: Diagnosis, b: Diagnosis): number {
  const [x, y] = [a.observation, b.observation]
  const byTrouble = a.level + b.level === 0 ? 0 : worstFirst(a, b)
  return byTrouble || x.db - y.db || ((x.key === y.key ? x.group < y.group : x.key < y.key) ? -1 : 1)
}

export function describeGroup(group: Observation, stuckMs: number): GroupHealth {
  const rules = RULES.filter(rule => rule.applies(group, stuckMs))
  const blockingId = rules.flatMap(rule => rule.entry?.(group) ?? []).at(0)
  return {
    db: group.db,
    stream: toName(group.key),
    group: toName(group.group),
    severity: rules[0]?.severity ?? 'ok',
    reasons: rules.map(rule => rule.reason(group)),
    ...(blockingId && { blockingId: formatId(blockingId) }),
    limitedBy: group.limitedBy,
    lag: group.lag,
    pending: group.pending,
    consumers: group.consumers,
    oldestPendingMs: group.oldestPendingMs,
    oldestUnreadMs: group.oldestUnreadMs,
    oldestUnfinishedMs: group.oldestUnfinishedMs,
    idleMs: group.idleMs,
    redelivered: group.redelivered,
    deadLettered: group.deadLettered,
    deadLetters: group.deadLetters,
    retentionHeldBytes: group.retentionHeldBytes,
    observedAtMs: group.atMs,
    queue: group.jobs && {
      counts: group.jobs,
      retrying: Math.min(group.retrying, group.jobs.waiting),
      oldestOpenMs: group.oldestOpenMs,
      reasons: rules.map(rule => (rule.queueReason ?? rule.reason)(group)),
    },
  }
}

export function duration(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, size]) => ms >= 2 * size) ?? ['second', 1000]
  return counted(Math.floor(ms / unitMs), unit)
}

function size(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(bytes / 2) / 10), SIZE_UNITS.length)
  return power < 1 ? counted(bytes, 'byte') : `${Math.round(bytes / 1024 ** power)} ${SIZE_UNITS[power - 1]}`
}

export function counted(count: number, one: string, many: string = `${one}s`): string {
  return `${String(count).replace(/\B(?=(\d{3})+$)/g, ',')} ${count === 1 ? one : many}`
}
