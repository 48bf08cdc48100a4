// A stream entry as a line of JSON, and back: {"stream":"orders","id":"1-0","fields":{"order":"17"}}.
// Bytes that are not UTF-8 become {"base64":"…"}. If a name repeats or is not UTF-8, `fields` is a list of pairs.

import { isUtf8 } from 'node:buffer'
import { UsageError } from './errors.js'
import { partsOf } from './json-parts.js'

export interface LineEntry {
  readonly stream: Buffer
  readonly id: string
  /** Names and values in turn. */
  readonly fields: readonly Buffer[]
}

export interface ParsedLine {
  /** Only a line in the form that jsonLines() writes has one. */
  readonly id: string | undefined
  /** Names and values in turn. A string stands for its UTF-8. */
  readonly fields: (string | Buffer)[]
}

/** By byte. Empty if the byte stands for itself. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1)
  return escaped.length === 1 ? '' : escaped
})
const ESCAPE_LENGTHS = Uint8Array.from(ESCAPES, escape => escape.length)
const ESCAPE_BYTES_MAX = 6
const QUOTE = 0x22
/** Room is made for one piece at a time, so that a large value does not reserve six times its size. */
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
  #at = 0

  constructor(capacity: number) {
    this.#bytes = Buffer.allocUnsafe(capacity)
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
    this.#bytes[this.#at++] = QUOTE
    let bits = 0
    for (let from = 0; from < length; from += PIECE_BYTES) {
      bits |= this.#escaped(word, from, Math.min(length, from + PIECE_BYTES))
    }
    this.#bytes[this.#at++] = QUOTE
    return bits < 0x80 || isUtf8(word)
  }

  /** Leaves room for a closing quote. Returns the bitwise OR of the bytes. */
  #escaped(word: Buffer, from: number, to: number): number {
    this.#reserve((to - from) * ESCAPE_BYTES_MAX + 1)
    const bytes = this.#bytes
    let at = this.#at
    let bits = 0
    for (let i = from; i < to; i++) {
      const byte = word[i]
      bits |= byte
      if (ESCAPE_LENGTHS[byte] === 0) bytes[at++] = byte
      else for (let k = 0; k < ESCAPE_LENGTHS[byte]; k++) bytes[at++] = ESCAPES[byte].charCodeAt(k)
    }
    this.#at = at
    return bits
  }

  #ascii(text: string): void {
    this.#reserve(text.length)
    for (let i = 0; i < text.length; i++) this.#bytes[this.#at++] = text.charCodeAt(i)
  }

  #reserve(room: number): void {
    if (this.#at + room <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.ceil((this.#at + room) * 1.5))
    this.#bytes.copy(larger, 0, 0, this.#at)
    this.#bytes = larger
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
 * @throws UsageError with a phrase that says what is wrong
 */
export function parseJsonLine(line: string): ParsedLine {
  let value: unknown
  try {
    value = JSON.parse(line)
  } catch (error) {
    throw new UsageError(`it is not JSON: ${(error as Error).message.replace(/ \(line 1 column \d+\)$/, '')}`)
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new UsageError(`it is ${Array.isArray(value) ? 'an array' : 'a single value'}, not a JSON object`)
  }
  const members = partsOf(line)
  const isEntry = isEntryLine(value)
  const fields = isEntry ? entryFields(members) : members.map(textOf)
  if (fields.length === 0) throw new UsageError('it has no field, and an entry needs one')
  return { id: isEntry ? (value as { id?: string }).id : undefined, fields }
}

/** One of `stream` and `id` may have been removed. An object with any other member is the user's own. */
function isEntryLine(object: object): boolean {
  if (!('fields' in object)) return false
  const { stream, id, fields, ...others } = object as Record<string, unknown>
  const hasId = typeof id === 'string' && /^\d+-\d+$/.test(id)
  const isPair = (pair: unknown): boolean => Array.isArray(pair) && pair.length === 2
  return (
    (hasId || (id === undefined && typeof stream === 'string')) &&
    (Array.isArray(fields) ? fields.every(isPair) : typeof fields === 'object' && fields !== null) &&
    Object.keys(others).length === 0
  )
}

function entryFields(members: readonly string[]): (string | Buffer)[] {
  const source = members[members.findLastIndex((part, i) => i % 2 === 0 && textOf(part) === 'fields') + 1]
  const parts = partsOf(source)
  return (source[0] === '[' ? parts.flatMap(partsOf) : parts).map(part => bytesOf(part) ?? textOf(part))
}

/** Undefined unless the JSON text is {"base64":"…"}. */
function bytesOf(source: string): Buffer | undefined {
  if (source[0] !== '{') return undefined
  const parts = partsOf(source)
  if (parts.length !== 2 || parts[0] !== '"base64"' || parts[1][0] !== '"') return undefined
  try {
    return Buffer.from(Uint8Array.fromBase64(textOf(parts[1])).buffer)
  } catch {
    throw new UsageError('a "base64" member is not valid base64')
  }
}

/** A string's decoded text, and any other JSON text as it is. */
function textOf(source: string): string {
  if (source[0] !== '"') return source
  if (!source.includes('\\')) return source.slice(1, -1)
  const text = JSON.parse(source) as string
  if (text.isWellFormed()) return text
  throw new UsageError('a string has half of a surrogate pair, which UTF-8 cannot store')
}
