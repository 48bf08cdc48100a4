// Policies must not lose, strand or expose entries where they meet other features.

import t from 'tap'
import { StepDriver } from '../../../src/exec/scheduler/step-driver.js'
import { countCalls } from '../../support/light-spies.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { findRedisServer, startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import { groupRig } from './group-rig.js'
import { START_MS, TimerFixture } from './timer-fixture.js'

t.test('dead letters give no access that the user lacks', async t => {
  const { call, connect, info } = await groupRig(t, 'DEADLETTER dead', 'a')
  const user = connect()
  await call('ACL SETUSER u on nopass +@all %W~s ~mine')
  await user('AUTH u x')
  t.match(await user('XCFGSET s GROUP g DEADLETTER mine'), /^NOPERM/)
  t.equal(await user('XCFGSET s GROUP g MAXDELIVER 3'), 'OK')
  t.hasStrict(await info(), { deadletter: 'dead' })
  await call('ACL SETUSER u resetkeys %R~s ~mine -xcfgset')
  t.match(await user('COPY s mine'), /^NOPERM/)
  await call('ACL SETUSER u %W~dead')
  t.equal(await user('COPY s mine'), 1)
})

t.test('a redriven entry survives DUMP, and does not hide a new entry with its ID', async t => {
  const { call, read, block } = await groupRig(t, 'DEADLETTER dead', 'ab')
  await read()
  await call('XNACK s g FATAL IDS 2 1 2')
  for (const line of ['DEL s', 'XGROUP CREATE s g 0 MKSTREAM', 'XCFGSET s GROUP g DEADLETTER dead']) await call(line)
  t.equal(await call('XREDRIVE s g'), 2)
  await call.redis.restore('s', 0, await call.redis.dumpBuffer('s'), 'REPLACE')
  for (const line of ['XADD s 1 k a', 'XADD s 2 k other']) await call(line)
  t.same(await read(), [1, 2])
  const { reply } = await block('bob')
  await call('XACK s g 1 2')
  t.same(await reply, [2])
})

t.test('what DROP ANY removes leaves the backlog without a reader, and redriven copies stay', async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(4, 'XADD s # n #')
  await f.run(`XGROUP CREATE s g 0; XCFGSET s GROUP g DEADLETTER dead; XREADGROUP GROUP g c STREAMS s >;
    XNACK s g FATAL IDS 1 1; XREDRIVE s g; XCFGSET s GROUP g DEADLETTER NONE MAXPENDING 1;
    XNACK s g FATAL IDS 1 2; XNACK s g FAIL IDS 1 3 DELAY 9000000; XCFGSET s MAXLEN 0 DROP ANY`)
  f.pass(100)
  await f.replay()
  t.has(await f.config('s'), { backlog: 1 })
  t.same(await f.run('XREADGROUP GROUP g c STREAMS s >'), [['s', [['1-0', ['n', '1']]]]])
})

t.test('a work queue keeps its entries while it has no group', async t => {
  const f = await TimerFixture.start(t)
  for (const [commands, left] of [
    ['XADD s 1 n 1; XADD s 2 n 2; XADD s * n 3; XCFGSET s MAXLEN 0', '1 2 3'],
    ['XGROUP CREATE s g 1', '2 3'],
    ['XGROUP DESTROY s g', '2 3'],
    ['XCFGSET s MAXBYTES 1', '3'],
    ['XCFGSET s DROP ANY', ''],
  ]) {
    await f.run(commands)
    f.pass(100)
    t.equal(await f.contents('s'), left, commands)
  }
})

t.test('a timer that has just fallen due overtakes a backlog', async t => {
  const f = await TimerFixture.start(t)
  const use = 'XADD s# 1 n #; XGROUP CREATE s# g 0; XREADGROUP GROUP g c STREAMS s# >'
  await f.repeat(100, `${use}; XCFGSET s# GROUP g ACKWAIT 10 MAXDELIVER 1 DEADLETTER dead`)
  await f.run('XSCHEDULE dead IN 5000 n recent')
  f.pass(5000)
  const order = (await f.contents('dead')).split(' ')
  t.same([order[0], order.length], ['recent', 101])
})

t.test('a delay counts from the wall clock, not from the time cached for commands', async t => {
  const f = await TimerFixture.start(t)
  await f.run('PING')
  const { timers } = queuesOf(f.server.keyspace)
  const { onSooner } = timers
  timers.onSooner = () => {
    timers.onSooner = onSooner
    f.clock.advance(7)
  }
  const tokens = await f.run('MULTI; XSCHEDULE s IN 100 n 1; XSCHEDULE s IN 100 n 2; EXEC')
  t.same(tokens, [`${START_MS + 100}-1`, `${START_MS + 107}-2`])
})

t.test('concurrent redrives yield in a long shared target, and take each letter once', async t => {
  const { call, connect, read } = await groupRig(t, 'DEADLETTER dead', 'abc')
  await read()
  for (const id of [1, 2, 3]) {
    await Promise.all(Array.from({ length: 100 }, () => call(`XADD dead * other ${'x'.repeat(8000)}`)))
    await call(`XNACK s g FATAL IDS 1 ${id}`)
  }
  const other = connect()
  await other('PING')
  const steps = countCalls(t, StepDriver.prototype, 'resume')
  const counts = (await Promise.all([call, other].map(send => send('XREDRIVE s g COUNT 2')))) as number[]
  t.same([counts.sort(), await call('XLEN dead'), await read()], [[1, 2], 300, [1, 2, 3]])
  t.ok(steps.count > 2)
})

const skip = findRedisServer() === undefined && 'no redis-server'
t.test('entries that a policy holds do not make a DUMP too new for Redis', { skip }, async t => {
  const { call, read, pass } = await groupRig(t, 'ACKWAIT 10 ORDERBY k', 'aa')
  await call('CONFIG SET repl-redis-version 7.0 repl-allow-loss yes')
  const [type] = await call.redis.dumpBuffer('s')
  await read()
  pass(10)
  const redis = await startRedisServer()
  t.teardown(() => redis.stop())
  const client = await RespClient.connect(redis.port)
  t.teardown(() => client.close())
  const dump = await call.redis.dumpBuffer('s')
  t.equal(dump[0], type)
  t.match(await client.text('RESTORE', 's', 0, dump), '+OK')
  t.match(await client.text('XAUTOCLAIM', 's', 'g', 'c', 60_000, 0, 'JUSTID'), /1-0.*2-0/s)
})
