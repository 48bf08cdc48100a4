// Splits the items of a value over effects of bounded size.

import { batches } from '../base/batches.js'

/** A command with its arguments. Strings are latin1. */
export type Effect = readonly (Buffer | string | number | bigint)[]

export const EFFECT_BYTES = 64 * 1024
/** Each item may dirty a page of its own on the target, which checks its memory only between effects. */
const LIMITS = { items: 32, bytes: EFFECT_BYTES, bytesOf }

/** Effects that each consist of `prefix` and the arguments of some items. */
export function* batched(prefix: Effect, items: Iterable<Effect>): Generator<Effect> {
  for (const batch of batches(items, LIMITS)) yield prefix.concat(batch.flat())
}

function bytesOf(item: Effect): number {
  let bytes = 0
  for (const arg of item) if (typeof arg === 'string' || typeof arg === 'object') bytes += arg.length
  return bytes
}
