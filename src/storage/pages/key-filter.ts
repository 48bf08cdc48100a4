// A Bloom filter of the keys of one page, kept in memory after the page has left it. A new key is then known to be new
// without a read.

/** Small integers, so that the filter is one array on the heap. */
const WORDS = 36
const BITS_PER_WORD = 30
/** The last word says how many bytes of a key precede its prefix. */
const SKIP = WORDS
export const FILTER_MEMORY_BYTES = 8 * WORDS + 60

export type KeyFilter = number[]

const EMPTY: readonly number[] = Array.from({ length: WORDS + 1 }, () => 0)

export function newFilter(skip: number): KeyFilter {
  const filter = EMPTY.slice()
  filter[SKIP] = skip
  return filter
}

export function skipOf(filter: KeyFilter): number {
  return filter[SKIP]
}

export function addPrefix(filter: KeyFilter, prefix: number): void {
  const hash = Math.imul(prefix, 0x9e3779b1)
  filter[wordOf(hash)] |= bitsOf(hash)
}

export function mayHavePrefix(filter: KeyFilter, prefix: number): boolean {
  const hash = Math.imul(prefix, 0x9e3779b1)
  const bits = bitsOf(hash)
  return (filter[wordOf(hash)] & bits) === bits
}

function wordOf(hash: number): number {
  return ((hash >>> 22) * WORDS) >>> 10
}

/** Three bits of one word: a lookup misses the processor's cache once. */
function bitsOf(hash: number): number {
  return bitOf(hash >>> 15) | bitOf(hash >>> 8) | bitOf(hash >>> 1)
}

function bitOf(hash: number): number {
  return 1 << (((hash & 127) * BITS_PER_WORD) >>> 7)
}
