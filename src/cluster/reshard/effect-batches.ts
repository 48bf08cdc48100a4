// Splits the items of a value over effects of bounded size.

/** A command with its arguments. Strings are latin1. */
export type Effect = readonly (Buffer | string | number | bigint)[]

/** Each item may dirty a page of its own on the target, which checks its memory only between effects. */
const ITEMS_MAX = 32
export const EFFECT_BYTES = 64 * 1024

/** Effects that each consist of `prefix` and the arguments of some items. */
export function* batched(prefix: Effect, items: Iterable<Effect>): Generator<Effect> {
  let effect = prefix.slice()
  let count = 0
  let bytes = 0
  for (const item of items) {
    for (const arg of item) {
      effect.push(arg)
      if (typeof arg === 'string' || typeof arg === 'object') bytes += arg.length
    }
    if (++count < ITEMS_MAX && bytes < EFFECT_BYTES) continue
    yield effect
    effect = prefix.slice()
    count = bytes = 0
  }
  if (count > 0) yield effect
}
