// The arithmetic of RATE and RATEPER: a bucket of `count` tokens that refills evenly over the period.

import type { Rate } from 'millrace-shared/policy-options'

/** Absorbs the rounding of fractions of a token. */
const EPSILON = 1e-6

/** The tokens that were missing from the bucket at a time, in Unix ms. */
export interface Usage {
  used: number
  usedAtMs: number
}

/** A clock that has stepped back refills nothing, unless it did so by more than the period. */
export function usedAt({ used, usedAtMs }: Usage, { count, periodMs }: Rate, nowMs: number): number {
  const elapsedMs = nowMs < usedAtMs - periodMs ? periodMs : Math.max(nowMs - usedAtMs, 0)
  const left = Math.min(used, count) - (elapsedMs * count) / periodMs
  return left < EPSILON ? 0 : left
}

export function tokensLeft(usage: Usage, rate: Rate, nowMs: number): number {
  return Math.floor(rate.count - usedAt(usage, rate, nowMs) + EPSILON)
}

/** The Unix ms from which the bucket holds so many tokens. */
export function refilledAtMs({ used, usedAtMs }: Usage, { count, periodMs }: Rate, tokens: number): number {
  const missing = Math.min(used, count) - (count - tokens)
  return usedAtMs + Math.max(Math.ceil(((missing - EPSILON / 2) * periodMs) / count), 1)
}
