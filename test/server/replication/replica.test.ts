// What clients see of a replica and its primary.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { Config } from '../../../src/config/config.js'
import { NEEDS_OPENSSL, startTlsServer } from '../../unit/net/tls/fixture.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { assertSameState } from '../../fault/simulation/state.js'
import { caughtUp, info, Proxy, startNode, until, words } from './harness.js'

const READ_ONLY = "-READONLY You can't write against a read only replica."

const primary = await startNode(t)
const replica = await startNode(t, { notifyKeyspaceEvents: 'tE', streamNodeMaxEntries: 3 })
const proxy = await Proxy.start(t, primary.port)
const settle = (): Promise<void> => caughtUp(primary.client, replica.client)
const linkIsDown = (): Promise<unknown> =>
  until('the link is down', async () => (await info(replica.client)).master_link_status === 'down')

t.test('a full sync replaces the data, and ends the waits of the former primary', async t => {
  await primary.say('XADD s 1-1 f v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >')
  await primary.client.text(
    'FUNCTION',
    'LOAD',
    "#!lua name=l\nredis.register_function{function_name='f', callback=function() return 7 end, flags={'no-writes'}}",
  )
  await replica.say('SET old 1', 'WATCH old')
  const popped = (await replica.connect()).text('BLPOP', 'list', 0)
  await until('it blocks', () => replica.server.blockedCount === 1)
  await replica.follow(primary, proxy)
  t.match(await popped, /^-UNBLOCKED/)
  t.equal(await replica.say('MULTI', 'EXEC', 'GET old', 'XPENDING s g', 'FCALL f 0'), 'OK nil nil 1 1-1 1-1 c 1 7')
})

t.test('ROLE, INFO and CLIENT LIST', async t => {
  // Writes from before the replica came may share a record. Later ones do not.
  const offset = Number((await info(primary.client)).master_repl_offset) + 2
  await primary.say('SET counted 1', 'DEL counted')
  t.equal(await primary.say('WAIT 1 0', 'ROLE'), `1 master ${offset} 127.0.0.1 ${replica.port} ${offset}`)
  t.equal(await replica.say('ROLE'), `slave 127.0.0.1 ${proxy.port} connected ${offset}`)
  const ours = await info(primary.client)
  t.match(ours.slave0, `ip=127.0.0.1,port=${replica.port},state=online,offset=${offset},lag=`)
  t.has(await info(replica.client), { role: 'slave', master_replid: ours.master_replid, slave_priority: '100' })
  t.match(await replica.say('CLIENT LIST TYPE master'), / flags=M/)
  t.match(await replica.say(`SLAVEOF 127.0.0.1 ${proxy.port}`), /^OK Already connected/)
})

t.test('writes are refused in every form', async t => {
  for (const command of [
    'SET k v',
    'XREADGROUP GROUP g c STREAMS s >',
    'FLUSHALL',
    `EVAL "redis.call('DEL', 's')" 0`,
  ]) {
    t.match(await replica.say(command), READ_ONLY)
  }
  t.match(await replica.say('MULTI', 'DEL s', 'EXEC'), `OK ${READ_ONLY} -EXECABORT`)
  t.match(await replica.say('WAIT 0 0'), /cannot be used with replica/)
  t.equal(await replica.say('REPLICAOF "a\\r\\nb" 1'), '-ERR Invalid master host')
})

t.test('a change reaches blocked readers, WATCH, tracking and subscribers', async t => {
  const [reader, tracker, subscriber] = [await replica.connect(), await replica.connect(), await replica.connect()]
  await tracker.lines(['HELLO 3', 'CLIENT TRACKING ON', 'XLEN s'])
  await subscriber.lines(['SUBSCRIBE __keyevent@0__:xadd', 'SUBSCRIBE news', 'SSUBSCRIBE shard'])
  await replica.say('WATCH s')
  const read = reader.text('XREAD', 'BLOCK', 0, 'STREAMS', 's', '$')
  await until('it blocks', () => replica.server.blockedCount === 1)
  await primary.say('XADD s 2-1 f w', 'XDEL s 2-1', 'PUBLISH news hello', 'SPUBLISH shard hi')
  t.equal(words(await read), 's 2-1 f w')
  t.equal(words(await tracker.reply()), 'invalidate s')
  for (const message of ['message __keyevent@0__:xadd s', 'message news hello', 'smessage shard hi']) {
    t.equal(words(await subscriber.reply()), message)
  }
  t.equal(await replica.say('MULTI', 'EXEC'), 'OK nil')
})

t.test('pipelined commands of one millisecond are separate steps on a replica', async t => {
  const clock = new FakeClock(Date.now())
  const frozen = await startInProcess(t, tempDir(t), { shutdownTimeout: 0 }, undefined, { clock })
  const [writer, follower] = [await frozen.connect(), await startNode(t)]
  await follower.say(`REPLICAOF 127.0.0.1 ${frozen.port}`)
  await caughtUp(writer, follower.client)
  const read = (await follower.connect()).text('XREAD', 'BLOCK', 0, 'STREAMS', 's', '0')
  await until('it blocks', () => follower.server.blockedCount === 1)
  await writer.lines(['XADD s MAXLEN 1 1-1 f v', 'XADD s MAXLEN 1 2-1 f w'])
  t.equal(words(await read), 's 1-1 f v')
})

t.test('an expired key is hidden until the primary deletes it', async t => {
  await primary.say('DEBUG SET-ACTIVE-EXPIRE 0', 'SET brief v PX 1')
  await settle()
  await until('it is hidden', async () => (await replica.say('GET brief')) === 'nil')
  t.equal(await replica.say('KEYS *', 'SCAN 0', 'DBSIZE'), 's 0 s 2')
  await primary.say('DEBUG SET-ACTIVE-EXPIRE 1', 'GET brief', 'WAIT 1 0')
  t.equal(await replica.say('DBSIZE'), '1')
})

t.test('so is an expired hash field', async t => {
  await primary.say('DEBUG SET-ACTIVE-EXPIRE 0', 'HSET h brief 1 lasting 2', 'HPEXPIRE h 1 FIELDS 1 brief', 'WAIT 1 0')
  await until('it is hidden', async () => (await replica.say('HGET h brief')) === 'nil')
  t.equal(
    await replica.say('HGETALL h', 'HSCAN h 0', 'HEXISTS h brief', 'HTTL h FIELDS 1 brief'),
    'lasting 2 0 lasting 2 0 -2',
  )
  await primary.say('DEBUG SET-ACTIVE-EXPIRE 1', 'DEL h')
})

t.test("the primary's write settings hold across the replica's checkpoints and restarts", async t => {
  for (let i = 0; i < 3; i++) {
    await primary.say(...Array<string>(10).fill('XADD nodes * f v'), 'WAIT 1 0')
    await replica.say(i === 1 ? 'DEBUG LOADAOF' : 'DEBUG RELOAD')
  }
  await settle()
  t.doesNotThrow(() => assertSameState(replica.server, primary.server))
  t.equal((await info(primary.client)).sync_full, '1')
})

t.test('WAIT and WAITAOF count the replicas that have the writes', async t => {
  t.equal(await primary.say('SET k 1', 'WAITAOF 1 1 0', 'WAIT 2 1'), 'OK 1 1 1')
  await replica.say('CLIENT PAUSE 600000 WRITE')
  t.equal(
    await primary.say('SET k 2', 'WAIT 1 20', 'WAITAOF 1 0 0', 'MULTI', 'WAIT 1 0', 'EXEC'),
    'OK 0 1 0 OK QUEUED 0',
  )
  const waited = primary.say('WAIT 1 0')
  t.equal(await replica.say('GET k', 'CLIENT UNPAUSE'), '1 OK')
  t.equal(await waited, '1')
})

t.test('WAITAOF does not count a replica that has the writes and has not synced them', async t => {
  const policy = (await replica.say('CONFIG GET appendfsync')).split(' ')[1]
  await replica.say('CONFIG SET appendfsync no')
  t.match(await primary.say('SET k 2', 'WAIT 1 0', 'MULTI', 'WAITAOF 0 1 0', 'EXEC'), /^OK 1 OK QUEUED \d 0$/)
  t.match(await primary.say('WAITAOF 0 1 0'), /^\d 1$/)
  await replica.say(`CONFIG SET appendfsync ${policy}`)
})

t.test('min-replicas-to-write and replica-serve-stale-data follow the link', async t => {
  t.equal(
    await primary.say('CONFIG SET min-replicas-to-write 1 min-replicas-max-lag 999', 'SET k 3', 'WAIT 1 0'),
    'OK OK 1',
  )
  proxy.cut()
  await linkIsDown()
  await until('the primary notices', async () => (await info(primary.client)).min_slaves_good_slaves === '0')
  t.match(await primary.say('SET k 4'), /^-NOREPLICAS/)
  t.equal(await primary.say('CONFIG SET min-replicas-max-lag 0', 'SET k 4'), 'OK OK')
  t.equal(await replica.say('GET k', 'CONFIG SET replica-serve-stale-data no'), '3 OK')
  for (const command of ['GET k', 'EVAL "return 1" 0']) t.match(await replica.say(command), /^-MASTERDOWN/)
  proxy.target = primary.port
  await settle()
  t.equal(await replica.say('GET k'), '4')
})

t.test('a silent link times out and resumes', async t => {
  await replica.say('CONFIG SET repl-timeout 1')
  proxy.filter = () => Buffer.alloc(0)
  await primary.say('SET k 5')
  await linkIsDown()
  t.equal((await info(replica.client)).master_link_last_error, 'timeout')
  await replica.say('CONFIG SET repl-timeout 60')
  proxy.filter = bytes => bytes
  proxy.cut(primary.port)
  await settle()
  t.equal(await replica.say('GET k'), '5')
})

t.test('passwords', async t => {
  await primary.say('ACL SETUSER copier on >secret +psync +replconf')
  t.equal(await replica.say('CONFIG SET masteruser copier masterauth wrong', 'CLIENT KILL TYPE master'), 'OK 1')
  await until('it is refused', async () => /WRONGPASS/.test((await info(replica.client)).master_link_last_error))
  await replica.say('CONFIG SET masterauth secret')
  await settle()
  t.match(await primary.say('CLIENT LIST TYPE replica'), /user=copier/)
})

t.test('a writable replica keeps following, and is copied anew after a restart', async t => {
  t.equal(await replica.say('CONFIG SET replica-read-only no', 'SET local 1'), 'OK OK')
  proxy.cut(primary.port)
  await primary.say('LPUSH local x', 'SET k 6', 'WAIT 1 0')
  t.equal(await replica.say('MGET k local'), '6 1')
  t.equal((await info(primary.client)).sync_full, '1')
  await replica.say('DEBUG LOADAOF')
  await settle()
  t.equal(await replica.say('TYPE local', 'CONFIG SET replica-read-only yes'), 'list OK')
})

t.test('expiry and delivery timers start at promotion', async t => {
  primary.server.timers.manual = true
  await primary.say(
    'FLUSHALL',
    'DEBUG SET-ACTIVE-EXPIRE 0',
    'MULTI',
    'XSCHEDULE s IN 1 f v',
    'SET brief v PX 1',
    'EXEC',
    'WAIT 1 0',
  )
  await until('both are due', async () => (await replica.say('GET brief')) === 'nil')
  replica.server.timers.runDue()
  t.equal(await replica.say('XLEN s', 'DBSIZE'), '0 2')
  t.equal(await replica.say('MULTI', 'SLAVEOF NO ONE', 'EXEC'), 'OK QUEUED OK')
  await until('both have happened', async () => (await replica.say('XLEN s', 'DBSIZE')) === '1 1')
  t.equal(await replica.say('SET k 7', 'DEBUG LOADAOF', 'GET k', 'XLEN s'), 'OK OK 7 1')
})

t.test('a write in the transaction that promotes replaces an expired key, also in the journal', async t => {
  proxy.cut()
  await replica.say('CONFIG SET replica-serve-stale-data yes')
  await replica.say('MULTI', 'SET stale v PX 1', `REPLICAOF 127.0.0.1 ${proxy.port}`, 'EXEC')
  await until('it is hidden', async () => (await replica.say('GET stale')) === 'nil')
  await replica.say('MULTI', 'REPLICAOF NO ONE', `EVAL "redis.call('LPUSH', 'stale', 'x')" 0`, 'EXEC')
  t.equal(await replica.say('DEBUG LOADAOF', 'LRANGE stale 0 -1'), 'OK x')
})

t.test('consumers get a whole CONSUMERTTL after a promotion', async t => {
  const clock = new FakeClock(Date.now())
  const { server, connect } = await startInProcess(t, tempDir(t), { shutdownTimeout: 0 }, undefined, { clock })
  const client = await connect()
  server.timers.manual = true
  const consumersAfter = async (ms: number): Promise<string> => {
    clock.advance(ms)
    server.timers.runDue()
    return words(await client.text('XINFO', 'CONSUMERS', 's', 'g'))
  }
  await client.lines(['XGROUP CREATE s g 0 MKSTREAM', 'XGROUP CREATECONSUMER s g c'])
  await client.lines(['XCFGSET s GROUP g CONSUMERTTL 100'])
  clock.advance(1000)
  await client.lines(['MULTI', `REPLICAOF 127.0.0.1 ${proxy.port}`, 'REPLICAOF NO ONE', 'EXEC'])
  t.match(await consumersAfter(99), /^name c /)
  t.equal(await consumersAfter(1), '')
})

t.test('TLS', NEEDS_OPENSSL, async t => {
  const secure = await startTlsServer(t, { shutdownTimeout: 0 })
  const client = secure.open()
  const values = { ...secure.files, tlsReplication: true, replicaof: `127.0.0.1 ${secure.port}` }
  await client.text('SET', 'copied', 1)
  const follower = await startNode(t, values)
  await client.lines(['WAIT 1 0', 'SET streamed 2', 'WAIT 1 0'])
  t.equal(await follower.say('MGET copied streamed'), '1 2')
})

t.test('CONFIG REWRITE keeps the role', async t => {
  const file = join(tempDir(t), 'millrace.conf')
  writeFileSync(file, '')
  const config = Config.fromCommandLine([file])
  for (const role of [`127.0.0.1 ${proxy.port}`, '']) {
    await replica.say(`REPLICAOF ${role || 'NO ONE'}`)
    config.setReplicaOf(replica.server.config.values.replicaof)
    config.rewrite()
    t.equal(Config.fromCommandLine([file]).values.replicaof, role)
  }
})
