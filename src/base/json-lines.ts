// A stream entry as a line of JSON, and back: {"stream":"orders","id":"1-0","fields":{"order":"17"}}.
// Bytes that are not UTF-8 become {"base64":"…"}. If a name repeats or is not UTF-8, `fields` is a list of pairs.

import { isUtf8 } from 'node:buffer'
import { latin1Of, putLatin1, viewOf } from './copy-bytes.js'
import { UsageError } from './errors.js'
import { Byte, partsOf, UNESCAPED } from './json-parts.js'

export interface LineEntry {
  readonly stream: Buffer
  readonly id: string
  /** Names and values in turn. */
  readonly fields: readonly Buffer[]
}

export interface ParsedLine {
  /** Only a line in the form that jsonLines() writes has one. */
  readonly id: string | undefined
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

/** One line for each entry, each with its newline. */
export function jsonLines(entries: readonly LineEntry[]): Buffer {
  let bytes = 0
  for (const { stream, fields } of entries) {
    bytes += stream.length + 64
    for (const word of fields) bytes += word.length + 3
  }
  const writer = new LineWriter(Math.ceil(bytes * 1.25))
  for (const entry of entries) writer.entry(entry)
  return writer.written()
}

class LineWriter {
  #bytes: Buffer
  #view: DataView
  #at = 0

  constructor(capacity: number) {
    this.#bytes = Buffer.allocUnsafe(capacity)
    this.#view = viewOf(this.#bytes)
  }

  written(): Buffer {
    return this.#bytes.subarray(0, this.#at)
  }

  entry({ stream, id, fields }: LineEntry): void {
    this.#ascii('{"stream":')
    this.#word(stream)
    this.#ascii(',"id":"')
    this.#ascii(id)
    this.#ascii('","fields":')
    const start = this.#at
    if (hasRepeatedName(fields) || !this.#object(fields)) {
      this.#at = start
      this.#pairs(fields)
    }
    this.#ascii('}\n')
  }

  /** False if a name is not UTF-8. */
  #object(fields: readonly Buffer[]): boolean {
    this.#ascii('{')
    for (let i = 0; i < fields.length; i += 2) {
      if (i > 0) this.#ascii(',')
      if (!this.#string(fields[i])) return false
      this.#ascii(':')
      this.#word(fields[i + 1])
    }
    this.#ascii('}')
    return true
  }

  #pairs(fields: readonly Buffer[]): void {
    for (let i = 0; i < fields.length; i += 2) {
      this.#ascii(i === 0 ? '[[' : '],[')
      this.#word(fields[i])
      this.#ascii(',')
      this.#word(fields[i + 1])
    }
    this.#ascii(']]')
  }

  #word(word: Buffer): void {
    const start = this.#at
    if (this.#string(word)) return
    this.#at = start
    this.#ascii('{"base64":"')
    for (let from = 0; from < word.length; from += 3 * PIECE_BYTES) {
      this.#reserve(4 * PIECE_BYTES)
      this.#at += this.#bytes.write(word.toString('base64', from, from + 3 * PIECE_BYTES), this.#at, 'latin1')
    }
    this.#ascii('"}')
  }

  /** False if the word is not UTF-8. What was written is then of no use. */
  #string(word: Buffer): boolean {
    const { length } = word
    if (length > PIECE_BYTES && !isUtf8(word)) return false
    this.#reserve(2)
    this.#bytes[this.#at++] = Byte.Quote
    let flags = 0
    for (let from = 0; from < length; from += PIECE_BYTES) {
      flags |= this.#escaped(word, from, Math.min(length, from + PIECE_BYTES))
    }
    this.#bytes[this.#at++] = Byte.Quote
    return (flags & Flag.NotAscii) === 0 || isUtf8(word)
  }

  /** Leaves room for a closing quote, and returns the flags. A branch for each quote would be mispredicted. */
  #escaped(word: Buffer, from: number, to: number): number {
    this.#reserve((to - from) * 2)
    const [view, written] = [this.#view, WRITTEN]
    let at = this.#at
    let flags = 0
    for (let i = from; i < to; i++) {
      const code = written[word[i]]
      view.setUint16(at, code, true)
      at = (at + ((code >> 16) & 3)) | 0
      flags |= code
    }
    if ((flags & Flag.LongEscape) === 0) this.#at = at
    else this.#ascii(JSON.stringify(word.toString('latin1', from, to)).slice(1, -1))
    this.#reserve(1)
    return flags
  }

  #ascii(text: string): void {
    this.#reserve(text.length)
    this.#at = putLatin1(text, this.#bytes, this.#at)
  }

  #reserve(room: number): void {
    if (this.#at + room <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.ceil((this.#at + room) * 1.5))
    this.#bytes.copy(larger, 0, 0, this.#at)
    this.#bytes = larger
    this.#view = viewOf(larger)
  }
}

function hasRepeatedName(fields: readonly Buffer[]): boolean {
  if (fields.length > 2 * FEW_NAMES) {
    const names = fields.filter((_, i) => i % 2 === 0).map(name => name.toString('latin1'))
    return new Set(names).size < names.length
  }
  for (let i = 2; i < fields.length; i += 2) {
    const name = fields[i]
    for (let k = 0; k < i; k += 2) {
      const other = fields[k]
      if (name.length === other.length && name[0] === other[0] && name.equals(other)) return true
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
  return { id: entry?.id, spans }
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
  if (spans === undefined || line[values[2][0]] === Byte.OpenObject) return spans && { id, spans }
  const words: number[] = []
  for (let i = 0; i < spans.length; i += 2) {
    const pair = line[spans[i]] === Byte.OpenArray ? partsOf(line, spans[i], spans[i + 1]) : undefined
    if (pair?.length !== 4) return undefined
    words.push(...pair)
  }
  return { id, spans: words }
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
