// Decimal digits straight into bytes. Numbers are split into halves that fit 31 bits, because dividing small integers
// is several times as fast as dividing doubles.

const ZERO = 48
const TEN_7 = 1e7
const CR = 13
const LF = 10
/** As a little-endian 16-bit word. */
export const CRLF = CR | (LF << 8)

/** Digits of a whole number in [0, 2^53]. */
export function digitsOf(value: number): number {
  if (value < 10) return 1
  if (value < 100) return 2
  if (value < 1000) return 3
  let digits = 4
  for (let limit = 1e4; value >= limit; limit *= 10) digits++
  return digits
}

/** Writes a whole number in [0, 2^53] of `digits` digits at `at`; returns the offset behind it. */
export function putDecimal(bytes: Uint8Array, at: number, value: number, digits: number): number {
  const end = at + digits
  if (digits <= 9) {
    putSmall(bytes, at, end, value)
    return end
  }
  const high = Math.floor(value / TEN_7)
  putSmall(bytes, at, end - 7, high)
  putSmall(bytes, end - 7, end, value - high * TEN_7)
  return end
}

/** Fills bytes[from, to) with the digits of `value`, zeros in front. */
function putSmall(bytes: Uint8Array, from: number, to: number, value: number): void {
  let rest = value | 0
  for (let i = to - 1; i >= from; i--) {
    const tenth = (rest / 10) | 0
    bytes[i] = ZERO + rest - tenth * 10
    rest = tenth
  }
}

/** Writes a header of RESP: `type`, a whole number in [0, 2^53], CR LF. Returns the offset behind it. */
export function putHeader(bytes: Uint8Array, at: number, type: number, value: number): number {
  let end = at + 2
  bytes[at] = type
  if (value < 10) bytes[at + 1] = ZERO + value
  else end = putDecimal(bytes, at + 1, value, digitsOf(value))
  return putLineEnd(bytes, end)
}

/** As putHeader(), in one store for a single digit and in two for two. @param view of all of `bytes` */
export function putHeaderWord(bytes: Uint8Array, view: DataView, at: number, type: number, value: number): number {
  if (value >= 100) return putHeader(bytes, at, type, value)
  if (value < 10) {
    view.setInt32(at, type | ((ZERO + value) << 8) | (CRLF << 16), true)
    return at + 4
  }
  const tens = (value / 10) | 0
  view.setUint8(at, type)
  view.setInt32(at + 1, (ZERO + tens) | ((ZERO + value - tens * 10) << 8) | (CRLF << 16), true)
  return at + 5
}

/** Writes CR LF; returns the offset behind it. */
export function putLineEnd(bytes: Uint8Array, at: number): number {
  bytes[at] = CR
  bytes[at + 1] = LF
  return at + 2
}
