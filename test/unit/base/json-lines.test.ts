// An entry as a line of JSON, and back.

import t from 'tap'
import { unlessThrown } from '../../../src/base/failures.js'
import { jsonLines, parseJsonLine } from '../../../src/base/json-lines.js'
import { partsOf } from '../../../src/base/json-parts.js'
import { wireEntriesOf } from '../../../src/base/wire-entries.js'
import { fc } from '../../support/fast-check.js'
import { sized } from '../../support/seeded.js'

const bytesOf = (words: readonly (string | Buffer)[]): Buffer[] => words.map(word => Buffer.from(word))
const lineOf = (...fields: (string | Buffer)[]): string =>
  jsonLines(Buffer.from('orders'), wireEntriesOf([[Buffer.from('1-0'), bytesOf(fields)]])).toString()
const withFields = (fields: string): string => `{"stream":"orders","id":"1-0","fields":${fields}}\n`

function parseBytes(text: string): { id: string | undefined; fields: Buffer[] } {
  const line = Buffer.from(text)
  const { id, spans } = parseJsonLine(line)
  return { id, fields: spans.flatMap((from, i) => (i % 2 === 0 ? line.subarray(from, spans[i + 1]) : [])) }
}

function parse(text: string): { id: string | undefined; fields: string[] } {
  const { id, fields } = parseBytes(text)
  return { id, fields: fields.map(String) }
}

t.test('text is a string, other bytes are base64, and names that an object cannot hold make pairs', async t => {
  t.equal(lineOf('order', '17'), withFields('{"order":"17"}'))
  t.equal(lineOf('2', 'é\n"\\\x1b', '1', ''), withFields(String.raw`{"2":"é\n\"\\\u001b","1":""}`))
  t.equal(lineOf('a', Buffer.of(0xff)), withFields('{"a":{"base64":"/w=="}}'))
  t.equal(lineOf('a', '1', 'a', '2'), withFields('[["a","1"],["a","2"]]'))
  t.equal(lineOf(Buffer.of(0xff), '1'), withFields('[[{"base64":"/w=="},"1"]]'))
  const many = Array.from({ length: 40 }, (_, i) => [`name${i % 39}`, 'x']).flat()
  t.equal(JSON.parse(lineOf(...many)).fields.length, 40)
})

t.test('any entry comes back from its line', async t => {
  const word = fc.oneof(
    fc.constantFrom('a', '1', '__proto__', 'base64', '{"base64":"AA=="}', '\\', '\ufeffa'),
    fc.string({ unit: 'binary' }),
    fc.uint8Array().map(bytes => Buffer.from(bytes)),
  )
  const comesBack = (words: (string | Buffer)[]): void => {
    const { id, fields } = parseBytes(lineOf(...words).trim())
    const hex = (all: (string | Buffer)[]): string => String(bytesOf(all).map(one => one.toString('hex')))
    if (id !== '1-0' || hex(fields) !== hex(words)) throw new Error('the entry has changed')
  }
  const entry = fc.array(fc.tuple(word, word), { minLength: 1 }).map(pairs => pairs.flat())
  t.doesNotThrow(() => fc.assert(fc.property(entry, comesBack)))
  t.doesNotThrow(() => comesBack(['a', '\0é'.repeat(50_000), 'b', Buffer.alloc(100_001, 0xfe)]))
})

t.test('the members of any other object are the fields, as they are written', async t => {
  const line = String.raw`{ "9" : 12345678901234567890.10, "1":"\u00e9\\", "n": {"a": [1e3, "}"]}, "9":null }`
  t.strictSame(parse(line), {
    id: undefined,
    fields: ['9', '12345678901234567890.10', '1', 'é\\', 'n', '{"a": [1e3, "}"]}', '9', 'null'],
  })
  t.strictSame(parse('{"id":"rec7","fields":{"a":1}}').fields, ['id', 'rec7', 'fields', '{"a":1}'])
  t.strictSame(parse('{"id":"1-0","fields":{},"b":2}').fields, ['id', '1-0', 'fields', '{}', 'b', '2'])
  t.strictSame(parse('{"a":{"base64":"AA=="}}').fields, ['a', '{"base64":"AA=="}'])
  t.strictSame(parse('{"fields":{"a":1.0},"id":"1-0"}'), { id: '1-0', fields: ['a', '1.0'] })
})

t.test('a line that gives no entry is refused with the reason', async t => {
  t.throws(() => parse('{"a":1'), /not JSON/)
  t.throws(() => parse('[{"a":1}]'), /an array/)
  t.throws(() => parse('{'), /goes on in the next line/)
  t.throws(() => parse('null'), /a single value/)
  t.throws(() => parse('{ }'), /no field/)
  t.throws(() => parse('{"a":"\\ud800"}'), /surrogate/)
  t.throws(() => parse(withFields('{"a":{"base64":"*"}}').trim()), /not valid base64/)
})

t.test('a line is accepted exactly if JSON.parse() accepts it', async t => {
  const pieces = [...'{}[],:"\\ \t-+.0e1Eu\x01é', 'true', 'nul', '"a"', '\\u00e9', '\\u00g', '"a":']
  const edit = fc.record({ at: fc.nat(), cut: fc.nat(2), piece: fc.constantFrom('', ...pieces) })
  const outcomes = new Set<boolean>()
  const agrees = fc.property(fc.json({ maxDepth: 3 }), fc.array(edit, { maxLength: 2 }), (json, edits) => {
    let text = json
    for (const { at, cut, piece } of edits) {
      const place = at % (text.length + 1)
      text = text.slice(0, place) + piece + text.slice(place + cut)
    }
    const line = Buffer.from(`{"v":${text}}`)
    const isJson = unlessThrown(SyntaxError, () => JSON.parse(line.toString())) !== undefined
    outcomes.add(isJson)
    return (partsOf(line, 0, line.length) !== undefined) === isJson
  })
  t.doesNotThrow(() => fc.assert(agrees, { numRuns: sized(2000, 200_000) }))
  t.equal(outcomes.size, 2)
  t.equal(parse(`{"a":${'['.repeat(100_000)}${']'.repeat(100_000)}}`).fields[1].length, 200_000)
})
