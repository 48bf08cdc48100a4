// The defaults of a job queue, which the server and its clients share.

import { hashTag } from './hash-slot.js'
import type { GroupOptions } from './policy-options.js'
import { slotDigits } from './slot-digits.js'

export const QUEUE_GROUP = 'workers'
export const QUEUE_ID_FIELD = 'job'
/** Finished entries stay for the console to show, while the stream is smaller than this. */
export const QUEUE_BYTES = 256 << 20

export const QUEUE_POLICY = {
  ackWaitMs: 30_000,
  maxDeliver: 5,
  backoff: { minMs: 1000, maxMs: 60_000 },
  consumerTtlMs: 3_600_000,
  fairBy: 'tenant',
  priorityBy: 'priority',
  orderBy: 'orderKey',
} as const satisfies Partial<GroupOptions>

/**
 * A pause is state, a queue with tenants needs no lookahead, and an idle expiry would delete an operator's policy. A
 * queue's group always holds its jobs, and never expires.
 */
export const NOT_FOR_QUEUES = ['pauseMs', 'lookAhead', 'idleTtlMs', 'hold', 'groupTtlMs'] as const

/**
 * What follows a stream's key in the name of its default dead-letter stream, so that one ACL pattern covers both. On a
 * cluster, digits at the end put the two in one slot.
 * @param key latin1
 */
export function deadLetterSuffix(key: string, isCluster: boolean): string {
  return isCluster && hashTag(key) === undefined ? `:dead:${slotDigits(key, `${key}:dead:`)}` : ':dead'
}

/** Whether `key` may be the default dead-letter stream of a stream under `prefix`. */
export function isDefaultTargetUnder(prefix: string, key: string): boolean {
  return key.startsWith(prefix) && /:dead(:\d+)?$/.test(key)
}
