// Turns the fields of stored entries into JSON of bounded size.

import { isUtf8 } from 'node:buffer'
import type { Fields, Payload } from '../api.js'
import { bytesToName } from '../names.js'

export interface PayloadLimits {
  readonly valueBytes: number
  readonly entryBytes: number
}

export const IN_LIST: PayloadLimits = { valueBytes: 4096, entryBytes: 32 * 1024 }
export const IN_FULL: PayloadLimits = { valueBytes: 256 * 1024, entryBytes: 512 * 1024 }

/** The JSON around a field. */
const FIELD_BYTES = 80
const CONTROL = /[^\P{Cc}\t\n\r]/u

/** Reads a RESP array of names and values without copying it. */
export class FieldReader {
  /** Fields not read yet. */
  remaining: number
  readonly #bytes: Buffer
  #at: number

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes
    this.#at = at
    this.remaining = this.#header() / 2
  }

  next(): [name: Buffer, value: Buffer] {
    this.remaining--
    return [this.#bulk(), this.#bulk()]
  }

  /** The remaining fields, as far as the limits allow. */
  rest(limits: PayloadLimits): Fields {
    return takeFields(this.remaining, () => this.next(), limits)
  }

  #header(): number {
    const from = this.#at + 1
    this.#at = this.#bytes.indexOf('\n', from) + 1
    return Number(this.#bytes.toString('latin1', from, this.#at - 2))
  }

  #bulk(): Buffer {
    const length = this.#header()
    const from = this.#at
    this.#at += length + 2
    return this.#bytes.subarray(from, from + length)
  }
}

/** The first of `count` fields, as far as the limits allow. */
export function takeFields(count: number, read: (i: number) => [Buffer, Buffer], limits: PayloadLimits): Fields {
  const fields: Fields['fields'][number][] = []
  for (let bytes = 0; fields.length < count && bytes < limits.entryBytes;) {
    const [name, value] = read(fields.length)
    const field = { name: bytesToName(name), value: payloadOf(value, limits.valueBytes) }
    fields.push(field)
    bytes += FIELD_BYTES + field.name.length + field.value.data.length
  }
  return { fields, fieldsOmitted: count - fields.length }
}

export function payloadOf(value: Buffer, bytesMax: number): Payload {
  let end = Math.min(value.length, bytesMax)
  // A cut must not split a UTF-8 sequence.
  while (end < value.length && end > bytesMax - 3 && (value[end] & 0xc0) === 0x80) end--
  const shown = value.subarray(0, end)
  const encoding = isUtf8(shown) && !CONTROL.test(shown.toString()) ? 'utf8' : 'base64'
  return { encoding, data: shown.toString(encoding), bytes: value.length, truncated: end < value.length }
}
