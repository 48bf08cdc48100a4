// XSCHEDULE … IDMP: a command that is sent again gets the first token.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { until } from '../replication/harness.js'
import { RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { START_MS, TimerFixture } from './timer-fixture.js'

t.test('the first token comes back while the entry waits, and after it was added or cancelled', async t => {
  const f = await TimerFixture.start(t)
  const send = (id: string) => f.run(`XSCHEDULE s IDMP ${id} IN 100 n ${id.replace(' ', '/')}`)
  const ids = ['a bc', 'ab c', 'a b']
  const tokens = await Promise.all(ids.map(send))
  t.equal(new Set(tokens).size, 3)
  t.equal(await f.run('XSCHEDULE s IDMP a bc AT 5 other fields'), tokens[0])
  await f.run(`XUNSCHEDULE s ${tokens[2]}`)
  f.pass(100)
  await f.replay()
  t.same(await Promise.all(ids.map(send)), tokens)
  f.pass(100)
  t.equal(await f.contents('s'), 'a/bc ab/c')
})

t.test('an ID counts for IDMP-DURATION after the due time or the command, whichever is later', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s IDMP-DURATION 2 IDMP-MAXSIZE 1')
  const send = () => Promise.all(['past AT 1', 'future IN 5000'].map(args => f.run(`XSCHEDULE s IDMP p ${args} n 1`)))
  const first = await send()
  f.pass(1999)
  t.same(await send(), first)
  f.pass(1)
  t.same(await send(), ['1-3', first[1]])
  f.pass(1500)
  t.same(await send(), ['1-3', first[1]], 'the end of the first receipt does not remove the second')
  f.pass(3499)
  t.equal((await send())[1], first[1])
  f.pass(1)
  t.equal((await send())[1], `${START_MS + 12_000}-5`)
  await f.replay()
})

t.test('the timer frees the expired IDs of an unloaded stream', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s IDMP-DURATION 1; XCFGSET s MAXBYTES 0 DROP ANY')
  await f.repeat(3000, 'XSCHEDULE s IDMP p # IN 0 n 1')
  f.pass(0)
  f.pass(200)
  const before = Number(await f.run('MEMORY USAGE s'))
  await unloadEverything(f.server)
  await until('no timer is left', async () => (f.pass(2000), (await f.info('timers')) === 0))
  t.ok(Number(await f.run('MEMORY USAGE s')) < before - 3000 * 16)
  await f.replay()
})

t.test('a replica forgets only what its primary does, and knows the rest after its promotion', SLOW, async t => {
  const [primary, replica] = await Promise.all([0, 1].map(() => TimerFixture.start(t, { shutdownTimeout: 0 })))
  const isEqual = async () => (await primary.run('DEBUG DIGEST')) === (await replica.run('DEBUG DIGEST').catch(String))
  const send = (f: TimerFixture, id: string) => f.run(`XSCHEDULE s IDMP p ${id} IN 500000 n 1`)
  const copied = await send(primary, 'copied')
  await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
  await until('the replica has the copy', isEqual)
  const shipped = await send(primary, 'shipped')
  await primary.run('XSCHEDULE s IDMP p forgotten IN 0 n 1')
  primary.pass(200_000)
  await until('the replica has the journal', isEqual)
  await replica.run('REPLICAOF NO ONE')
  t.same([await send(replica, 'copied'), await send(replica, 'shipped')], [copied, shipped])
  t.match(await send(replica, 'forgotten'), /-4$/)
})

t.test('kill -9 keeps the token', SLOW, async t => {
  const dir = tempDir(t)
  const replies = new Set<string>()
  for (let run = 0; run < 2; run++) {
    const server = await startServer({ dir })
    t.teardown(() => server.kill9())
    const client = await RespClient.connect(server.port)
    replies.add(await client.text(...'XSCHEDULE s IDMP p 1 IN 900000 n 1'.split(' ')))
    client.close()
    await server.kill9()
  }
  t.match([...replies].join(), /^\$\d+\r\n\d+-1\r\n$/)
})

t.test('bad arguments change nothing', async t => {
  const f = await TimerFixture.start(t)
  const digest = 'a'.repeat(32)
  await t.rejects(f.client.call('XSCHEDULE', 's', 'IDMP', '', 'i', 'IN', 1, 'n', 1), /producer/i)
  await t.rejects(f.client.call('XSCHEDULE', 's', 'IDMP', 'p', '', 'IN', 1, 'n', 1), /idempotent/i)
  await t.rejects(f.run('XSCHEDULE s IDMP p IN 1 n 1'), /needs IN ms or AT/)
  await t.rejects(f.run('XSCHEDULE s IDMP p i IN 1'), /wrong number/)
  await t.rejects(f.run('XSCHEDULE s IDMP p i IN'), /ERR/)
  await t.rejects(f.run('XCFGRESTORE s RECEIPT xyz 1-1 5'), /hexadecimal/)
  await t.rejects(f.run(`XCFGRESTORE s RECEIPT ${digest} 1-1 -5`), /expiry/)
  await t.rejects(f.run('XCFGRESTORE s FORGET 0'), /FORGET must be/)
  t.equal(await f.run('EXISTS s'), 0)
})
