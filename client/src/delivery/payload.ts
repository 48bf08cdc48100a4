// The fields of an entry as a producer gives them, and their form on the wire.

import { types } from 'node:util'
import { UsageError } from 'millrace-shared/usage-error'
import { copyBytes } from '../common/bytes.js'
import type { Argument } from '../common/connection.js'
import { asError } from '../common/events.js'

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

/** Only the source of a class reveals private state: a private field, a WeakMap in its place, or native code. */
const PRIVATE_STATE = /this\.#[\w$]+(?![\w$(])|get\(this[,)]|\[native code\]/i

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
  let errors: Map<Error, object> | undefined
  return JSON.stringify(value, (_, part: unknown) => {
    if (typeof part !== 'object' || part === null || Array.isArray(part)) return part
    if (isError(part)) return (errors ??= new Map()).getOrInsertComputed(part, membersOf)
    if (showsContents(part)) return part
    const text = ownTextOf(part)
    if (text !== undefined || isEmpty(part)) return text ?? part
    throw new TypeError(`a value of the class ${part.constructor?.name} has no JSON form`)
  })
}

/** Also true for an error of another context. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value)
}

/** The members of an error that are stored. The standard ones are not enumerable. */
export function membersOf(error: Error): object {
  const { name, message, cause, errors } = error as AggregateError
  return { ...error, name, message, cause, errors }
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

/** Whether an object has its contents in the enumerable properties that JSON takes. */
function showsContents(value: object): boolean {
  if (Object.getPrototypeOf(value) !== Object.prototype) {
    if (types.isTypedArray(value) || types.isBoxedPrimitive(value)) return true
    if (isContainer(value)) return false
  }
  return (Object.keys(value) as (keyof object)[]).some(name => typeof value[name] !== 'function')
}

function isContainer(value: object): boolean {
  if (types.isMap(value) || types.isSet(value) || types.isPromise(value)) return true
  return value instanceof Blob || Symbol.asyncIterator in value
}

/** Whether an object that shows no contents has none elsewhere either. The methods of an instance are no contents. */
function isEmpty(value: object): boolean {
  if (isContainer(value) || Object.prototype.toString.call(value) !== '[object Object]') return false
  const bases: object[] = []
  for (let base = Object.getPrototypeOf(value); base !== null; base = Object.getPrototypeOf(base)) {
    if (!Object.hasOwn(base, 'isPrototypeOf')) bases.push(base)
  }
  const keys = Reflect.ownKeys(value)
  if (bases.length === 0) return keys.every(key => typeof key === 'symbol')
  for (const inherited in value) keys.push(inherited)
  if (keys.some(key => typeof Reflect.get(value, key) !== 'function')) return false
  return !bases.some(base => Object.hasOwn(base, 'constructor') && PRIVATE_STATE.test(String(base.constructor)))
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
