// The fields of an entry as a producer gives them, and their form on the wire.

import { types } from 'node:util'
import { UsageError } from '../../base/errors.js'
import { copyBytes } from '../client/bytes.js'
import type { Argument } from '../client/connection.js'
import { asError } from '../client/events.js'

/** The payload of a handler that names no type. */
export type AnyPayload = Record<string, unknown>

/** Takes any object, as `object` does. `Parameters<typeof add>` yields this type, which must also pass for `Fields`. */
export type AnyFields = Record<string, any>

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

/** As JSON.stringify, but an object whose contents JSON would drop is stored in another form, or else throws. */
export function toJson(value: unknown): string {
  // An error maps to the same object each time, so that JSON.stringify notices a cycle.
  let errors: Map<object, object> | undefined
  return JSON.stringify(value, (_, part: unknown) => {
    if (typeof part !== 'object' || part === null || Array.isArray(part)) return part
    if (part instanceof Error || types.isNativeError(part)) {
      const { name, message, cause, errors: members } = part as AggregateError
      errors ??= new Map()
      if (!errors.has(part)) errors.set(part, { ...part, name, message, cause, errors: members })
      return errors.get(part)
    }
    if (!hidesContents(part)) return part
    const text = ownTextOf(part)
    if (text === undefined) throw new TypeError(`a value of the class ${part.constructor?.name} has no JSON form`)
    return text
  })
}

/** As String(), but the usual text of a Date lacks the milliseconds and depends on the time zone. */
export function textOf(value: unknown): string {
  const text = String(value)
  return types.isDate(value) && text === Date.prototype.toString.call(value) ? (value.toJSON() ?? text) : text
}

/** The text of an object that has its own toString(), such as a Date, a URL or a database's ID. */
function ownTextOf(value: object): string | undefined {
  const text = Array.isArray(value) || typeof value.toString !== 'function' ? undefined : textOf(value)
  return text?.startsWith('[object ') ? undefined : text
}

/** Whether an object keeps its contents elsewhere than in the enumerable properties that JSON takes. */
function hidesContents(value: object): boolean {
  if (Object.getPrototypeOf(value) !== Object.prototype) {
    if (types.isTypedArray(value) || types.isBoxedPrimitive(value)) return false
    if (types.isMap(value) || types.isSet(value) || types.isPromise(value) || value instanceof Blob) return true
    if (Symbol.asyncIterator in value) return true
  }
  const names = Object.keys(value) as (keyof object)[]
  if (names.some(name => typeof value[name] !== 'function')) return false
  if (Reflect.ownKeys(value).length > 0) return true
  // Only the members of a class can reach private fields, so an instance of a class without members is empty.
  for (let base = Object.getPrototypeOf(value); base !== null; base = Object.getPrototypeOf(base)) {
    if (!Object.hasOwn(base, 'isPrototypeOf') && Reflect.ownKeys(base).some(name => name !== 'constructor')) return true
  }
  return false
}

function wordOf(name: string, value: unknown): Argument {
  if (typeof value === 'string') return value
  if (value === null || value === undefined) return ''
  if (typeof value === 'function' || typeof value === 'symbol') {
    throw new UsageError(`the field '${name}' is a ${typeof value}, which cannot be stored`)
  }
  if (typeof value !== 'object') return String(value)
  if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value)) return copyBytes(value, name)
  try {
    return ownTextOf(value) ?? toJson(value)
  } catch (cause) {
    throw new UsageError(`the field '${name}' cannot be stored as JSON: ${asError(cause).message}`)
  }
}
