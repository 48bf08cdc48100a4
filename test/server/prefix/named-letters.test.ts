// A dead-letter stream that is named after its source takes nothing from a prefix that its source lies beside.

import t from 'tap'
import type { Test } from 'tap'
import { SLOW } from '../../support/slow.js'
import { assertPrefixesRight } from './invariants.js'
import { PrefixFixture } from './prefix-fixture.js'

const TENANTS = 'XPREFIXSET orders: MAXAGE 1000 DROP ANY; XPREFIXSET orders: GROUP shipping'
const FAIL = 'XADD orders 1 n 1; XREADGROUP GROUP billing c STREAMS orders >; XNACK orders billing FATAL IDS 1 1'
const LETTER = 'dead.stream orders dead.id 1-0 dead.group billing dead.consumer c dead.deliveries 1 dead.reason fatal'

async function start(t: Test, policy: string): Promise<PrefixFixture> {
  const f = await PrefixFixture.start(t)
  await f.run(`XGROUP CREATE orders billing 0 MKSTREAM; XCFGSET orders GROUP billing ${policy}`)
  return f
}

async function assertLetterStays(f: PrefixFixture, key: string): Promise<void> {
  f.t.equal(await f.run('XREADPREFIX orders: shipping c'), null)
  await f.replay()
  for (let i = 0; i < 2; i++) f.pass(10_000)
  f.t.equal(await f.run(`XLEN ${key}`), 1)
  assertPrefixesRight(f.server.keyspace)
}

for (const [key, policy] of [
  ['orders:dead', 'MAXDELIVER 3'],
  ['orders:dead', 'DEADLETTER orders:dead'],
  ['orders:failed', 'DEADLETTER orders:failed'],
]) {
  for (const commands of [`${TENANTS}; ${FAIL}`, `${FAIL}; ${TENANTS}`]) {
    const when = commands.startsWith(TENANTS) ? 'before' : 'after'
    t.test(`${policy}: a prefix from ${when} the letter gives it no group and no retention`, SLOW, async t => {
      const f = await start(t, policy)
      await f.run(commands)
      await assertLetterStays(f, key)
      t.equal(await f.run('XREDRIVE orders billing'), 1)
    })
  }
}

for (const [who, commands] of [
  ['the server', FAIL],
  ['a client', `XADD orders:dead * ${LETTER} dead.job 1-0 n 1`],
]) {
  t.test(`a stream that is created before ${who} writes a letter loses the groups that nothing has used`, async t => {
    const f = await start(t, 'MAXDELIVER 3')
    await f.run(`${TENANTS}; XPREFIXSET orders: GROUP read; XPREFIXSET orders: GROUP tuned`)
    await f.run('XGROUP CREATE orders:dead triage 0 MKSTREAM; XGROUP CREATECONSUMER orders:dead read c')
    await f.run(`XCFGSET orders:dead GROUP tuned MAXDELIVER 9; ${commands}`)
    await assertLetterStays(f, 'orders:dead')
    t.same(
      (await f.run('XINFO GROUPS orders:dead')).map(([, name]) => name),
      ['read', 'triage', 'tuned'],
    )
  })
}

t.test('letters that a client writes under the default name are no events either', async t => {
  const f = await start(t, 'ACKWAIT 1000')
  await f.run(`${TENANTS}; XADD orders:dead * ${LETTER} dead.job 1-0 n 1`)
  await assertLetterStays(f, 'orders:dead')
})

t.test('a default dead-letter stream stays one when it is empty, and takes the prefix that is its own', async t => {
  const f = await start(t, 'MAXDELIVER 3')
  await f.run(`${TENANTS}; XPREFIXSET orders:d GROUP tenants; XPREFIXSET orders:dead GROUP triage; ${FAIL}`)
  t.match(await f.run('XINFO GROUPS orders:dead'), { length: 1, 0: ['name', 'triage'] })
  t.equal(await f.run('XREDRIVE orders billing'), 1)
  await t.rejects(f.run('XADD orders:dead * n 2'), /dead-letter stream of 'orders'/)
})

t.test("a tenant's stream of that name keeps its prefix, and the letter waits", async t => {
  const f = await start(t, 'MAXDELIVER 3')
  await f.run(`${TENANTS}; XADD orders:dead 1 n 0; ${FAIL}`)
  t.has(await f.config('orders GROUP billing'), { 'dead-letters-waiting': 1 })
  t.same(await f.run('XREADPREFIX orders: shipping c'), [['orders:dead', [['1-0', ['n', '0']]]]])
})
