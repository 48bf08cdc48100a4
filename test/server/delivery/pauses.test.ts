// Timers and wake-ups while the server is paused or stalled.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { info, startNode, until } from '../replication/harness.js'
import { groupRig, numbersOf } from './group-rig.js'
import { timedQueues } from './timed-queues.js'

for (const { name, policy, setup, claim = '' } of [
  { name: 'a backoff', policy: 'BACKOFF 20 20', setup: 'XNACK s g FAIL IDS 1 1-0' },
  { name: 'XNACK DELAY', policy: '', setup: 'XNACK s g FAIL IDS 1 1-0 DELAY 20' },
  { name: 'CLAIM', policy: '', setup: 'PING', claim: ' CLAIM 20' },
  { name: 'ACKWAIT', policy: 'ACKWAIT 20', setup: 'PING' },
  { name: 'CONSUMERTTL', policy: 'CONSUMERTTL 20', setup: 'PING' },
  { name: 'a dead letter', policy: 'ACKWAIT 20 MAXDELIVER 1 DEADLETTER dead MAXPENDING 1', setup: 'XADD s 2-0 k a' },
  { name: 'XSCHEDULE', policy: '', setup: 'XSCHEDULE s IN 20 k a' },
]) {
  t.test(`${name} delivers nothing during a pause, and does after it`, async t => {
    const { server, call, read, pass, block } = await groupRig(t, policy, 'a')
    await read()
    await call(setup)
    const { reply } = await block(`bob${claim}`)
    await call('CLIENT PAUSE 1000000 WRITE')
    const digest = await call('DEBUG DIGEST')
    pass(1000)
    // Lets the reader's own timer come up; a slow machine only makes the test less strict.
    await sleep(60)
    t.same([await call('DEBUG DIGEST'), server.blockedCount], [digest, 1])
    await call('CLIENT UNPAUSE')
    pass(100)
    t.equal((await reply).length, 1)
  })
}

t.test('timers that fall due during FAILOVER are left to the new primary', SLOW, async t => {
  const [primary, replica] = [await startNode(t), await startNode(t)]
  await replica.follow(primary)
  await replica.say('CLIENT PAUSE 1000000 WRITE')
  const dueMs = 300
  const queues = timedQueues('s', dueMs)
  const readers = await Promise.all(queues.map(() => primary.connect()))
  await primary.say(...queues.flatMap(({ setup }) => setup))
  const replies = queues.map(({ read }, i) => readers[i].text(...read.split(' ')))
  await until('all have read', async () => (await primary.say('INFO commandstats')).includes('xreadgroup:calls=8,'))
  t.equal(await primary.say(`FAILOVER TO 127.0.0.1 ${replica.port}`), 'OK')
  const { master_repl_offset } = await info(primary.client)
  await sleep(dueMs + 200)
  t.has(await info(primary.client), { master_repl_offset, master_failover_state: 'waiting-for-sync' })
  await replica.say('CLIENT UNPAUSE')
  await until('the roles are swapped', async () => (await info(replica.client)).role === 'master')
  for (const [i, { key, read }] of queues.entries()) {
    // On a slow machine, a reader is served before the pause.
    const reply = await replies[i]
    t.match(reply.startsWith('-UNBLOCKED') ? await replica.client.text(...read.split(' ')) : reply, `\r\n${key}\r\n`)
  }
})

t.test('a pause is not charged to a worker', async t => {
  const { call, read, pass, info } = await groupRig(t, 'ACKWAIT 100 CONSUMERTTL 200', 'ab')
  await read()
  pass(60)
  await call('CLIENT PAUSE 1000000 WRITE')
  pass(5000)
  await call('CLIENT UNPAUSE')
  pass(39)
  t.equal(await call('XACK s g 1-0'), 1)
  t.hasStrict(await info(), { 'timed-out': 0, 'consumers-expired': 0 })
  pass(1)
  t.hasStrict(await info(), { 'timed-out': 1, 'consumers-expired': 0 })
  pass(100)
  t.hasStrict(await info(), { 'consumers-expired': 1 })
})

t.test('nor is a stall, even if a read comes before the timer', async t => {
  const { server, clock, call, read, pass, info } = await groupRig(t, 'ACKWAIT 1000 CONSUMERTTL 1000', 'a')
  await read()
  pass(0)
  const runs = server.timers.counters.get('timer-runs')
  clock.advance(60_000)
  t.same(numbersOf(await call('XREADGROUP GROUP g bob STREAMS s >')), [])
  while (server.timers.counters.get('timer-runs') === runs) await sleep(5)
  t.hasStrict(await info(), { 'in-flight': 1, 'consumers-expired': 0 })
  pass(1000)
  t.hasStrict(await info(), { 'timed-out': 1, 'consumers-expired': 2 })
})
