import t from 'tap'
import { printable, printableJson, printableLines } from '../../../src/base/printable.js'

const HOSTILE = 'a\x1b[2J\r\n\t\0\x7f\x9b\u202e\u2028z'

void t.test('controls are escaped and other text is kept', async t => {
  t.equal(printable(HOSTILE), String.raw`a\x1b[2J\r\n\t\x00\x7f\x9b\u202e\u2028z`)
  t.equal(printable(printable(HOSTILE)), printable(HOSTILE))
  t.equal(printable('café 队列 🙂 \\'), 'café 队列 🙂 \\')
  t.equal(printableLines('a\x07\nb\r\n'), 'a\\x07\nb\\r\n')
})

void t.test('escaped JSON parses to the same value', async t => {
  const json = printableJson(JSON.stringify({ text: HOSTILE }, null, 2))
  t.match(json, /^[ -~\n]+$/)
  t.same(JSON.parse(json), { text: HOSTILE })
})
