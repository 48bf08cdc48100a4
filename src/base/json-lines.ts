// A stream entry as a line of JSON, and back: {"stream":"orders","id":"1-0","fields":{"order":"17"}}.
// Bytes that are not UTF-8 become {"base64":"…"}. If a name repeats or is not UTF-8, `fields` is a list of pairs.

import { isUtf8 } from 'node:buffer'
import { latin1Of, putLatin1, viewOf } from './copy-bytes.js'
import { UsageError } from './errors.js'
import { Byte, partsOf, UNESCAPED } from './json-parts.js'
import { WireCursor } from './wire-entries.js'
import type { WireEntries } from './wire-entries.js'

export interface ParsedLine {
  /** Only a line in the form that jsonLines() writes has one. */
  readonly id: string | undefined
  /** The start and the end of such a line's stream, as it is written. */
  readonly stream: readonly [from: number, to: number] | undefined
  /** For each name and value in turn, its start and its end in the line. */
  readonly spans: number[]
}

const enum Flag {
  NotAscii = 1 << 20,
  LongEscape = 1 << 21,
}

const ESCAPES = Array.from({ length: 256 }, (_, byte) => JSON.stringify(String.fromCharCode(byte)).slice(1, -1))
/** By byte: the first two bytes of how a string has it, then from bit 16 their number, and its flags. */
const WRITTEN = Int32Array.from(ESCAPES, (text, byte) => {
  const flags = (byte < 0x80 ? 0 : Flag.NotAscii) | (text.length > 2 ? Flag.LongEscape : 0)
  return text.charCodeAt(0) | (text.charCodeAt(1) << 8) | (Math.min(text.length, 2) << 16) | flags
})
const ENTRY_MEMBERS = ['"stream"', '"id"', '"fields"']
/** Room is made for one piece at a time, so that a large value does not reserve twice its size. */
const PIECE_BYTES = 1 << 14
/** Up to here, comparing every pair of names is faster than a set. */
const FEW_NAMES = 16

/** One line for each entry, each with its newline. @param allocate is asked once, for what most lines fit in */
export function jsonLines(
  stream: Buffer,
  { bytes, from, length }: WireEntries,
  allocate: (bytes: number) => Buffer = Buffer.allocUnsafe,
): Buffer {
  if (length === 0) return Buffer.alloc(0)
  const start = new LineWriter(stream, Buffer.allocUnsafe(2 * stream.length + 32)).start()
  const writer = new LineWriter(bytes, allocate(Math.ceil(bytes.length * 1.25) + length * (start.length + 16)))
  const cursor = new WireCursor(bytes, from)
  for (let i = 0; i < length; i++) writer.entry(start, cursor)
  return writer.written()
}

class LineWriter {
  #bytes: Buffer
  #view: DataView
  #at = 0
  readonly #sourceView: DataView
  /** The start and the end of each name and value of the entry in the source. Only `#spanCount` of them count. */
  readonly #spans: number[] = []
  #spanCount = 0

  /** @param source has all words that are written */
  constructor(
    private readonly source: Buffer,
    target: Buffer,
  ) {
    this.#sourceView = viewOf(source)
    this.#bytes = target
    this.#view = viewOf(this.#bytes)
  }

  written(): Buffer {
    return this.#bytes.subarray(0, this.#at)
  }

  /** What precedes the ID in each line of the stream whose name is the source, as latin1. */
  start(): string {
    this.#ascii('{"stream":')
    this.#word(0, this.source.length)
    this.#ascii(',"id":')
    return this.written().toString('latin1')
  }

  entry(start: string, cursor: WireCursor): void {
    this.#ascii(start)
    cursor.id()
    this.#word(cursor.from, cursor.to)
    this.#ascii(',"fields":')
    const spans = this.#spans
    const count = (this.#spanCount = 2 * cursor.length())
    for (let i = 0; i < count; i += 2) {
      cursor.word()
      spans[i] = cursor.from
      spans[i + 1] = cursor.to
    }
    const at = this.#at
    if (hasRepeatedName(this.source, spans, count) || !this.#object()) {
      this.#at = at
      this.#pairs()
    }
    this.#ascii('}\n')
  }

  /** False if a name is not UTF-8. */
  #object(): boolean {
    const spans = this.#spans
    this.#byte(Byte.OpenObject)
    for (let i = 0; i < this.#spanCount; i += 4) {
      if (i > 0) this.#byte(Byte.Comma)
      if (!this.#string(spans[i], spans[i + 1])) return false
      this.#byte(Byte.Colon)
      this.#word(spans[i + 2], spans[i + 3])
    }
    this.#ascii('}')
    return true
  }

  #pairs(): void {
    const spans = this.#spans
    for (let i = 0; i < this.#spanCount; i += 4) {
      this.#ascii(i === 0 ? '[[' : '],[')
      this.#word(spans[i], spans[i + 1])
      this.#byte(Byte.Comma)
      this.#word(spans[i + 2], spans[i + 3])
    }
    this.#ascii(']]')
  }

  #word(from: number, to: number): void {
    const start = this.#at
    if (this.#string(from, to)) return
    this.#at = start
    this.#ascii('{"base64":"')
    for (let at = from; at < to; at += 3 * PIECE_BYTES) {
      this.#ascii(this.source.toString('base64', at, Math.min(to, at + 3 * PIECE_BYTES)))
    }
    this.#ascii('"}')
  }

  /** False if the word is not UTF-8. What was written is then of no use. */
  #string(from: number, to: number): boolean {
    const isLong = to - from > PIECE_BYTES
    if (isLong && !isUtf8(this.source.subarray(from, to))) return false
    this.#byte(Byte.Quote)
    let flags = 0
    for (let at = from; at < to; at += PIECE_BYTES) flags |= this.#escaped(at, Math.min(to, at + PIECE_BYTES))
    this.#byte(Byte.Quote)
    return isLong || (flags & Flag.NotAscii) === 0 || isUtf8(this.source.subarray(from, to))
  }

  /** Returns the flags. A branch for each quote would be mispredicted. */
  #escaped(from: number, to: number): number {
    this.#reserve((to - from) * 2)
    const { source } = this
    const words = this.#sourceView
    const view = this.#view
    const written = WRITTEN
    let at = this.#at
    let flags = 0
    let i = from
    // Four at a time take half as long.
    for (; i + 4 <= to; i += 4) {
      const word = words.getInt32(i, true)
      const a = written[word & 0xff]
      const b = written[(word >> 8) & 0xff]
      const c = written[(word >> 16) & 0xff]
      const d = written[word >>> 24]
      at = put(view, put(view, put(view, put(view, at, a), b), c), d)
      flags |= a | b | c | d
    }
    for (; i < to; i++) {
      at = put(view, at, written[source[i]])
      flags |= written[source[i]]
    }
    if ((flags & Flag.LongEscape) === 0) this.#at = at
    else this.#ascii(JSON.stringify(source.toString('latin1', from, to)).slice(1, -1))
    return flags
  }

  #byte(byte: Byte): void {
    this.#reserve(1)
    this.#bytes[this.#at++] = byte
  }

  #ascii(text: string): void {
    this.#reserve(text.length)
    this.#at = putLatin1(text, this.#bytes, this.#at)
  }

  #reserve(room: number): void {
    if (this.#at + room > this.#bytes.length) this.#grow(room)
  }

  #grow(room: number): void {
    const larger = Buffer.allocUnsafe(Math.ceil((this.#at + room) * 1.5))
    this.#bytes.copy(larger, 0, 0, this.#at)
    this.#bytes = larger
    this.#view = viewOf(larger)
  }
}

/** Returns where it ends. @param code of WRITTEN */
function put(view: DataView, at: number, code: number): number {
  view.setUint16(at, code, true)
  return (at + ((code >> 16) & 3)) | 0
}

/** @param spans the first `count` are the start and the end of each name and value */
function hasRepeatedName(bytes: Buffer, spans: readonly number[], count: number): boolean {
  if (count > 4 * FEW_NAMES) {
    const names = new Set<string>()
    for (let i = 0; i < count; i += 4) names.add(latin1Of(bytes, spans[i], spans[i + 1]))
    return names.size < count / 4
  }
  for (let i = 4; i < count; i += 4) {
    const length = spans[i + 1] - spans[i]
    for (let k = 0; k < i; k += 4) {
      if (spans[k + 1] - spans[k] !== length) continue
      let same = 0
      while (same < length && bytes[spans[i] + same] === bytes[spans[k] + same]) same++
      if (same === length) return true
    }
  }
  return false
}

/**
 * Reads a line of jsonLines(), or any other JSON object, whose members are then the fields. They keep their order and
 * repetitions. A value that is no string is taken as it is written, so a number keeps its digits.
 * @param line UTF-8 without white space around it. The fields are decoded in its place.
 * @throws UsageError with a phrase that says what is wrong
 */
export function parseJsonLine(line: Buffer): ParsedLine {
  const members = line[0] === Byte.OpenObject ? partsOf(line, 0, line.length) : undefined
  if (members === undefined) throw new UsageError(whyNoObject(line.toString()))
  const entry = asEntry(line, members)
  const { spans } = entry ?? { spans: members }
  if (spans.length === 0) throw new UsageError('it has no field, and an entry needs one')
  for (let i = 0; i < spans.length; i += 2) {
    const first = line[spans[i]]
    if (first === Byte.Quote) spans[i + 1] = decodeString(line, spans[i]++, spans[i + 1])
    else if (first === Byte.OpenObject && entry !== undefined) spans[i + 1] = decodeBytes(line, spans[i], spans[i + 1])
  }
  return { id: entry?.id, stream: entry?.stream, spans }
}

function whyNoObject(line: string): string {
  if (line[0] === '[') return "it is an array, not an object. jq -c '.[]' puts each element on a line"
  if (line === '{') return 'its object goes on in the next line. jq -c . puts each object on one line'
  try {
    JSON.parse(line)
    return 'it is a single value, not a JSON object'
  } catch (error) {
    return `it is not JSON: ${(error as Error).message.replace(/ \(line 1 column \d+\)$/, '')}`
  }
}

/** With the fields as they are written. One of `stream` and `id` may have been removed, but no member been added. */
function asEntry(line: Buffer, members: readonly number[]): ParsedLine | undefined {
  if (members.length > 4 * ENTRY_MEMBERS.length) return undefined
  const values: [from: number, to: number][] = []
  for (let i = 0; i < members.length; i += 4) {
    const place = ENTRY_MEMBERS.indexOf(latin1Of(line, members[i], members[i + 1]))
    if (place < 0 || place in values) return undefined
    values[place] = [members[i + 2], members[i + 3]]
  }
  if (!(2 in values) || members.length === 4) return undefined
  const id = 1 in values ? /^"(\d+-\d+)"$/.exec(latin1Of(line, ...values[1]))?.[1] : undefined
  const spans = 1 in values && id === undefined ? undefined : partsOf(line, ...values[2])
  if (spans === undefined || line[values[2][0]] === Byte.OpenObject) return spans && { id, stream: values[0], spans }
  const words: number[] = []
  for (let i = 0; i < spans.length; i += 2) {
    const pair = line[spans[i]] === Byte.OpenArray ? partsOf(line, spans[i], spans[i + 1]) : undefined
    if (pair?.length !== 4) return undefined
    words.push(...pair)
  }
  return { id, stream: values[0], spans: words }
}

/** Replaces {"base64":"…"} by its bytes, and returns their end. Any other object stays. */
function decodeBytes(line: Buffer, from: number, to: number): number {
  const parts = partsOf(line, from, to)!
  if (parts.length !== 4 || latin1Of(line, parts[0], parts[1]) !== '"base64"' || line[parts[2]] !== Byte.Quote)
    return to
  try {
    const bytes = Uint8Array.fromBase64(JSON.parse(line.toString('latin1', parts[2], parts[3])) as string)
    line.set(bytes, from)
    return from + bytes.length
  } catch {
    throw new UsageError('a "base64" member is not valid base64')
  }
}

/** Puts a string's text after its opening quote, and returns the end of the text. */
function decodeString(line: Buffer, from: number, to: number): number {
  let end = from + 1
  for (let at = end; at < to - 1; at++) {
    const byte = line[at]
    if (byte !== Byte.Backslash) line[end++] = byte
    else if (line[at + 1] !== Byte.LetterU) line[end++] = UNESCAPED[line[++at]]
    else {
      const rest = JSON.parse(`"${line.toString('utf8', at, to)}`) as string
      if (!rest.isWellFormed()) throw new UsageError('a string has half of a surrogate pair, which UTF-8 cannot store')
      return end + line.write(rest, end)
    }
  }
  return end
}
