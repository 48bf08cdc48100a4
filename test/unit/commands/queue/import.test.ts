// XIMPORT ENTRIES appends all entries of a part, or none.

import { ximport } from '../../../../src/commands/queue/import.js'
import { streamCommands } from '../../../../src/commands/stream/commands.js'
import t from '../../../support/both-forms.js'
import { FakeContext } from '../../../support/fake-context.js'
import { valueOf } from '../stream/stream-fixture.js'

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`
const entry = (id: string, ...fields: string[]): string =>
  `*2\r\n${bulk(id)}*${fields.length}\r\n${fields.map(bulk).join('')}`
const GOOD = entry('2-0', 'n', '2')
const MALFORMED = {
  'a repeated ID': entry('2-0', 'n', '3'),
  'a lower ID': entry('1-5', 'n', '3'),
  'an invalid ID': entry('x', 'n', '3'),
  'a field without a value': entry('3-0', 'n'),
  'another header': entry('3-0', 'n', '3').replace('*2', '*3'),
  'a truncated entry': entry('3-0', 'n', '3').slice(0, -3),
  'a stray byte': '*',
}

function withOneEntry() {
  const ctx = new FakeContext([...streamCommands, ximport])
  const ask = (...words: string[]) => valueOf(ctx.ask(...words))
  ask('XADD', 's', '1-0', 'n', '1')
  return { ask, entries: () => (ask('XRANGE', 's', '-', '+') as unknown[]).flat(2).join(' ') }
}

t.test('whole entries are appended', async t => {
  const { ask, entries } = withOneEntry()
  ask('XIMPORT', 's', 'ENTRIES', GOOD + entry('3-0', 'a', '', 'b', '3'))
  t.equal(entries(), '1-0 n 1 2-0 n 2 3-0 a  b 3')
})

t.test('a malformed entry refuses the entries before it too', async t => {
  for (const [name, bytes] of Object.entries(MALFORMED)) {
    const { ask, entries } = withOneEntry()
    t.equal(ask('XIMPORT', 's', 'ENTRIES', GOOD + bytes), '-ERR malformed part of a stream', name)
    t.equal(entries(), '1-0 n 1', name)
  }
})
