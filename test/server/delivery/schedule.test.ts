import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { until } from '../replication/harness.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import { unloadEverything } from '../../support/unload.js'
import { START_MS, TimerFixture } from './timer-fixture.js'

t.test('an entry is added once, when due, in order of time and then of scheduling', async t => {
  const f = await TimerFixture.start(t)
  await f.run(`XSCHEDULE s AT ${START_MS + 200} n c; XSCHEDULE s IN 100 n a; XSCHEDULE s AT ${START_MS + 100} n b m x`)
  t.has(await f.config('s'), { scheduled: 3, 'next-due': START_MS + 100 })
  f.pass(99)
  await f.replay()
  t.equal(await f.contents('s'), '')
  f.pass(1)
  t.same(await f.run('XRANGE s - +'), [
    [`${START_MS + 100}-0`, ['n', 'a']],
    [`${START_MS + 100}-1`, ['n', 'b', 'm', 'x']],
  ])
  await f.replay()
  f.clock.step(-1000)
  f.pass(1099)
  t.equal(await f.contents('s'), 'a b', 'the wall clock decides')
  await unloadEverything(f.server)
  f.pass(1)
  t.equal(await f.contents('s'), 'a b c')
  t.has(await f.config('s'), { scheduled: 0, 'next-due': null, 'scheduled-added': 3 })
  t.equal(await f.info('timers'), 0)
})

t.test('tokens cancel entries and page through them', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const token = (n: number) => `${START_MS + n}-${n}`
  t.equal(await f.repeat(1000, 'XSCHEDULE s IN # n #'), token(1000))
  t.equal(await f.run(`XUNSCHEDULE s ${token(2)}`), 1)
  t.equal(await f.run(`XUNSCHEDULE s ${token(2)}`), 0)
  t.equal(await f.run(`XUNSCHEDULE missing ${token(2)}`), 0)
  t.same(await f.run(`XSCHEDULED s AFTER ${token(1)} COUNT 1`), [[token(3), START_MS + 3, ['n', '3']]])
  t.equal(((await f.run('XSCHEDULED s')) as unknown[]).length, 100)
  t.same(await f.run(`XSCHEDULED s AFTER ${token(1000)}`), [])
  f.pass(1000)
  t.equal(await f.run(`XUNSCHEDULE s ${token(1)}`), 0)
  t.equal(await f.run('XLEN s'), 999)
  await f.replay()
})

t.test('empty, binary and large values arrive unchanged', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const fields = [Buffer.alloc(0), Buffer.from('\r\n\0\xff', 'latin1'), Buffer.from('big'), Buffer.alloc(12 << 20, 7)]
  await f.client.call('XSCHEDULE', ['s', 'IN', 1, ...fields])
  await f.replay()
  await unloadEverything(f.server)
  f.pass(1)
  const [[, found]] = await f.client.xrangeBuffer('s', '-', '+')
  t.ok(fields.every((field, i) => field.equals(found[i])))
})

t.test('bad input changes nothing', async t => {
  const f = await TimerFixture.start(t)
  const digest = await f.run('SET text 1; XSCHEDULE s AT 5 n 1; XGROUP CREATE s g 0; DEBUG DIGEST')
  for (const [command, error] of Object.entries({
    'XSCHEDULE new IN -1 n 1': /IN must be an integer from 0/,
    'XSCHEDULE new AT 1.5 n 1': /AT must be an integer/,
    'XSCHEDULE new IN 281474976710655 n 1': /due time/,
    'XSCHEDULE new ON 1 n 1': /needs IN ms or AT/,
    'XSCHEDULE new IN 1 n 1 m': /wrong number/,
    'XSCHEDULE text IN 1 n 1': /WRONGTYPE/,
    'XUNSCHEDULE s 999999999999999-1': /invalid token/,
    'XSCHEDULED s AFTER': /invalid token/,
    'XSCHEDULED s COUNT 0': /COUNT must be/,
    'XCFGRESTORE s COUNTER sequence 0': /cannot decrease/,
    'XCFGRESTORE s COUNTER other 0': /must be one of/,
    'XCFGRESTORE s SCHEDULED 5-1 n 2': /in use/,
    'XCFGSET s MAXLEN 1 MAXLEN 2': /given twice/,
    'XCFGSET s IDMP-MAXSIZE 5 MAXAGE -1': /MAXAGE must be/,
    'XCFGSET s MAXBACKLOG 0': /from 1/,
    'XCFGSET s MAXLEN 1 DROP ALL': /ACKED, ANY or NONE/,
    'XCFGSET s FSYNC': /needs a value/,
    'XCFGSET s ACKWAIT 5': /group option/,
    'XCFGSET s MAXLEN 1 GROUP g ACKWAIT 5': /separate commands/,
    'XCFGSET s MAXLEN 1 OTHER 1': /option 'OTHER'/,
    'XCFGRESTORE s GROUP g HELD 1 NEW 0 c r': /not pending/,
    'XCFGRESTORE s GROUP g HELD 1 DEAD 5 c r': /due time/,
    'XCFGRESTORE s GROUP g REDRIVEN 1 n': /wrong number/,
    'XCFGSET new MAXLEN 1': /no such key/,
  })) {
    await t.rejects(f.run(command), error, command)
  }
  t.equal(await f.run('DEBUG DIGEST'), digest)
})

t.test('timers follow their stream, also through replay', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const cases: [change: string, places: string[]][] = [
    ['RENAME s r', ['0 r']],
    ['COPY s r DB 1', ['0 s', '1 r']],
    ['MOVE s 1', ['1 s']],
    ['SWAPDB 0 1', ['1 s']],
    ['XSCHEDULE r IN 5 n other; RENAME s r', ['0 r']],
    ['DEL s; XGROUP CREATE s g 0 MKSTREAM', []],
    ['FLUSHDB; XGROUP CREATE s g 0 MKSTREAM', []],
    ['PEXPIRE s 5', []],
    ["EVAL return(redis.call('RESTORE','s',0,redis.call('DUMP','s'),'REPLACE')) 0", ['0 s']],
  ]
  for (const replayed of [false, true]) {
    for (const [change, places] of cases) {
      await f.run('FLUSHALL; SELECT 0; XSCHEDULE s IN 10 n due')
      if (replayed) await unloadEverything(f.server)
      await f.run(change)
      if (replayed) await f.run('DEBUG LOADAOF')
      f.pass(10)
      for (const place of ['0 s', '0 r', '1 s', '1 r']) {
        await f.run(`SELECT ${place[0]}`)
        t.equal(await f.contents(place[2]), places.includes(place) ? 'due' : '', `${change}: ${place}`)
      }
      t.equal(await f.info('timers'), 0)
    }
  }
  await f.run('FLUSHALL')
  while (f.server.keyspace.lazyFreeSome(100));
  t.equal(await f.info('streams'), 0)
})

t.test('nothing is added while writes are paused', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XSCHEDULE s IN 1 n a; CLIENT PAUSE 1000000 WRITE')
  f.pass(5)
  t.equal(await f.contents('s'), '')
  await f.run('CLIENT UNPAUSE')
  t.equal(await f.info('timer_lag_ms'), 4)
  f.pass(0)
  t.equal(await f.contents('s'), 'a')
})

t.test('without room for their copy, entries wait and retention goes on', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XADD s 1700000000000 n old; XCFGSET s MAXAGE 5000; XSCHEDULE s IN 1 n a')
  const { restore } = t.capture(f.server.durability.disk, 'refusal', use =>
    use === 'move' ? 'MISCONF no space' : undefined,
  )
  f.pass(100)
  t.equal(await f.contents('s'), '')
  restore()
  f.pass(1000)
  t.equal(await f.contents('s'), 'a')
})

t.test('with room for some of the due entries, they move in parts', async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(10, `XSCHEDULE s IN 1 n ${'x'.repeat(1000)}`)
  f.server.durability.disk.refusal = (use, bytes, planned = 0) =>
    use === 'move' && planned + bytes > 4000 ? 'MISCONF no space' : undefined
  f.pass(100)
  t.equal(await f.run('XLEN s'), 10)
})

t.test('a replica applies outcomes, and runs timers only after its promotion', SLOW, async t => {
  const [primary, replica] = await Promise.all([0, 1].map(() => TimerFixture.start(t, { shutdownTimeout: 0 })))
  const isEqual = async () => (await primary.run('DEBUG DIGEST')) === (await replica.run('DEBUG DIGEST').catch(String))
  await primary.run('XSCHEDULE copied IN 10 n a; XSCHEDULE copied IN 20 n b; XCFGSET copied MAXLEN 1; SAVE')
  await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
  await until('the replica has the copy', isEqual)
  await primary.run('XSCHEDULE shipped IN 20 n c')
  primary.pass(10)
  await until('the replica has the journal', isEqual)
  replica.pass(1000)
  t.same([await replica.contents('copied'), await replica.info('timer_lag_ms')], ['a', 0])
  replica.server.timers.manual = false
  await replica.run('REPLICAOF NO ONE; XREAD BLOCK 0 STREAMS shipped 0')
  replica.pass(0)
  t.same([await replica.contents('copied'), await replica.contents('shipped')], ['b', 'c'])
})

t.test('the driver wakes blocked readers by itself, and fetches cold streams off the main thread', async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  await f.repeat(200, 'XSCHEDULE s# IN 10 n #')
  const reader = f.connect()
  const read = reader.xread('BLOCK', 0, 'STREAMS', 's200', '0')
  while (f.server.blockedCount === 0) await f.run('PING')
  await unloadEverything(f.server)
  const reads = emptyKernelCache(t)
  f.server.timers.manual = false
  f.clock.advance(10)
  t.same(await read, [['s200', [[`${START_MS + 10}-0`, ['n', '200']]]]])
  while ((await f.info('timers')) > 0);
  t.equal(await f.info('scheduled_added'), 200)
  t.ok(reads.fetched.length >= 200)
  t.equal(await unloadEverything(f.server), 200, 'no stream stays pinned')
})
