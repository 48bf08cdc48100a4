// Every command of the table in every odd state, against redis-server: the same bytes, but for what exceptions.ts
// lists with its reason. Requests are made from the rows, so that a new command is in the matrix as soon as it is in
// the table.

import t from 'tap'
import type { Test } from 'tap'
import { requestOfRow } from '../../support/row-request.js'
import '../../support/slow-setup.js'
import { compareRows, rows, startPair } from './sides.js'
import { after, plain, plain3, queued, scripted, VALUES } from './states.js'
import type { MakeBatch } from './states.js'

t.setTimeout(300_000)

const types = Object.keys(VALUES)
const pair = await startPair(t)

/** The other rows meet no value, so they answer alike for every type. FLUSHALL removes what the cells have left. */
const withKeys = rows.filter(row => row.name === 'flushall' || requestOfRow(row, String).keys.length > 0)

for (const type of types) {
  const compare = (state: string, make: MakeBatch) => async (t: Test) =>
    compareRows(t, state, await pair.connect(t), make, { some: type === 'nothing' ? rows : withKeys })
  t.test(`keys hold ${type}`, compare(type, plain(type)))
  t.test(`keys hold ${type}, RESP3`, compare(`${type} RESP3`, plain3(type)))
  t.test(`in MULTI, keys hold ${type}`, compare(`MULTI ${type}`, queued(type)))
  t.test(`in a script, keys hold ${type}`, compare(`script ${type}`, scripted(type)))
}

t.test('in subscribe mode of RESP2', async t =>
  compareRows(t, 'subscribed', await pair.connect(t), after([['SUBSCRIBE', 'ch']], [['RESET']])),
)

t.test('under a user without rights', async t => {
  const sides = await pair.connect(t)
  await pair.bothSay('ACL', 'SETUSER', 'nobody', 'on', 'nopass', 'resetkeys', 'resetchannels', '-@all')
  await compareRows(t, 'no rights', sides, after([['AUTH', 'nobody', 'x']], [['AUTH', 'default', 'x'], ['RESET']]))
})

t.test('under a user without keys and channels', async t => {
  const sides = await pair.connect(t)
  await pair.bothSay('ACL', 'SETUSER', 'keyless', 'on', 'nopass', 'resetkeys', 'resetchannels', '+@all')
  await compareRows(t, 'no keys', sides, after([['AUTH', 'keyless', 'x']], [['AUTH', 'default', 'x'], ['RESET']]))
})
