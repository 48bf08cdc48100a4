// The settings of a consumer group's delivery policy, and its backoff.

import type { StreamId } from '../../../base/stream-id.js'

/** The property names are stored. Strings are latin1. */
export type GroupPolicy = {
  readonly ackWait?: number
  readonly maxDeliver?: number
  readonly backoffMin?: number
  readonly backoffMax?: number
  readonly deadLetter?: string
  readonly maxPending?: number
  readonly consumerTtl?: number
  readonly orderBy?: string
  readonly lookAhead?: number
}

export const LOOK_AHEAD_DEFAULT = 100_000
const JITTER_FACTOR = 1.5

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
