import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { TimerFixture } from './timer-fixture.js'

t.test('options are merged, cleared by NONE, and mix with those of Redis', async t => {
  const f = await TimerFixture.start(t)
  const digest = await f.run('XADD s 1 n 1; DEBUG DIGEST')
  t.not(await f.run('XCFGSET s MAXLEN 5 drop any; XCFGSET s FSYNC ALWAYS; DEBUG DIGEST'), digest)
  t.has(await f.config('s'), { maxlen: 5, maxage: null, drop: 'any', fsync: 'always' })
  t.equal(await f.run('XCFGSET s MAXLEN NONE DROP NONE FSYNC NONE; DEBUG DIGEST'), digest)
  await f.run('XCFGSET s MAXBYTES 9007199254740991 IDMP-MAXSIZE 7')
  await f.replay()
  t.has(await f.config('s'), { maxlen: null, drop: 'acked', 'idmp-maxsize': 7 })
})

t.test('MAXAGE trims an idle, unloaded stream, and then needs no timer', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XADD s * n a; XCFGSET s MAXAGE 1000')
  f.pass(500)
  await f.run('XADD s * n b')
  for (const [ms, left] of [
    [500, 'a b'],
    [100, 'b'],
    [500, ''],
  ] as const) {
    await unloadEverything(f.server)
    f.pass(ms)
    t.equal(await f.contents('s'), left)
  }
  t.equal(await f.info('timers'), 0)
  await f.run('SAVE; XADD s * n c')
  await f.replay()
  f.pass(1001)
  t.has(await f.config('s'), { trimmed: 3, bytes: 0 })
})

t.test('MAXLEN and MAXBYTES are exact', async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(900, `XADD s #-0 n ${'x'.repeat(200)}`)
  await f.run('XCFGSET s MAXLEN 800')
  f.pass(100)
  t.equal(await f.run('XLEN s'), 800)
  const each = Number((await f.config('s')).bytes) / 800
  for (const bytes of [each * 500 + 1, each * 300, each * 300 - 1, 0]) {
    await f.run(`XCFGSET s MAXBYTES ${bytes}`)
    f.pass(100)
    t.equal(await f.run('XLEN s'), Math.floor(bytes / each))
  }
})

t.test('DROP ACKED spares unfinished entries, and every way of finishing one wakes it', async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(7, 'XADD s # n #')
  await f.run('XGROUP CREATE s a 0; XGROUP CREATE s b 0; XCFGSET s MAXLEN 0')
  for (const [commands, left] of [
    ['XREADGROUP GROUP a c STREAMS s >; XACK s a 1 2 3 4 5 6', '1 2 3 4 5 6 7'],
    ['XREADGROUP GROUP b c COUNT 3 STREAMS s >', '1 2 3 4 5 6 7'],
    ['XACK s b 2', '1 3 4 5 6 7'],
    ['XACK s b 1', '3 4 5 6 7'],
    ['XGROUP DELCONSUMER s b c', '4 5 6 7'],
    ['XREADGROUP GROUP b c COUNT 1 NOACK STREAMS s >', '5 6 7'],
    ['XGROUP SETID s b 5', '6 7'],
    ['XGROUP DESTROY s b', '7'],
  ]) {
    await f.run(commands)
    f.pass(100)
    t.equal(await f.contents('s'), left, commands)
    f.pass(100)
    t.equal(await f.info('timers'), 0, 'it does not poll')
  }
  await f.replay()
  t.has(await f.config('s'), { trimmed: 6, 'dropped-unfinished': 0 })
})

t.test('it gets past thousands of pending entries, and keeps the newest', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(5000, 'XADD s # n #')
  await f.run('XGROUP CREATE s g 0; XREADGROUP GROUP g c COUNT 2500 STREAMS s >; XGROUP SETID s g $')
  await f.run('XCFGSET s MAXLEN 2')
  f.pass(100)
  t.match(await f.contents('s'), /^1 2 .* 2500 4999 5000$/)
  t.equal(await f.run('XLEN s'), 2502)
  await f.replay()
})

t.test('DROP ANY counts each unfinished entry once', async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(8, 'XADD s # n #')
  await f.repeat(2, 'XGROUP CREATE s g# 0; XREADGROUP GROUP g# c COUNT 4 STREAMS s >; XACK s g# 1 3')
  await f.run('XCFGSET s MAXLEN 2 DROP ANY')
  f.pass(100)
  t.equal(await f.contents('s'), '7 8')
  t.equal(await f.info('dropped_unfinished'), 4)
  await f.replay()
  t.has(await f.config('s'), { trimmed: 6, 'dropped-unfinished': 4, backlog: 2 })
})

t.test('MAXBACKLOG refuses XADD for the slowest group, and holds due entries back', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s fast 0 MKSTREAM; XGROUP CREATE s slow 0; XCFGSET s MAXBACKLOG 3')
  const id = await f.run('XADD s 1 n 1; XADD s 2 n 2; XADD s IDMP p i * n 3')
  await f.run('XGROUP SETID s fast $; XREADGROUP GROUP slow c COUNT 2 STREAMS s >')
  await t.rejects(f.run('XADD s * n x'), /^BACKLOG group 'slow' has 3 /)
  t.equal(await f.run('XADD s IDMP p i * n 3'), id, 'a duplicate adds nothing')
  await f.run('XSCHEDULE s IN 1 n 4; XSCHEDULE s IN 1 n 5')
  f.pass(1)
  await unloadEverything(f.server)
  await f.run('XACK s slow 1')
  f.pass(100)
  t.equal(await f.contents('s'), '1 2 3 4')
  await f.run('XCFGSET s MAXBACKLOG NONE')
  f.pass(0)
  t.equal(await f.contents('s'), '1 2 3 4 5')
  await f.run('XGROUP DESTROY s slow; XCFGSET s MAXBACKLOG 6; XADD s * n 6; XGROUP CREATE s late 0')
  await t.rejects(f.run('XADD s * n x'), /^BACKLOG group 'late' has 6 /)
  t.equal(await f.info('backlog_refusals'), 2)
  await f.replay()
})

t.test('MAXBYTES keeps a newest entry of any size, and takes units', async t => {
  const f = await TimerFixture.start(t)
  await f.run(`XADD s * n a; XCFGSET s MAXBYTES 1KB; XADD s * n b pad ${'x'.repeat(2000)}`)
  f.pass(100)
  t.same([await f.contents('s'), await f.info('timers'), (await f.config('s')).maxbytes], ['b', 0, 1024])
  await f.run('XADD s * n c; XPREFIXSET h: MAXBYTES 10mb; XADD h:1 * n a; XCFGSET q QUEUE MAXBYTES 2g')
  f.pass(100)
  await f.replay()
  t.same(
    [await f.contents('s'), (await f.config('h:1')).maxbytes, (await f.config('q')).maxbytes],
    ['c', 10 << 20, 2e9],
  )
  for (const size of ['', 'mb', '-1', '1.5mb', '1xb', '9007199254740992', '99999999gb']) {
    await t.rejects(f.client.call('XCFGSET', 's', 'MAXBYTES', size), /MAXBYTES must be/, size)
  }
})
