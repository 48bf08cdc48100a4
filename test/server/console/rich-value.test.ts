// The console's text for the values that JobQueue cannot store as JSON.

import t from 'tap'
import { printRichValue } from '../../../console/lib/rich-value.js'
import { encodeValue } from '../../../client/src/delivery/jobs/job-values.js'

const inOneLine = (text: string) => printRichValue(text)?.replace(/\n */g, ' ')
const EPOCH = 'Date("1970-01-01T00:00:00.000Z")'

t.test('a stored value is shown with its types', async t => {
  const loop: unknown[] = []
  loop.push(loop)
  const cases: [unknown, string][] = [
    [{ assetId: 4711, at: new Date(0), tags: [] }, `{ "assetId": 4711, "at": ${EPOCH}, "tags": [] }`],
    [new Map([[1n, new Set(['Date'])]]), 'Map { 1n: Set [ "Date" ] }'],
    [[undefined, -0, -Infinity, null, /a/g], '[ undefined, -0, -Infinity, null, RegExp("a","g") ]'],
    [NaN, 'NaN'],
    [Buffer.from('hi'), 'Buffer("aGk=")'],
    [new Uint8Array([0, 104, 105]).subarray(1), 'Uint8Array(ArrayBuffer("aGk="))'],
    [Object.assign(Object.create(null), { a: 1n }), '{ "a": 1n }'],
    [Object.assign([], { 5000: 'x' }), 'Array(5001) { "5000": "x" }'],
    [new URL('https://example.com/'), 'URL("https://example.com/")'],
    [new DataView(new ArrayBuffer(1)), 'DataView(ArrayBuffer("AA=="))'],
    [{ at: new Date(0), body: JSON.parse('{"__proto__":1,"a":2}') }, `{ "at": ${EPOCH}, "body": { "a": 2 } }`],
    [
      { constructor: 'Date("x")', toString: '<b>\n', n: 1n },
      '{ "constructor": "Date(\\"x\\")", "toString": "<b>\\n", "n": 1n }',
    ],
    [loop, '[ (circular) ]'],
  ]
  for (const [value, text] of cases) t.equal(inOneLine(encodeValue(value, 'data')), text)
})

t.test('a value is not decoded wherever it is cut', async t => {
  const text = encodeValue({ id: 7, at: new Date(0), body: '"],\\'.repeat(9) }, 'data')
  const beginnings = Array.from(text, (_, length) => text.slice(0, length))
  t.same(beginnings.filter(printRichValue), [])
})

t.test('other text, damaged values and unknown types are not decoded', async t => {
  t.equal(printRichValue('[1]'), undefined)
  const tables = ['{}', '[{"a":"b"}]', '[{"a":9}]', '[["Float8Array",1],1]', '[["View",0]]', '[["View",1],7]']
  for (const table of tables) t.equal(printRichValue(`devalue:${table}`), undefined, table)
})

t.test('a short text cannot make a long one', async t => {
  const stored = (table: unknown[]) => `devalue:${JSON.stringify(table)}`
  t.equal(inOneLine(stored([[-7, 2 ** 32 - 1, 5, 1], 'x'])), 'Array(4294967295) { "5": "x" }')
  t.equal(inOneLine(stored([['Uint8Array', 1], ['ArrayBuffer', 2], 4e9])), 'Uint8Array(ArrayBuffer(4000000000))')
  const doubling = Array.from({ length: 60 }, (_, n) => [n + 1, n + 1])
  const deep = Array.from({ length: 30_000 }, (_, n) => [n + 1])
  const repeated = [Array.from({ length: 50_000 }, () => 1), 'x'.repeat(100_000)]
  for (const table of [doubling, deep, repeated]) t.equal(printRichValue(stored([...table, 0])), undefined)
})
