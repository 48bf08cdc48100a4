// Stream entry ID: two unsigned 64-bit numbers, milliseconds and sequence. Held as four unsigned 32-bit halves, because
// a double loses bits above 2^53 and a bigint allocates on every step of the hot path.
// Encoded it is 16 bytes, big-endian, so that byte order is ID order.

import { TIMESTAMP_MIN_MS } from 'millrace-shared/clock'

export interface StreamId {
  readonly msHi: number
  readonly msLo: number
  readonly seqHi: number
  readonly seqLo: number
}

export const STREAM_ID_BYTES = 16
/** Longest text form: 20 digits, '-', 20 digits. */
export const STREAM_ID_TEXT_BYTES_MAX = 41
const TWO_32 = 4294967296
const U32_MAX = 0xffffffff
export const SAFE_HI_MAX = 0x1fffff // (2^53 - 1) >> 32: below it hi * 2^32 + lo is exact

// The clock's `msLo` is at least 2^31 half of the time, so this call makes V8 widen the field at startup. Otherwise
// code that was optimized for small integers would keep making IDs with a deprecated hidden class, and V8 would migrate
// each ID at its first use.
idOf(2 ** 31)

export const ID_MIN: StreamId = { msHi: 0, msLo: 0, seqHi: 0, seqLo: 0 }
export const ID_MAX: StreamId = idAtBound(U32_MAX, U32_MAX, U32_MAX, U32_MAX)

/**
 * An ID whose halves may be as large as they can be. V8 keeps a half above 2^31 in an object of its own, and once it
 * has met one in a place, the same halves of all IDs of that form, small ones too: so IDs at a bound have another form
 * (the order of the fields), and an ID of an entry is two objects at most instead of five.
 */
function idAtBound(msHi: number, msLo: number, seqHi: number, seqLo: number): StreamId {
  return { seqLo, seqHi, msLo, msHi }
}

export function compareIds(a: StreamId, b: StreamId): number {
  if (a.msHi !== b.msHi) return a.msHi < b.msHi ? -1 : 1
  if (a.msLo !== b.msLo) return a.msLo < b.msLo ? -1 : 1
  if (a.seqHi !== b.seqHi) return a.seqHi < b.seqHi ? -1 : 1
  if (a.seqLo !== b.seqLo) return a.seqLo < b.seqLo ? -1 : 1
  return 0
}

export function equalIds(a: StreamId, b: StreamId): boolean {
  return a.seqLo === b.seqLo && a.msLo === b.msLo && a.msHi === b.msHi && a.seqHi === b.seqHi
}

export function isZeroId(a: StreamId): boolean {
  return (a.msHi | a.msLo | a.seqHi | a.seqLo) === 0
}

/** The ID of the millisecond `ms` (a whole number up to 2^53) and sequence `seq` (likewise). */
export function idOf(ms: number, seq = 0): StreamId {
  // Not `%`: of doubles it is a call. As unsigned integers, or V8 takes what was worked out of doubles for one.
  const msHi = Math.floor(ms / TWO_32) >>> 0
  const seqHi = Math.floor(seq / TWO_32) >>> 0
  return { msHi, msLo: (ms - msHi * TWO_32) >>> 0, seqHi, seqLo: (seq - seqHi * TWO_32) >>> 0 }
}

/** Undefined for an ID below TIMESTAMP_MIN_MS, and 0 for one in the future. */
export function ageOfId(id: StreamId, nowMs: number): number | undefined {
  const ms = id.msHi * TWO_32 + id.msLo
  return ms < TIMESTAMP_MIN_MS ? undefined : Math.max(nowMs - ms, 0)
}

/** The next ID, or undefined after the last possible one. */
export function nextId(a: StreamId): StreamId | undefined {
  if (a.seqLo < U32_MAX) return { msHi: a.msHi, msLo: a.msLo, seqHi: a.seqHi, seqLo: a.seqLo + 1 }
  if (a.seqHi < U32_MAX) return { msHi: a.msHi, msLo: a.msLo, seqHi: a.seqHi + 1, seqLo: 0 }
  if (a.msLo < U32_MAX) return { msHi: a.msHi, msLo: a.msLo + 1, seqHi: 0, seqLo: 0 }
  if (a.msHi < U32_MAX) return { msHi: a.msHi + 1, msLo: 0, seqHi: 0, seqLo: 0 }
  return undefined
}

/** The ID before, or undefined before 0-0. */
export function previousId(a: StreamId): StreamId | undefined {
  if (a.seqLo > 0) return { msHi: a.msHi, msLo: a.msLo, seqHi: a.seqHi, seqLo: a.seqLo - 1 }
  if (a.seqHi > 0) return idAtBound(a.msHi, a.msLo, a.seqHi - 1, U32_MAX)
  if (a.msLo > 0) return idAtBound(a.msHi, a.msLo - 1, U32_MAX, U32_MAX)
  if (a.msHi > 0) return idAtBound(a.msHi - 1, U32_MAX, U32_MAX, U32_MAX)
  return undefined
}

export function putId(bytes: Uint8Array, at: number, id: StreamId): void {
  putU32(bytes, at, id.msHi)
  putU32(bytes, at + 4, id.msLo)
  putU32(bytes, at + 8, id.seqHi)
  putU32(bytes, at + 12, id.seqLo)
}

export function getId(bytes: Uint8Array, at: number): StreamId {
  return {
    msHi: getU32(bytes, at),
    msLo: getU32(bytes, at + 4),
    seqHi: getU32(bytes, at + 8),
    seqLo: getU32(bytes, at + 12),
  }
}

/** Sign of (the encoded ID at `at`) minus `id`, without building an object. */
export function compareIdAt(bytes: Uint8Array, at: number, id: StreamId): number {
  let d = getU32(bytes, at) - id.msHi
  if (d !== 0) return d
  d = getU32(bytes, at + 4) - id.msLo
  if (d !== 0) return d
  d = getU32(bytes, at + 8) - id.seqHi
  if (d !== 0) return d
  return getU32(bytes, at + 12) - id.seqLo
}

/** Whether the encoded ID at `at` is the one whose four halves lie in halves[from, from + 4). */
export function equalIdAt(bytes: Uint8Array, at: number, halves: Uint32Array, from: number): boolean {
  return (
    getU32(bytes, at + 12) === halves[from + 3] &&
    getU32(bytes, at + 4) === halves[from + 1] &&
    getU32(bytes, at + 8) === halves[from + 2] &&
    getU32(bytes, at) === halves[from]
  )
}

/** Big-endian. */
export function putU32(b: Uint8Array, at: number, v: number): void {
  b[at] = v >>> 24
  b[at + 1] = v >>> 16
  b[at + 2] = v >>> 8
  b[at + 3] = v
}

/** Big-endian. */
export function getU32(b: Uint8Array, at: number): number {
  return ((b[at] << 24) | (b[at + 1] << 16) | (b[at + 2] << 8) | b[at + 3]) >>> 0
}

// --- ID to text

/** `<ms>-<seq>` in decimal. */
export function formatId(id: StreamId): string {
  return `${u64Text(id.msHi, id.msLo)}-${u64Text(id.seqHi, id.seqLo)}`
}

function u64Text(hi: number, lo: number): string {
  return hi <= SAFE_HI_MAX ? String(hi * TWO_32 + lo) : String((BigInt(hi) << 32n) | BigInt(lo))
}

// --- text to ID. Redis reads the halves of an ID with C's strtoull after a stricter reader gave up, so that leading
// zeros, white space before the digits and a '+' are accepted, and some '-' wrap around; and it reads a C string: a NUL
// byte ends the text. The first '-' parts the halves.

const MINUS = 45
const PLUS = 43
const STAR = 42
const ZERO = 48
/** So many digits fit a double without loss. */
const SAFE_DIGITS = 15
/** Longer text is no ID, whatever it says. */
const TEXT_BYTES_MAX = 127
/** The high half of 2^63. */
const INT64_MIN_HI = 0x80000000

// The halves of the number last scanned: a pair of results without an object for each.
const scanned = { hi: 0, lo: 0 }

/**
 * The ID in `bytes[from, to)`: '<ms>' or '<ms>-<seq>'. Undefined when it is none.
 * @param missingSeq the sequence when there is only '<ms>'
 */
export function parseId(bytes: Uint8Array, from: number, to: number, missingSeq: 0 | 'max' = 0): StreamId | undefined {
  const dash = scanPlain(bytes, from, to)
  if (dash < 0) return parseOddId(bytes, from, to, missingSeq)
  const msHi = scanned.hi
  const msLo = scanned.lo
  if (dash === to) return withSeq(msHi, msLo, missingSeq)
  if (scanPlain(bytes, dash + 1, to) !== to) return parseOddId(bytes, from, to, missingSeq)
  return { msHi, msLo, seqHi: scanned.hi, seqLo: scanned.lo }
}

/** As parseId(), into halves[target, target + 4) instead of an object; false when it is no ID. */
export function parseIdInto(bytes: Uint8Array, from: number, to: number, halves: Uint32Array, target: number): boolean {
  const dash = scanPlain(bytes, from, to)
  const msHi = scanned.hi
  const msLo = scanned.lo
  if (dash > 0 && dash < to && scanPlain(bytes, dash + 1, to) === to) {
    halves[target] = msHi
    halves[target + 1] = msLo
    halves[target + 2] = scanned.hi
    halves[target + 3] = scanned.lo
    return true
  }
  const id = parseId(bytes, from, to)
  if (id === undefined) return false
  halves[target] = id.msHi
  halves[target + 1] = id.msLo
  halves[target + 2] = id.seqHi
  halves[target + 3] = id.seqLo
  return true
}

/** As parseId(), for an end of a range: '-' is the lowest ID, '+' the highest. A '(' before it is the caller's. */
export function parseRangeId(bytes: Uint8Array, from: number, to: number, missingSeq: 0 | 'max'): StreamId | undefined {
  if (to > from && to - from <= TEXT_BYTES_MAX && (bytes[from] === MINUS || bytes[from] === PLUS)) {
    if (to === from + 1 || bytes[from + 1] === 0) return bytes[from] === MINUS ? ID_MIN : ID_MAX
  }
  return parseId(bytes, from, to, missingSeq)
}

/** '<ms>-*' (XADD: the sequence is the server's to choose) as <ms>-0; undefined when the text has another form. */
export function parseAutoSeqId(bytes: Uint8Array, from: number, to: number): StreamId | undefined {
  if (to - from > TEXT_BYTES_MAX) return undefined
  const end = textEnd(bytes, from, to)
  if (end - from < 3 || bytes[end - 1] !== STAR || bytes[end - 2] !== MINUS) return undefined
  if (dashIn(bytes, from, end) !== end - 2 || !scanU64(bytes, from, end - 2)) return undefined
  return withSeq(scanned.hi, scanned.lo, 0)
}

/** An unsigned 64-bit number in `bytes[from, to)` as Redis reads the half of an ID; undefined when it is none. */
export function parseU64(bytes: Uint8Array, from: number, to: number): { hi: number; lo: number } | undefined {
  if (!scanU64(bytes, from, textEnd(bytes, from, to))) return undefined
  return { hi: scanned.hi, lo: scanned.lo }
}

function withSeq(msHi: number, msLo: number, seq: 0 | 'max'): StreamId {
  return seq === 'max' ? idAtBound(msHi, msLo, U32_MAX, U32_MAX) : { msHi, msLo, seqHi: 0, seqLo: 0 }
}

/** Scans 1 to 15 digits without a leading zero; returns where they end: at `to` or at a '-', else -1. */
function scanPlain(bytes: Uint8Array, from: number, to: number): number {
  const end = to - from > SAFE_DIGITS ? from + SAFE_DIGITS + 1 : to
  let value = 0
  let i = from
  for (; i < end; i++) {
    const digit = bytes[i] - ZERO
    if (digit < 0 || digit > 9) break
    value = value * 10 + digit
  }
  if (i === from || i - from > SAFE_DIGITS || (i < to && bytes[i] !== MINUS)) return -1
  if (bytes[from] === ZERO && i > from + 1) return -1
  scanned.hi = Math.floor(value / TWO_32) >>> 0
  scanned.lo = value >>> 0
  return i
}

function parseOddId(bytes: Uint8Array, from: number, to: number, missingSeq: 0 | 'max'): StreamId | undefined {
  if (to - from > TEXT_BYTES_MAX) return undefined
  const end = textEnd(bytes, from, to)
  const dash = dashIn(bytes, from, end)
  if (!scanU64(bytes, from, dash)) return undefined
  const msHi = scanned.hi
  const msLo = scanned.lo
  if (dash === end) return withSeq(msHi, msLo, missingSeq)
  if (!scanU64(bytes, dash + 1, end)) return undefined
  return { msHi, msLo, seqHi: scanned.hi, seqLo: scanned.lo }
}

/** Where the C string in bytes[from, to) ends. */
function textEnd(bytes: Uint8Array, from: number, to: number): number {
  let end = from
  while (end < to && bytes[end] !== 0) end++
  return end
}

/** The first '-' in bytes[from, to), or `to`. */
function dashIn(bytes: Uint8Array, from: number, to: number): number {
  let at = from
  while (at < to && bytes[at] !== MINUS) at++
  return at
}

/** Scans bytes[from, to), free of NUL, as strtoull would; but a negative int64 in its canonical form is no number. */
function scanU64(bytes: Uint8Array, from: number, to: number): boolean {
  let at = from
  while (at < to && (bytes[at] === 32 || (bytes[at] >= 9 && bytes[at] <= 13))) at++
  const spaced = at > from
  const negative = bytes[at] === MINUS
  if (at < to && (negative || bytes[at] === PLUS)) at++
  if (at >= to) return false
  const canonical = !spaced && bytes[at] !== ZERO
  let hi = 0
  let lo = 0
  for (; at < to; at++) {
    const digit = bytes[at] - ZERO
    if (digit < 0 || digit > 9) return false
    lo = lo * 10 + digit
    hi = hi * 10 + Math.floor(lo / TWO_32)
    lo >>>= 0
    if (hi > U32_MAX) return false
  }
  if (negative) {
    if (canonical && (hi < INT64_MIN_HI || (hi === INT64_MIN_HI && lo === 0))) return false
    hi = lo === 0 ? -hi : ~hi
    lo = -lo
  }
  scanned.hi = hi >>> 0
  scanned.lo = lo >>> 0
  return true
}

/** The 16 bytes of an ID. One call builds the string, which is several times cheaper than joining parts. */
export function idKey({ msHi: a, msLo: b, seqHi: c, seqLo: d }: StreamId): string {
  // prettier-ignore
  return String.fromCharCode(
    a >>> 24, (a >>> 16) & 255, (a >>> 8) & 255, a & 255, b >>> 24, (b >>> 16) & 255, (b >>> 8) & 255, b & 255,
    c >>> 24, (c >>> 16) & 255, (c >>> 8) & 255, c & 255, d >>> 24, (d >>> 16) & 255, (d >>> 8) & 255, d & 255,
  )
}
