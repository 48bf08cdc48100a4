// XSCHEDULE … NAME: debouncing, repeating, and listing by name.

import t from 'tap'
import { encodeScheduled, scheduleKey, scheduleValue } from '../../../src/types/queue/policy/schedule.js'
import { putScheduled } from '../../../src/types/queue/policy/named-schedules.js'
import type { Stream } from '../../../src/types/stream/stream-api.js'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../replication/harness.js'
import { unloadEverything } from '../../support/unload.js'
import { START_MS, TimerFixture } from './timer-fixture.js'

const HOUR_MS = 3_600_000
const FORMS = { packed: {}, paged: { packedMaxBytes: 0 } }
type Row = [token: string, dueMs: number, fields: string[], name: string, ...rule: unknown[]]

const cron = (f: TimerFixture, name: string, expression: string, ...zone: string[]) =>
  f.client.call('XSCHEDULE', 's', 'NAME', name, 'CRON', expression, ...zone, 'n', name)
/** Each name with its next time, from START_MS. */
const listed = async (f: TimerFixture, args = ''): Promise<string> =>
  ((await f.run(`XSCHEDULED s NAMES${args}`)) as Row[]).map(row => `${row[3]}@${row[1] - START_MS}`).join(' ')

for (const [form, values] of Object.entries(FORMS)) {
  t.test(`${form}: a name replaces its waiting entry, and is free once that was added`, SLOW, async t => {
    const f = await TimerFixture.start(t, values)
    const first = await f.run('XSCHEDULE s NAME a IN 100 n 1')
    await f.run('XSCHEDULE s IN 120 n plain')
    f.pass(99)
    t.equal(await f.run('XSCHEDULE s NAME a IN 100 n 2'), `${START_MS + 199}-3`)
    t.equal(await f.run(`XUNSCHEDULE s ${first}`), 0)
    t.same(((await f.run('XSCHEDULED s')) as Row[])[1], [`${START_MS + 199}-3`, START_MS + 199, ['n', '2']])
    t.equal(f.server.keyspace.databases[0].info('s')!.isPacked, form === 'packed')
    await f.replay()
    f.pass(99)
    t.equal(await f.contents('s'), 'plain')
    f.pass(1)
    t.same([await f.contents('s'), await listed(f), await f.run('XUNSCHEDULE s NAME a')], ['plain 2', '', 0])
    await f.run(`XUNSCHEDULE s ${await f.run('XSCHEDULE s NAME b AT 1 n 3')}; XSCHEDULE s NAME c AT 1 n 4`)
    t.same([await listed(f, ' COUNT 1'), await f.run('XUNSCHEDULE s NAME c')], [`c@${1 - START_MS}`, 1])
    f.pass(0)
    t.same([await f.contents('s'), await f.info('timers')], ['plain 2', 0])
    await f.replay()
  })

  t.test(`${form}: EVERY keeps its phase, and missed times give one entry`, SLOW, async t => {
    const f = await TimerFixture.start(t, values)
    await f.run('XSCHEDULE s NAME a EVERY 100 n 1')
    f.pass(130)
    t.equal(await f.run('XSCHEDULE s NAME a EVERY 100 n 2'), `${START_MS + 200}-1`, 'the same rule keeps its time')
    await f.replay()
    f.pass(1000)
    await f.replay()
    f.pass(0)
    t.same([await f.contents('s'), await listed(f)], ['1 2', 'a@1200'])
    await f.run('XSCHEDULE s NAME a EVERY 500 n 3')
    t.same(await f.run('XSCHEDULED s NAME a'), [
      [`${START_MS + 1630}-2`, START_MS + 1630, ['n', '3'], 'a', 500, null, null],
    ])
    await f.run('XSCHEDULE s NAME a IN 5 n 4')
    for (const ms of [5, 5000]) f.pass(ms)
    t.same([await f.contents('s'), await listed(f)], ['1 2 4', ''])
  })

  t.test(`${form}: a repeat waits at MAXBACKLOG, and goes on when its stream has changed form`, SLOW, async t => {
    const f = await TimerFixture.start(t, values)
    await f.run('XSCHEDULE s NAME a EVERY 10 n 1; XGROUP CREATE s g 0; XCFGSET s MAXBACKLOG 1')
    for (let i = 0; i < 5; i++) f.pass(10)
    t.same([await f.run('XLEN s'), await listed(f)], [1, 'a@20'])
    await f.run('XCFGSET s MAXBACKLOG NONE')
    for (let i = 0; i < 300; i++) f.pass(10)
    t.same([await f.run('XLEN s'), await listed(f)], [301, 'a@3060'])
    await f.replay()
  })
}

t.test('CRON repeats in its zone, in UTC by default', SLOW, async t => {
  const f = await TimerFixture.start(t)
  t.equal(new Date(START_MS).toISOString(), '2027-01-15T08:00:00.000Z')
  await Promise.all([cron(f, 'utc', '0 10 * * *'), cron(f, 'berlin', ' 0  10 * * *', 'TZ', 'Europe/Berlin')])
  t.same(((await f.run('XSCHEDULED s NAME berlin')) as Row[])[0].slice(4), [null, '0 10 * * *', 'Europe/Berlin'])
  t.equal(await listed(f), `berlin@${HOUR_MS} utc@${2 * HOUR_MS}`)
  f.clock.advance(100 * HOUR_MS)
  await cron(f, 'utc', '0 10 * * *')
  f.pass(0)
  await f.replay()
  t.same([await f.contents('s'), await listed(f)], ['berlin utc', `berlin@${121 * HOUR_MS} utc@${122 * HOUR_MS}`])
})

t.test('many names and rules in cold pages are listed, replaced and added', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const names = Array.from({ length: 300 }, (_, i) => String(1000 + i).padEnd(512, 'x'))
  await Promise.all(names.map((name, i) => cron(f, name, `${1 + (i % 59)} * * * * *`)))
  const page = async (args: string) => ((await f.run(`XSCHEDULED s NAMES ${args}`)) as Row[]).map(row => row[3])
  await unloadEverything(f.server)
  t.same([await page('COUNT 70'), await page(`AFTER ${names[69]} COUNT 1000`)], [names.slice(0, 70), names.slice(70)])
  await unloadEverything(f.server)
  await f.run(`XSCHEDULE s NAME ${names[7]} IN 900000 n 1; XUNSCHEDULE s NAME ${names[200]}`)
  await unloadEverything(f.server)
  f.clock.advance(60_000)
  f.server.timers.manual = false
  await until('all were added', async () => Number(await f.run('XLEN s')) >= 298)
  t.has(await f.config('s'), { scheduled: 299, 'scheduled-added': 298 })
  await f.replay()
})

t.test('a promoted replica goes on with the next time', SLOW, async t => {
  const [primary, replica] = await Promise.all([0, 1].map(() => TimerFixture.start(t, { shutdownTimeout: 0 })))
  const isEqual = async () => (await primary.run('DEBUG DIGEST')) === (await replica.run('DEBUG DIGEST').catch(String))
  await primary.run('XSCHEDULE s NAME copied EVERY 60000 n copied')
  await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
  await until('the replica has the copy', isEqual)
  await cron(primary, 'shipped', '* * * * *')
  for (const f of [replica, primary]) f.pass(60_000)
  await until('the replica has the journal', isEqual)
  await replica.run('REPLICAOF NO ONE')
  replica.pass(59_999)
  t.equal(await replica.contents('s'), 'copied shipped')
  replica.pass(1)
  t.equal(await replica.contents('s'), 'copied shipped copied shipped')
})

t.test('a zone that this server does not know stops only its own schedule', SLOW, async t => {
  const f = await TimerFixture.start(t, FORMS.paged)
  await f.run('XSCHEDULE s IN 20 n later')
  const fields = scheduleValue(2, Buffer.from('$1\r\nn\r\n$4\r\nmars\r\n'))
  const value = encodeScheduled({ name: Buffer.from('a'), rule: { cron: '@daily', zone: 'Mars/Olympus' }, fields })
  const policy = policyOf(f.server.keyspace.databases[0].peek('s')!.value as Stream)
  putScheduled(policy!, { key: scheduleKey(START_MS + 10, 2), value })
  await f.run('SAVE')
  f.pass(20)
  t.same([await f.contents('s'), await f.info('timer_errors')], ['mars later', 1])
  await f.replay()
  t.equal(await listed(f), `a@${2 ** 48 - 1 - START_MS}`)
})

t.test('transactions and ACLs', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const set = (ms: number) => ['call', 'XSCHEDULE', 's', 'NAME', 'a', 'EVERY', ms, 'n', ms]
  await f.client.multi([set(5), ['call', 'XUNSCHEDULE', 's', 'NAME', 'a'], set(7)]).exec()
  await f.run('ACL SETUSER u on nopass ~s +xschedule +xscheduled')
  const user = f.connect()
  await user.auth('u', 'any')
  await user.call('XSCHEDULE', 's', 'NAME', 'b', 'EVERY', 7, 'n', 'b')
  await t.rejects(user.call('XSCHEDULE', 'other', 'NAME', 's', 'EVERY', 7, 'n', 1), /NOPERM/)
  await t.rejects(user.call('XUNSCHEDULE', 's', 'NAME', 'a'), /NOPERM/)
  f.pass(7)
  await f.replay()
  t.equal(await f.contents('s'), '7 b')
})

t.test('bad arguments change nothing', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const token = await f.run('XSCHEDULE s NAME a IN 100 n 1')
  const digest = await f.run('DEBUG DIGEST')
  const errors = {
    'XSCHEDULE s EVERY 5 n 1': /need NAME/,
    'XSCHEDULE s NAME a n 1': /IN, AT, EVERY or CRON/,
    'XSCHEDULE s NAME a IDMP p 1 IN 5 n 1': /either NAME or IDMP/,
    'XSCHEDULE s IDMP p 1 NAME a IN 5 n 1': /either NAME or IDMP/,
    'XSCHEDULE s NAME  IN 5 n 1': /a name has/,
    [`XSCHEDULE s NAME ${'a'.repeat(513)} IN 5 n 1`]: /a name has/,
    [`XSCHEDULE s NAME a IN 5 n ${'a'.repeat(1 << 20)}`]: /a named entry has at most/,
    'XSCHEDULE s NAME a EVERY 0 n 1': /EVERY must be/,
    'XSCHEDULE s NAME a EVERY 5': /wrong number/,
    'XSCHEDULE s NAME a CRON @daily TZ UTC': /wrong number/,
    'XSCHEDULE new NAME a CRON daily n 1': /invalid cron expression: expected 5 or 6 fields/,
    'XSCHEDULE s NAME a CRON @daily TZ BST n 1': /expected a name such as Europe\/Berlin/,
    'XSCHEDULE s NAME a CRON @daily TZ Mars/Olympus n 1': /unknown time zone 'Mars\/Olympus'/,
    'XUNSCHEDULE s NAME': /wrong number/,
    [`XUNSCHEDULE s ${token} more`]: /wrong number/,
    'XSCHEDULED s NAME a COUNT 1': /syntax/,
    'XSCHEDULED s NAMES COUNT 1001': /COUNT must be/,
    'XCFGRESTORE s NAMED 1-1 b often n 1': /a rule is/,
    [`XCFGRESTORE s NAMED ${token} b  n 1`]: /in use/,
    [`XCFGRESTORE s REPEAT ${token} 5`]: /not that of a repeating/,
  }
  for (const [line, error] of Object.entries(errors)) await t.rejects(f.run(line), error, line.slice(0, 60))
  await t.rejects(f.client.call('XCFGRESTORE', 's', 'NAMED', '1-1', 'b', 'CRON UTC 0 0 30 2 *', 'n', 1), /never/)
  t.equal(await f.run('DEBUG DIGEST'), digest)
})
