// The fields of an entry as a producer gives them, and their form on the wire.

import { types } from 'node:util'
import { UsageError } from '../../base/errors.js'
import { copyBytes } from '../client/bytes.js'
import type { Argument } from '../client/connection.js'
import { asError } from '../client/events.js'

/** The payload of a handler that names no type. */
export type AnyPayload = Record<string, unknown>

/** A payload as a handler reads it: every value is text. */
export type TextFields<Payload> = {
  [Name in keyof Payload]: NonNullable<Payload[Name]> extends string
    ? unknown extends Payload[Name]
      ? string
      : NonNullable<Payload[Name]>
    : string
}

/** The names of the fields that are stored as JSON. */
export type JsonName<Payload> = Payload extends unknown
  ? string &
      {
        [Name in keyof Payload]-?: Payload[Name] extends string | ArrayBufferView | Date | undefined ? never : Name
      }[keyof Payload]
  : never

/** The type of a field, in those members of a union that have the field. */
export type JsonValue<Payload, Name> = Payload extends unknown ? Payload[Name & keyof Payload] : never

/** Returns alternating names and values. @throws UsageError */
export function fieldWords(fields: object): Argument[] {
  if (typeof fields !== 'object' || fields === null || Symbol.iterator in fields) {
    throw new UsageError('expected the fields as an object')
  }
  const words: Argument[] = []
  for (const [name, value] of Object.entries(fields)) words.push(name, wordOf(name, value))
  if (words.length === 0) throw new UsageError('an entry needs at least one field')
  return words
}

/** As JSON.stringify, but throws for an object whose contents JSON would drop, such as a Map. */
export function toJson(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) => {
    const isOpaque = types.isMap(part) || types.isSet(part) || types.isPromise(part)
    if (isOpaque) throw new TypeError('a Map, Set or Promise has no JSON form')
    return part
  })
}

function wordOf(name: string, value: unknown): Argument {
  if (typeof value === 'string' || Buffer.isBuffer(value)) return value
  if (value === null || value === undefined) return ''
  if (typeof value === 'function' || typeof value === 'symbol') {
    throw new UsageError(`the field '${name}' is a ${typeof value}, which cannot be stored`)
  }
  if (typeof value !== 'object') return String(value)
  if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value)) return copyBytes(value, name)
  try {
    // A Date, a URL or a database's ID is stored as the result of its own toString().
    const text = Array.isArray(value) || typeof value.toString !== 'function' ? undefined : String(value)
    return text === undefined || text.startsWith('[object ') ? toJson(value) : text
  } catch (cause) {
    throw new UsageError(`the field '${name}' cannot be stored as JSON: ${asError(cause).message}`)
  }
}
