// The text in which a job's data, progress and result are stored: JSON if that keeps the value, so that any language
// can read it, and otherwise the form of the library devalue behind a prefix.

import { parse, stringify } from 'devalue'
import { UsageError } from 'millrace-shared/usage-error'
import { asError } from '../../common/events.js'
import { isPlain, PlainCopy, setOwn } from './plain-copy.js'

const RICH = 'devalue:'
/** In place of a result, followed by the reason. */
export const UNSTORED = 'unstored:'
/** A deeper value may be cyclic, which devalue can store. */
const DEPTH_MAX = 64

/** With 'json', a value is stored as JSON.stringify() writes it. */
export type Encoding = 'auto' | 'json'

type ProtoKeys = [owner: object, value: unknown][]

/** It is stored under the tag View, so that a reader of release 1.3.0 gets the value and misses only those keys. */
class WithProtoKeys {
  constructor(readonly parts: [value: unknown, keys: ProtoKeys]) {}
}

const REDUCERS = {
  Buffer: (value: unknown) => Buffer.isBuffer(value) && [value.toString('base64')],
  View(value: unknown) {
    if (value instanceof WithProtoKeys) return value.parts
    // A view must not take along the other bytes of its buffer, which may be Node's shared pool.
    if (!ArrayBuffer.isView(value) || value.byteLength === value.buffer.byteLength) return false
    const bytes = new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice().buffer
    return [Reflect.construct(value.constructor, [bytes])]
  },
}
const REVIVERS = {
  Buffer: ([text]: [string]) => Buffer.from(text, 'base64'),
  View([value, keys = []]: [unknown, ProtoKeys?]) {
    for (const [owner, item] of keys) setOwn(owner, '__proto__', item)
    return value
  },
}

/** A property that is undefined counts as absent, as it does for JSON. */
function isJson(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0)
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true
  if (typeof value !== 'object' || depth === DEPTH_MAX) return false
  if (Array.isArray(value)) return value.findIndex(item => !isJson(item, depth + 1)) < 0
  return isPlain(value) && Object.values(value).every(item => item === undefined || isJson(item, depth + 1))
}

function textOf(value: unknown): string {
  if (isJson(value, 0)) return JSON.stringify(value)
  try {
    return RICH + stringify(value, REDUCERS)
  } catch {
    // Only a value that devalue refuses pays for a copy.
    const copy = new PlainCopy(value)
    if (isJson(copy.value, 0)) return JSON.stringify(copy.value)
    const keys = copy.takeProtoKeys()
    return RICH + stringify(keys.length === 0 ? copy.value : new WithProtoKeys([copy.value, keys]), REDUCERS)
  }
}

function jsonOf(value: unknown): string {
  const text: string | undefined = JSON.stringify(value)
  if (text === undefined) throw new TypeError('it has no JSON form')
  return text
}

/** Empty for undefined. @throws UsageError naming `what` */
export function encodeValue(value: unknown, what: string, bytesMax = Infinity, encoding?: Encoding): string {
  let text: string
  try {
    text = value === undefined ? '' : encoding === 'json' ? jsonOf(value) : textOf(value)
  } catch (cause) {
    const { message, path = '' } = asError(cause) as Error & { path?: string }
    throw new UsageError(`${what}${path} cannot be stored: ${message}`)
  }
  if (3 * text.length <= bytesMax || Buffer.byteLength(text) <= bytesMax) return text
  throw new UsageError(`${what} has more than ${bytesMax} bytes`)
}

/**
 * Any other text, which a program in another language may have stored, stands for itself. So does text of devalue that
 * is damaged or has a type that this runtime lacks, but it comes with an error that names `what`.
 */
export function readValue(text: string | undefined, what: string): { value: unknown; error?: Error } {
  if (text === undefined || text === '') return { value: undefined }
  const isRich = text.startsWith(RICH)
  try {
    return { value: isRich ? parse(text.slice(RICH.length), REVIVERS) : JSON.parse(text) }
  } catch (cause) {
    if (!isRich) return { value: text }
    const problem = `${what} cannot be decoded, because it is damaged or has a type that this runtime lacks`
    return { value: text, error: new UsageError(`${problem}: ${asError(cause).message}`) }
  }
}

/** For lists and look-ups, which one bad value must not break. */
export function decodeValue(text: string | undefined): unknown {
  return readValue(text, 'a value').value
}
