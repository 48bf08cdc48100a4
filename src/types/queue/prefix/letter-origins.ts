// What a dead-letter stream stores to stay out of the work queues that feed it. An *origin* is a key or a prefix that
// its letters come from, and the stream inherits nothing from the prefixes that an origin has.

import { PREFIX_BYTES_MAX } from './catalog.js'

/** In the state of a stream's policy: the origin of letters that it has got, and that which the definitions imply. */
export const LETTERS_FROM = 'letters-from'
export const LETTERS_EXPECTED_FROM = 'letters-expected-from'
/** Only read: earlier releases set it in the state of a prefix group on a stream that has got that group's letters. */
export const HOLDS_LETTERS = 'holds-letters'
/** A JSON array: the new names of job queues that have written letters under another name. */
export const RENAMED_QUEUES = 'renamed-queues'

export interface LetterOrigins {
  readonly [LETTERS_FROM]?: string | undefined
  readonly [LETTERS_EXPECTED_FROM]?: string | undefined
}

export const NO_ORIGINS: LetterOrigins = {}

const DEFAULT_SUFFIX = ':dead'

/**
 * The origin of letters from `source` in the stream `key`. A key that is named after its source lies among that
 * source's relatives, as `orders:dead` does under `orders:`. Only a longer prefix can be meant for the letters.
 */
export function originOf(key: string, source: string): string {
  if (!key.startsWith(source)) return source
  const shared = key.startsWith(DEFAULT_SUFFIX, source.length) ? DEFAULT_SUFFIX.length - 1 : 1
  return key.slice(0, Math.min(source.length + shared, PREFIX_BYTES_MAX))
}

/** The key whose default dead-letter stream this one looks like. In a cluster, digits follow the suffix. */
export function namedSourceOf(key: string): string | undefined {
  const at = key.lastIndexOf(DEFAULT_SUFFIX)
  return at >= 0 && /^(:\d+)?$/.test(key.slice(at + DEFAULT_SUFFIX.length)) ? key.slice(0, at) : undefined
}

export function hasOriginUnder(origins: LetterOrigins, prefix: string): boolean {
  return (
    (origins[LETTERS_FROM]?.startsWith(prefix) ?? false) ||
    (origins[LETTERS_EXPECTED_FROM]?.startsWith(prefix) ?? false)
  )
}

/** The first of those that share the most with `key`. It has every prefix of `key` that another of them has. */
export function closestTo(key: string, origins: readonly (string | undefined)[]): string | undefined {
  let [closest, length]: [string | undefined, number] = [undefined, -1]
  for (const origin of origins) {
    const shared = origin === undefined ? -1 : commonPrefix(key, origin).length
    if (shared > length) [closest, length] = [origin, shared]
  }
  return closest
}

export function commonPrefix(a: string, b: string): string {
  let length = 0
  while (length < a.length && a[length] === b[length]) length++
  return a.slice(0, length)
}

/** Whether a key can be under both prefixes. */
export function overlap(a: string, b: string): boolean {
  return a.startsWith(b) || b.startsWith(a)
}
