// MurmurHash64A, computed in 32-bit halves because BigInt arithmetic allocates at every step.

const FACTOR_HIGH = 0xc6a4a793 | 0
const FACTOR_LOW = 0x5bd1e995

/** The high half of (high, low) times the factor. */
function productHigh(high: number, low: number): number {
  const carry = ((low >>> 16) * FACTOR_LOW + Math.floor(((low & 0xffff) * FACTOR_LOW) / 0x10000)) / 0x10000
  return (Math.imul(high, FACTOR_LOW) + Math.imul(low, FACTOR_HIGH) + Math.floor(carry)) | 0
}

/** Up to four bytes before `end`, little-endian. */
function wordAt(bytes: Uint8Array, at: number, end: number): number {
  let word = 0
  for (let i = Math.min(at + 4, end) - 1; i >= at; i--) word = (word << 8) | bytes[i]
  return word
}

/** The hash of bytes[from, to) with a 32-bit seed, as signed halves. */
export function murmur64(bytes: Uint8Array, from: number, to: number, seed: number): { high: number; low: number } {
  let high = productHigh(0, to - from)
  let low = Math.imul(to - from, FACTOR_LOW) ^ seed
  for (let at = from; at < to; at += 8) {
    let blockLow = wordAt(bytes, at, to)
    let blockHigh = wordAt(bytes, at + 4, to)
    if (at + 8 <= to) {
      blockHigh = productHigh(blockHigh, blockLow)
      blockLow = Math.imul(blockLow, FACTOR_LOW) ^ (blockHigh >>> 15)
      blockHigh = productHigh(blockHigh, blockLow)
      blockLow = Math.imul(blockLow, FACTOR_LOW)
    }
    high = productHigh(high ^ blockHigh, low ^ blockLow)
    low = Math.imul(low ^ blockLow, FACTOR_LOW)
  }
  low ^= high >>> 15
  high = productHigh(high, low)
  return { high, low: Math.imul(low, FACTOR_LOW) ^ (high >>> 15) }
}
