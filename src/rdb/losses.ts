// What a value has that Redis cannot hold.

import type { HashValue } from '../types/hash/hash-value.js'
import type { KeyValue } from '../types/key-value.js'
import { deliveryOf, policyOf, policyRecordOf } from '../types/queue/accessors.js'
import { PAUSED_UNTIL } from '../types/queue/delivery/group-delivery.js'
import type { PolicyRecord } from '../types/queue/policy/policy-record.js'
import { RENAMED_QUEUES } from '../types/queue/prefix/letter-origins.js'
import { INHERITED } from '../types/queue/prefix/resolve.js'
import { TREE } from '../types/queue/scheduler/keys.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import type { Dialect } from './rdb-dialect.js'

export const POLICIES = 'policies'
export const IDEMPOTENT_IDS = 'idempotent IDs'
export const PREFIXES = 'prefix definitions'
export const FIELD_EXPIRY = 'the expiry of hash fields'

export const RECEIPTS = ['idempotent IDs of scheduled entries', 1] as const
export const GROUP_TREES = [
  ['entries that a policy holds back', TREE.HOLDS],
  ['redriven entries', TREE.PAYLOADS],
  ['cancelled or unanswered deliveries', TREE.MARKS],
  ['tenant limits', TREE.LIMITS],
  ['purges', TREE.PURGES],
] as const

/** What a copy of the value in the dialect would lack. @throws PageMiss, CorruptionError */
export function lossesOf(value: KeyValue, dialect: Dialect, nowMs: number): string[] {
  if (value.type === 'stream') return dialect.isOwn === true ? [] : [...ownStateOf(value as StreamValue, nowMs).keys()]
  return value.type === 'hash' && !dialect.fieldExpiry && (value as HashValue).soonestExpiryMs > 0 ? [FIELD_EXPIRY] : []
}

/**
 * The kinds of state that only Millrace keeps, with counts above 0 on which all copies of the stream agree. Totals
 * such as `trimmed` are statistics, and are not listed.
 * @throws PageMiss, CorruptionError
 */
export function ownStateOf(stream: StreamValue, nowMs: number): Map<string, number> {
  const counts = new Map<string, number>()
  const add = (kind: string, count = 0): void => void (count > 0 && counts.set(kind, (counts.get(kind) ?? 0) + count))
  const policy = policyOf(stream)
  if (policy !== undefined) {
    const { jobs, schedule, trees } = policy
    add('job records', jobs && jobs.openCount + jobs.endedCount)
    add('scheduled entries', schedule.count)
    add(RECEIPTS[0], trees[RECEIPTS[1]]?.count)
    const hasMore = jobs !== undefined || (counts.size === 0 && trees.some(tree => tree.count > 0))
    add(POLICIES, Number(hasMore || isSet(policy, nowMs) || RENAMED_QUEUES in policy.state))
    for (const group of stream.groupsToCopy()) {
      const record = policyRecordOf(group)
      if (record === undefined) continue
      add(POLICIES, Number(isSet(record, nowMs) || group.isIndexed))
      for (const [kind, tree] of GROUP_TREES) add(kind, record.trees[tree]?.count)
      if (record.trees[TREE.SKIPS]?.count > 0) add('cancelled entries', deliveryOf(group)!.scheduler.skips.aheadCount)
    }
  }
  const limits = stream.usesIdempotence ? stream.idempotence.limits : undefined
  add(IDEMPOTENT_IDS, limits && stream.idempotence.figures(nowMs, limits).ids)
  return counts
}

function isSet(policy: PolicyRecord, nowMs: number): boolean {
  return Object.keys(policy.settings).some(name => name !== INHERITED) || policy.counter(PAUSED_UNTIL) > nowMs
}
