// The text in which a job's data, progress and result are stored: JSON if that keeps the value, so that any language
// can read it, and otherwise the form of the library devalue behind a prefix.

import { parse, stringify } from 'devalue'
import { UsageError } from '../../../base/errors.js'
import { asError } from '../../client/events.js'

const RICH = 'devalue:'
/** In place of a result, followed by the reason. */
export const UNSTORED = 'unstored:'
/** A deeper value may be cyclic, which devalue can store. */
const DEPTH_MAX = 64

const REDUCERS = {
  Buffer: (value: unknown) => Buffer.isBuffer(value) && [value.toString('base64')],
  // A view must not take along the other bytes of its buffer, which may be Node's shared pool.
  View(value: unknown) {
    if (!ArrayBuffer.isView(value) || value.byteLength === value.buffer.byteLength) return false
    const bytes = new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice().buffer
    return [Reflect.construct(value.constructor, [bytes])]
  },
}
const REVIVERS = { Buffer: ([text]: [string]) => Buffer.from(text, 'base64'), View: ([view]: [unknown]) => view }

/** A property that is undefined counts as absent, as it does for JSON. */
function isJson(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0)
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true
  if (typeof value !== 'object' || depth === DEPTH_MAX) return false
  if (Array.isArray(value)) return value.findIndex(item => !isJson(item, depth + 1)) < 0
  // The prototype of a plain object may be that of another context, as under a test runner.
  const prototype = Object.getPrototypeOf(value)
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return false
  return Object.values(value).every(item => item === undefined || isJson(item, depth + 1))
}

/** Empty for undefined. @throws UsageError naming `what` */
export function encodeValue(value: unknown, what: string, bytesMax = Infinity): string {
  let text: string
  try {
    text = value === undefined ? '' : isJson(value, 0) ? JSON.stringify(value) : RICH + stringify(value, REDUCERS)
  } catch (cause) {
    const { message, path = '' } = asError(cause) as Error & { path?: string }
    throw new UsageError(`${what}${path} cannot be stored: ${message}`)
  }
  if (3 * text.length <= bytesMax || Buffer.byteLength(text) <= bytesMax) return text
  throw new UsageError(`${what} has more than ${bytesMax} bytes`)
}

/** Any other text, which a program in another language may have stored, stands for itself. */
export function decodeValue(text: string | undefined): unknown {
  if (text === undefined || text === '') return undefined
  try {
    return text.startsWith(RICH) ? parse(text.slice(RICH.length), REVIVERS) : JSON.parse(text)
  } catch {
    return text
  }
}
