// The stored forms of payloads and of a job's values.

import { deepStrictEqual } from 'node:assert'
import { parse } from 'devalue'
import t from 'tap'
import { decodeValue, encodeValue, readValue } from '../../src/delivery/jobs/job-values.js'
import { toJson } from '../../src/delivery/payload.js'

const RICH = 'devalue:'
const date = new Date(5)
/** With the tags that release 1.3.0 knows. */
const readAsEarlier = (text: string) =>
  text.startsWith(RICH)
    ? parse(text.slice(RICH.length), { Buffer: ([bytes]) => Buffer.from(bytes, 'base64'), View: ([view]) => view })
    : JSON.parse(text)

class Id {
  #hex = 'ab'
  toJSON() {
    return this.#hex
  }
}

t.test('an empty instance in a payload is stored, and one with hidden contents is refused', async t => {
  class Filter {
    get size() {
      return this.#count()
    }
    #count() {
      return Object.keys(this).length
    }
  }
  class Bound extends Filter {
    isEmpty = () => this.size === 0
  }
  t.equal(toJson([new Filter(), new Bound(), Object.create({ run() {} }), Object.create(null)]), '[{},{},{},{}]')
  t.equal(toJson({ options: { [Symbol('n')]: 1 } }), '{"options":{}}')
  const secrets = new WeakMap()
  class Weak {
    read = () => secrets.get(this)
  }
  class Private {
    #n = 1
    read = () => this.#n
  }
  const symbolic = Object.assign(new Filter(), { [Symbol('n')]: 1 })
  for (const value of [new Weak(), new (class extends Private {})(), symbolic, new AbortController()]) {
    t.throws(() => toJson({ value }), /no JSON form/)
  }
})

t.test('errors and values with toJSON are stored in forms that release 1.3.0 reads', async t => {
  const far = { name: 'RangeError', message: 'far' }
  const error = new RangeError('far')
  const attached = Object.assign(new Error('no', { cause: error }), { code: 7n, retry() {}, sockets: new Set() })
  const rich = [date, Buffer.from('x'), new URL('file:///a'), new Uint8Array([1, 2]).subarray(1), undefined]
  for (const [value, expected] of [
    [await Promise.allSettled([Promise.reject(error)]), [{ status: 'rejected', reason: far }]],
    [attached, { name: 'Error', message: 'no', cause: far, code: 7n }],
    [new AggregateError([error]), { name: 'AggregateError', message: '', errors: [far] }],
    [new DOMException('late', 'AbortError'), { name: 'AbortError', message: 'late' }],
    [Object.assign(new Error('secret'), { toJSON: () => ({ status: 500 }) }), { status: 500 }],
    [new Id(), 'ab'],
    [{ toJSON: () => undefined }, undefined],
    [{ toJSON: () => ({ id: new Id() }), [Symbol.toStringTag]: 'Row' }, { id: 'ab' }],
    [
      { id: new Id(), rich },
      { id: 'ab', rich },
    ],
    [new Map([[new Id(), new Set([error])]]), new Map([['ab', new Set([far])]])],
  ]) {
    const text = encodeValue(value, 'data')
    t.doesNotThrow(() => deepStrictEqual([decodeValue(text), readAsEarlier(text)], [expected, expected]), text)
  }
  t.equal(encodeValue({ id: new Id() }, 'data'), '{"id":"ab"}')
  error.cause = error
  const cyclic = decodeValue(encodeValue(error, 'data')) as Error
  t.equal(cyclic.cause, cyclic)
  t.throws(() => encodeValue({ error, own: new (class {})() }, 'data'), /data\.own cannot be stored/)
})

t.test('__proto__ is a key like any other, also beside a Date and in a cycle', async t => {
  const body = JSON.parse('{"__proto__":{"__proto__":1},"a":1}')
  t.strictSame(readAsEarlier(encodeValue({ body, date }, 'data')), { body: { a: 1 }, date })
  body.self = body
  t.doesNotThrow(() => deepStrictEqual(decodeValue(encodeValue({ body, date }, 'data')), { body, date }))
  t.ok(Object.hasOwn(body, '__proto__'))
})

t.test('only unreadable text of devalue comes with an error', async t => {
  for (const text of [RICH, `${RICH}[["Float8Array",1]]`]) {
    t.match(readValue(text, 'the data'), { value: text, error: { message: /^the data cannot be decoded/ } })
  }
  t.strictSame(readValue('{plain', 'the data'), { value: '{plain' })
})
