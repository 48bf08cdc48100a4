// The policies of streams and groups as objects, and their translation to XCFGSET and from XCFGGET.

import { UsageError } from '../../base/errors.js'
import type { Argument } from '../client/connection.js'
import { pairsOf } from '../client/replies.js'

/** `null` means not set. */
export interface StreamPolicy {
  maxAgeMs: number | null
  maxLen: number | null
  maxBytes: number | null
  drop: 'acked' | 'any' | null
  maxBacklog: number | null
  fsync: 'always' | null
}

/** How far back `XADD … IDMP` recognizes a resend. A change makes the stream forget the IDs that it knows. */
export interface IdempotenceWindow {
  /** Seconds. */
  idmpDuration: number
  /** IDs per producer: at least as many as it sends without a reply. */
  idmpMaxsize: number
}

export interface StreamStatus extends StreamPolicy, IdempotenceWindow {
  bytes: number
  backlog: number
  slowestGroup: string | null
  scheduled: number
  /** Unix ms. */
  nextDue: number | null
  scheduledAdded: number
  trimmed: number
  droppedUnfinished: number
}

/** `null` means not set. */
export interface GroupPolicy {
  ackWaitMs: number | null
  maxDeliver: number | null
  backoff: { minMs: number; maxMs: number } | null
  deadLetter: string | null
  maxPending: number | null
  consumerTtlMs: number | null
  orderBy: string | null
  lookAhead: number | null
}

export interface GroupStatus extends GroupPolicy {
  inFlight: number
  retrying: number
  ready: number
  lookaheadUsed: number
  reindexing: 0 | 1
  deadLettersWaiting: number
  deadLetterError: string | null
  timedOut: number
  nacked: number
  redelivered: number
  deadLettered: number
  deadLetterFailures: number
  discarded: number
  deleted: number
  redriven: number
  consumersExpired: number
}

export const STREAM_OPTIONS: readonly (keyof (StreamPolicy & IdempotenceWindow))[] = [
  'maxAgeMs',
  'maxLen',
  'maxBytes',
  'drop',
  'maxBacklog',
  'fsync',
  'idmpDuration',
  'idmpMaxsize',
]
export const GROUP_OPTIONS: readonly (keyof GroupPolicy)[] = [
  'ackWaitMs',
  'maxDeliver',
  'backoff',
  'deadLetter',
  'maxPending',
  'consumerTtlMs',
  'orderBy',
  'lookAhead',
]

function keywordOf(option: string): string {
  return option.replace(/Ms$/, '').replace(/^idmp/, 'idmp-').toUpperCase()
}

/** @throws UsageError */
export function policyArguments(
  policy: Partial<StreamPolicy & IdempotenceWindow & GroupPolicy>,
  options: readonly string[],
): Argument[] {
  return Object.entries(policy).flatMap(([option, value]) => {
    if (!options.includes(option)) throw new UsageError(`unknown option '${option}'; expected ${options.join(', ')}`)
    if (value === undefined) return []
    if (value === null) return [keywordOf(option), 'NONE']
    if (typeof value === 'object') return [keywordOf(option), value.minMs, value.maxMs]
    if (/^none$/i.test(String(value))) throw new UsageError(`${option} cannot be '${value}'; use null to clear it`)
    return [keywordOf(option), value]
  })
}

export function statusOf<Status>(reply: readonly string[], options: readonly string[]): Status {
  const propertyOf = (field: string): string =>
    options.find(option => keywordOf(option) === field.toUpperCase()) ??
    field.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())
  return Object.fromEntries(pairsOf(reply).map(([field, value]) => [propertyOf(field), value])) as Status
}
