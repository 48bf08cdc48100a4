// The settings of a consumer group's delivery policy, and its backoff.

import type { GroupOptions, Rate } from 'millrace-shared/policy-options'
import type { StreamId } from '../../../base/stream-id.js'

/** The property names are stored. Strings are latin1. */
export type GroupPolicy = {
  readonly ackWait?: number
  readonly maxDeliver?: number
  readonly backoffMin?: number
  readonly backoffMax?: number
  readonly deadLetter?: string
  /** 'keep' is the default, and is stored only to override a prefix. */
  readonly exhausted?: 'keep' | 'discard'
  /** 'yes' is the default, and is stored only to override a prefix. */
  readonly hold?: 'yes' | 'no'
  readonly maxPending?: number
  readonly consumerTtl?: number
  readonly orderBy?: string
  readonly lookAhead?: number
  readonly fairBy?: string
  readonly priorityBy?: string
  readonly maxPendingPer?: number
  readonly maxBacklogPer?: number
  readonly rate?: number
  readonly rateMs?: number
  readonly ratePer?: number
  readonly ratePerMs?: number
  readonly filter?: string
  /** A JSON array. */
  readonly filterValues?: string
  /** Only from a prefix: a JSON array of tenants with their weights, and the end of PAUSE in Unix ms. */
  readonly weights?: string
  readonly pausedUntil?: number
}

/** Weights and a pause are state, not settings. */
export type SettingOptions = Omit<GroupOptions, 'weights' | 'pauseMs'>

/** The settings that routes depend on, and those that limit a tenant. */
export const ROUTING_SETTINGS = ['orderBy', 'fairBy', 'priorityBy', 'filter', 'filterValues'] as const
export const TENANT_SETTINGS = ['maxPendingPer', 'maxBacklogPer', 'ratePer', 'ratePerMs'] as const

export const LOOK_AHEAD_DEFAULT = 100_000
const JITTER_FACTOR = 1.5

export function needsIndex(policy: GroupPolicy): boolean {
  return (policy.fairBy ?? policy.priorityBy ?? policy.filter) !== undefined
}

/** Whether the group writes its dead letters to a stream that is named after its own. */
export function usesDefaultTarget({ deadLetter, maxDeliver, exhausted }: GroupPolicy): boolean {
  return deadLetter === undefined && maxDeliver !== undefined && exhausted !== 'discard'
}

export function groupRate({ rate, rateMs }: GroupPolicy): Rate | undefined {
  return rate === undefined ? undefined : { count: rate, periodMs: rateMs! }
}

export function tenantRate({ ratePer, ratePerMs }: GroupPolicy): Rate | undefined {
  return ratePer === undefined ? undefined : { count: ratePer, periodMs: ratePerMs! }
}

/** Those of a prefix, by value. */
export function weightsOf({ weights = '[]' }: GroupPolicy): Map<string, number> {
  return new Map(JSON.parse(weights) as [string, number][])
}

export function optionsOf(policy: GroupPolicy): SettingOptions {
  const { backoffMin, backoffMax, filter, filterValues } = policy
  return {
    ackWaitMs: policy.ackWait ?? null,
    maxDeliver: policy.maxDeliver ?? null,
    backoff: backoffMin === undefined ? null : { minMs: backoffMin, maxMs: backoffMax! },
    deadLetter: policy.deadLetter ?? null,
    exhausted: policy.exhausted ?? null,
    hold: policy.hold ?? null,
    maxPending: policy.maxPending ?? null,
    consumerTtlMs: policy.consumerTtl ?? null,
    orderBy: policy.orderBy ?? null,
    lookAhead: policy.lookAhead ?? null,
    fairBy: policy.fairBy ?? null,
    priorityBy: policy.priorityBy ?? null,
    maxPendingPer: policy.maxPendingPer ?? null,
    maxBacklogPer: policy.maxBacklogPer ?? null,
    rate: groupRate(policy) ?? null,
    ratePer: tenantRate(policy) ?? null,
    filter: filter === undefined ? null : { field: filter, values: JSON.parse(filterValues!) as string[] },
  }
}

export function policyFromOptions(options: SettingOptions): GroupPolicy {
  const { ackWaitMs, backoff, consumerTtlMs, rate, ratePer, filter, ...sameName } = options
  const settings = {
    ...sameName,
    ackWait: ackWaitMs,
    backoffMin: backoff?.minMs,
    backoffMax: backoff?.maxMs,
    consumerTtl: consumerTtlMs,
    rate: rate?.count,
    rateMs: rate?.periodMs,
    ratePer: ratePer?.count,
    ratePerMs: ratePer?.periodMs,
    filter: filter?.field,
    filterValues: filter && JSON.stringify(filter.values),
  }
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined && value !== null))
}

/** The delay after a failed delivery, in ms. It is within the policy's bounds, and has jitter at both of them. */
export function backoffMs(policy: GroupPolicy, id: StreamId, deliveries: number, failedMs: number): number {
  const { backoffMin = 0, backoffMax = 0 } = policy
  const base = Math.max(backoffMin, 1) * 2 ** Math.max(deliveries - 1, 0)
  const high = Math.min(base * JITTER_FACTOR, backoffMax)
  const low = Math.max(high / JITTER_FACTOR, backoffMin)
  return Math.round(low + (high - low) * fractionOf([id.msLo, id.seqLo, deliveries, failedMs]))
}

/** A hash in [0, 1). Unlike a random number, it makes a run on a controlled clock repeatable. */
function fractionOf(words: readonly number[]): number {
  let hash = 1
  for (const word of words) {
    hash = Math.imul(hash ^ word, 0x9e3779b1)
    hash ^= hash >>> 15
  }
  return (Math.imul(hash, 0x9e3779b1) >>> 0) / 2 ** 32
}
