// The console's text for the values that JobQueue cannot store as JSON.

import t from 'tap'
import { printRichValue } from '../../../console/lib/rich-value.js'
import { encodeValue } from '../../../src/sdk/delivery/jobs/job-values.js'

const inOneLine = (text: string, isCut = false) => printRichValue(text, isCut)?.replace(/\n */g, ' ')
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
    [Object.assign([], { 5000: 'x' }), 'Array(5001) { 5000: "x" }'],
    [loop, '[ (circular) ]'],
  ]
  for (const [value, text] of cases) t.equal(inOneLine(encodeValue(value, 'data')), text)
})

t.test('the beginning of a value is shown wherever it is cut', async t => {
  const text = encodeValue({ id: 7, at: new Date(0), body: '"],\\'.repeat(9) }, 'data')
  for (let cut = 1; cut < 20; cut++)
    t.equal(inOneLine(text.slice(0, -cut), true), `{ "id": 7, "at": ${EPOCH}, "body": … }`)
})

t.test('other text is not decoded, and shared references give a bounded text', async t => {
  for (const text of ['[1]', 'devalue:', 'devalue:{}', 'devalue:[{"a":"b"}]']) t.equal(printRichValue(text), undefined)
  const doubling = Array.from({ length: 60 }, (_, n) => [n + 1, n + 1])
  t.ok(printRichValue(`devalue:${JSON.stringify(doubling)}`)!.length < 5 << 20)
})
