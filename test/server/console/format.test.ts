import t from 'tap'
import {
  exactDuration,
  hexDump,
  indentJson,
  localTime,
  parseCount,
  parseDuration,
  parsePosition,
  timeOfId,
} from '../../../console/lib/format.js'
import { fc } from '../../support/fast-check.js'

t.test('JSON is indented without changing a value', async t => {
  const agrees = fc.property(
    fc.array(fc.jsonValue({ maxDepth: 5 })),
    value => indentJson(JSON.stringify(value)) === JSON.stringify(value, null, 2),
  )
  await t.resolves(fc.assert(agrees))
  t.equal(indentJson('{"a":1.0, "a":1e999}'), '{\n  "a": 1.0,\n  "a": 1e999\n}')
  t.equal(indentJson('{"cut'), undefined)
})

t.test('durations and times survive a round trip', async t => {
  for (const ms of [0, 1, 1500, 90_000, 86_400_000, 1e13]) t.equal(parseDuration(exactDuration(ms)), ms)
  t.equal(parsePosition(localTime(1_700_000_000_000)), '1700000000000')
  t.equal(parsePosition('2024-01-01T09:00+09:00'), String(Date.UTC(2024, 0, 1)))
})

t.test('numbers are taken as the console prints them', async t => {
  t.same(
    [parseCount(' 1,234,567 '), parseDuration('1,500 ms'), parsePosition('5,000', false)],
    [1_234_567, 1500, '5000'],
  )
  for (const text of ['1,5', '12,34', '1,0000', '0,500', ',100']) t.throws(() => parseCount(text), /whole/)
})

t.test('ambiguous input is refused', async t => {
  for (const text of ['', '7', '-1 s', '1 month']) t.throws(() => parseDuration(text), /unit/)
  for (const text of ['', '1.5', '1e3', '9007199254740993']) t.throws(() => parseCount(text), /whole/)
  for (const text of ['', '20270108', '1/2/2024', '2024-02-30', '2024-01-01 25:00'])
    t.throws(() => parsePosition(text), /Enter/)
})

t.test('any ID, time and byte can be shown', async t => {
  t.same(['1-0', '18446744073709551615-0'].map(timeOfId), ['', ''])
  t.equal(localTime(2 ** 63), '–')
  t.match(hexDump(btoa('\n\xffA')), /^000000 {2}0a ff 41 +\.\.A$/)
})
