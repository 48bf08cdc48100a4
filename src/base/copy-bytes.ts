// Copies and comparisons that are fast for the lengths of names, values and entries.
//
// A call into the runtime costs 55 ns and more whatever the length, a loop over bytes 1 ns for each. Words of eight
// bytes take a fraction of either for the lengths of most entries, but need a DataView, which costs as much as a call:
// one is made for a buffer that comes again soon, as that of what was received and of a page that grows do.

/** Up to here a loop is fastest. */
const LOOP_BYTES_MAX = 7
/** As LOOP_BYTES_MAX, where there are no views. */
const LOOP_BYTES_MAX_BLIND = 36
/** From here on the runtime is faster than words. */
const WORDS_BYTES_MAX = 320
/** Up to here a loop over the characters of a string beats the runtime. */
const LOOP_CHARS_MAX = 24
/** Of longer buffers no views are kept: they would not be freed. */
const VIEWED_BYTES_MAX = 1024 * 1024
/** Returns before a view is made: where three buffers take turns, each would get a new one every time. */
const RETURNS_PER_VIEW = 16

/** Code that V8 compiles in the background looks each method of a Buffer up anew whenever it calls it. */
const { copy, latin1Slice, latin1Write } = Buffer.prototype as Buffer

/** Views of the two buffers that came again last; two, because what is stored goes to a page and to the journal. */
class LastViews {
  #first: Buffer | undefined
  #second: Buffer | undefined
  #firstView: DataView | undefined
  #secondView: DataView | undefined
  #seen: Buffer | undefined
  #seenBefore: Buffer | undefined
  #returns = 0

  of(bytes: Buffer): DataView | undefined {
    if (bytes === this.#first) return this.#firstView
    if (bytes === this.#second) return this.#secondView
    if (bytes === this.#seen || bytes === this.#seenBefore) return this.#keep(bytes)
    if (bytes.length > VIEWED_BYTES_MAX) return undefined
    this.#seenBefore = this.#seen
    this.#seen = bytes
    return undefined
  }

  #keep(bytes: Buffer): DataView | undefined {
    if (++this.#returns < RETURNS_PER_VIEW) return undefined
    this.#returns = 0
    this.#second = this.#first
    this.#secondView = this.#firstView
    this.#first = bytes
    return (this.#firstView = viewOf(bytes))
  }
}

const sources = new LastViews()
const targets = new LastViews()

/** Whether source[from, to) is what `other` holds from `at` on; it must hold as many bytes. */
export function sameBytes(source: Buffer, from: number, to: number, other: DataView, at: number): boolean {
  const shift = at - from
  const last = to - 8
  const read = last < from ? undefined : sources.of(source)
  if (read !== undefined) {
    let i = from
    while (i < last && sameWord(read, i, other, i + shift)) i += 8
    if (i >= last && sameWord(read, last, other, last + shift)) return true
  }
  for (let i = from; i < to; i++) if (source[i] !== other.getUint8(i + shift)) return false
  return true
}

/** As doubles; false also where those cannot tell, at NaNs and zeros. */
function sameWord(one: DataView, oneAt: number, other: DataView, otherAt: number): boolean {
  const word = one.getFloat64(oneAt, true)
  return word === other.getFloat64(otherAt, true) && word !== 0
}

/**
 * Copies source[from, to) to `target` at `at`, which must have room; within one buffer they must not overlap. Returns
 * where the copy ends in `target`.
 */
export function copyBytes(source: Buffer, from: number, to: number, target: Buffer, at: number): number {
  const length = to - from
  const view = length > LOOP_BYTES_MAX && length <= WORDS_BYTES_MAX ? targets.of(target) : undefined
  return copyIntoView(source, from, to, target, view, at)
}

/** A view of all of `target`, if that buffer is written to often. */
export function targetView(target: Buffer): DataView | undefined {
  return targets.of(target)
}

/** As copyBytes(), for who keeps a view of all of `target`. */
export function copyIntoView(
  source: Buffer,
  from: number,
  to: number,
  target: Buffer,
  write: DataView | undefined,
  at: number,
): number {
  const length = to - from
  if (length > LOOP_BYTES_MAX) {
    const read = length > WORDS_BYTES_MAX || write === undefined ? undefined : sources.of(source)
    if (read !== undefined && copyWords(read, from, to, write!, at)) return at + length
    if (length > LOOP_BYTES_MAX_BLIND) return at + copy.call(source, target, at, from, to)
  }
  for (let i = from, k = at; i < to; i++, k++) target[k] = source[i]
  return at + length
}

/** Of eight bytes or more, as doubles. False at a NaN, whose bits JavaScript need not keep: the copy is unfinished. */
function copyWords(read: DataView, from: number, to: number, write: DataView, at: number): boolean {
  const shift = at - from
  const last = to - 8
  let i = from
  for (; i + 8 < last; i += 16) {
    const first = read.getFloat64(i, true)
    const second = read.getFloat64(i + 8, true)
    if (first !== first || second !== second) return false
    write.setFloat64(i + shift, first, true)
    write.setFloat64(i + shift + 8, second, true)
  }
  if (i > last) i = last
  const first = read.getFloat64(i, true)
  const second = read.getFloat64(last, true)
  write.setFloat64(i + shift, first, true)
  write.setFloat64(last + shift, second, true)
  return first === first && second === second
}

/** bytes[from, to) as a string of one character per byte. */
export function latin1Of(bytes: Buffer, from: number, to: number): string {
  return to - from <= 8 ? tinyText(bytes, from, to - from) : latin1Slice.call(bytes, from, to)
}

/** IDs and counters are mostly this short, and fromCharCode needs no call into C++. */
function tinyText(b: Buffer, at: number, length: number): string {
  switch (length) {
    case 1:
      return String.fromCharCode(b[at])
    case 2:
      return String.fromCharCode(b[at], b[at + 1])
    case 3:
      return String.fromCharCode(b[at], b[at + 1], b[at + 2])
    case 4:
      return String.fromCharCode(b[at], b[at + 1], b[at + 2], b[at + 3])
    case 5:
      return String.fromCharCode(b[at], b[at + 1], b[at + 2], b[at + 3], b[at + 4])
    case 6:
      return String.fromCharCode(b[at], b[at + 1], b[at + 2], b[at + 3], b[at + 4], b[at + 5])
    case 7:
      return String.fromCharCode(b[at], b[at + 1], b[at + 2], b[at + 3], b[at + 4], b[at + 5], b[at + 6])
    case 8:
      return String.fromCharCode(b[at], b[at + 1], b[at + 2], b[at + 3], b[at + 4], b[at + 5], b[at + 6], b[at + 7])
    default:
      return ''
  }
}

/** Writes a string of one character per byte to `target` at `at`, which must have room; returns where it ends. */
export function putLatin1(text: string, target: Buffer, at: number): number {
  const { length } = text
  if (length > LOOP_CHARS_MAX) return at + latin1Write.call(target, text, at, length)
  for (let i = 0; i < length; i++) target[at + i] = text.charCodeAt(i)
  return at + length
}

/** Of the same bytes. */
export function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
