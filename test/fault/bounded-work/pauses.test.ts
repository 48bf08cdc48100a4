// Every command pauses on a stream with many entries or parts.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { IS_FULL, sweepPauses } from './pauses.js'
import { COMMANDS, requestsOn } from './requests.js'
import { VALUES } from './values.js'

const ONLY_IN_FULL = ['pending entries', 'groups with a policy', 'consumers', 'producers', 'jobs of tenants']

t.test('each command of the table is sent to some value', async t => {
  const sent = new Set(VALUES.flatMap(value => requestsOn(value, 100, 0).map(({ command }) => command)))
  t.same(
    COMMANDS.map(({ name }) => name).filter(name => !sent.has(name)),
    [],
  )
})

for (const value of VALUES.filter(({ name, type }) => type === 'stream' && (IS_FULL || !ONLY_IN_FULL.includes(name)))) {
  t.test(`no command takes all of a value at once: ${value.name}`, SLOW, t => sweepPauses(t, value))
}
