// What an acknowledgement does for the policies of its stream, without a timer.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../../support/until.js'
import { TimerFixture } from './timer-fixture.js'

const GROUP = 'GROUP g ACKWAIT 30000 MAXDELIVER 5 DEADLETTER dead'
const OWN = `XGROUP CREATE s g 0 MKSTREAM; XCFGSET s ${GROUP}; XCFGSET s MAXLEN 0`
const INHERITED = `XPREFIXSET s ${GROUP}; XPREFIXSET s MAXLEN 0`
const READ = 'XREADGROUP GROUP g c STREAMS s >'

for (const packedMaxBytes of [32_768, 0]) {
  const form = packedMaxBytes === 0 ? 'in pages' : 'packed'

  for (const setUp of [OWN, INHERITED]) {
    t.test(`every acknowledging command trims at once and leaves no timer, ${form}, after ${setUp}`, async t => {
      const f = await TimerFixture.start(t, { packedMaxBytes })
      await f.run(setUp)
      const ways = [
        `${READ}; XACK s g #`,
        `${READ}; XNACK s g FATAL IDS 1 #`,
        'XCANCEL s g IDS 1 #',
        'XREADGROUP GROUP g c NOACK STREAMS s >',
        ...(setUp === INHERITED ? ['XREADPREFIX s g c NOACK'] : []),
      ]
      for (const [i, way] of ways.entries()) {
        await f.run(`XADD s # n #; ${way}`.replaceAll('#', String(i + 1)))
        t.same([await f.contents('s'), await f.info('timers')], ['', 0], way)
      }
      await f.run(`XADD s 10 n 10; XADD s 11 n 11; ${READ}; XACK s g 11; XACKDEL s g IDS 1 10`)
      t.same([await f.contents('s'), await f.info('timers'), await f.info('timer_runs')], ['', 0, 0])
      t.equal(await f.info('trimmed'), ways.length + 1)
      await f.replay()
      f.pass(60_000)
      t.has(await f.config('s'), { trimmed: ways.length + 1 })
    })
  }

  t.test(`a transaction or a script can still read what it has finished, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.run(INHERITED)
    const ways = [
      `${READ}; XACK s g #`,
      `${READ}; XNACK s g FATAL IDS 1 #`,
      'XCANCEL s g IDS 1 #',
      'XREADGROUP GROUP g c NOACK STREAMS s >',
    ]
    const inScript = (commands: string): Promise<unknown> => {
      const calls = commands.split('; ').map(command => `reply = redis.call('${command.replaceAll(' ', "', '")}')`)
      return f.client.eval(`local reply ${calls.join(' ')} return reply`, 1, 's')
    }
    const inTransaction = async (commands: string) => ((await f.run(`MULTI; ${commands}; EXEC`)) as unknown[]).at(-1)
    let id = 0
    for (const way of ways) {
      for (const run of [inScript, inTransaction]) {
        await f.run(`XADD s ${++id} n 1`)
        t.same(await run(`${way}; XRANGE s # #`.replaceAll('#', String(id))), [[`${id}-0`, ['n', '1']]], way)
        f.pass(100)
        t.equal(await f.run('XLEN s'), 0)
      }
    }
    await f.replay()
  })

  t.test(`a woken NOACK reader leaves the entries to a waiting XREAD, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.run(INHERITED)
    const taken = f.connect().call('XREADPREFIX', 's', 'g', 'c', 'NOACK', 'BLOCK', 0)
    const seen = f.connect().xread('BLOCK', 0, 'STREAMS', 's2', '0')
    await until('both wait', () => f.server.blockedCount === 2)
    await f.run('MULTI; XADD s1 1 n 1; XADD s2 1 n 2; EXEC')
    t.equal(((await taken) as unknown[]).length, 2)
    t.equal(f.server.blockedCount, 0)
    await f.run('XADD s2 2 n 3')
    t.same(await seen, [['s2', [['1-0', ['n', '2']]]]])
  })

  t.test(`a woken NOACK read trims at once, unless an XREAD or a follower may need the entry, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.run(OWN)
    const [worker, colleague, other] = [f.connect(), f.connect(), f.connect()]
    const wait = (client: typeof worker) =>
      client.call('XREADGROUP', 'GROUP', 'g', 'c', 'NOACK', 'BLOCK', 0, 'STREAMS', 's', '>')
    const entry = (n: number) => [['s', [[`${n}-0`, ['n', `${n}`]]]]]
    const waiting = (count: number) => until('they wait', () => f.server.blockedCount === count)
    const first = wait(worker)
    await waiting(1)
    const second = wait(colleague)
    await waiting(2)
    await f.run('XADD s 1 n 1')
    t.same([await first, await f.run('XLEN s')], [entry(1), 0])

    const seen = other.xread('BLOCK', 0, 'STREAMS', 's', '1')
    await waiting(2)
    await f.run('XADD s 2 n 2')
    t.same([await second, await seen], [entry(2), entry(2)])

    await other.call('XFOLLOW', 'STREAMS', 's', '2')
    const third = wait(worker)
    await waiting(1)
    const followed = other.call('XREADFOLLOWED', 'BLOCK', 0)
    await waiting(2)
    await f.run('XADD s 3 n 3')
    t.same([await third, await followed], [entry(3), [[...entry(3)[0], 0]]])
    await f.replay()
  })

  t.test(`a NOACK read replies with the entries that it trims, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.run(OWN)
    for (const bytes of [10, 1500, 100_000]) {
      const values = Array.from({ length: 16 }, (_, i) => String(i).padEnd(bytes, 'x'))
      await Promise.all(values.map(value => f.client.xadd('s', '*', 'n', value)))
      const reply = (await f.run('XREADGROUP GROUP g c NOACK STREAMS s s > >')) as [[string, [string, string[]][]]]
      t.ok(reply[0][1].map(([, fields]) => fields[1]).join() === values.join(), `of ${bytes} bytes`)
      t.equal(await f.run('XLEN s'), 0)
    }
    await f.replay()
  })

  t.test(`an acknowledgement keeps what the limits allow and what a group needs, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.repeat(6, 'XADD s # n #')
    await f.run(`${OWN}; XGROUP CREATE s h 0; ${READ}; XREADGROUP GROUP h c COUNT 5 STREAMS s >`)
    for (const [commands, left] of [
      ['XACK s g 1 2 3 4 5 6', '1 2 3 4 5 6'],
      ['XACK s h 1 3', '2 3 4 5 6'],
      ['XCFGSET s MAXLEN 4; XACK s h 2', '3 4 5 6'],
      ['XCFGSET s MAXLEN NONE MAXAGE 9000000000000; XACK s h 4', '3 4 5 6'],
      ['XCFGSET s MAXLEN 0 DROP ANY; XACK s h 5', '6'],
    ]) {
      await f.run(commands)
      t.equal(await f.contents('s'), left, commands)
    }
    t.has(await f.config('s'), { trimmed: 5, 'dropped-unfinished': 0 })
    await f.replay()
  })

  t.test(`the timer removes what lies behind a pending entry, and still times that out, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.run(`${OWN}; XADD s 1 n 1; ${READ}; XACK s g 1`)
    await f.run(`XADD s 2 n 2; XADD s 3 n 3; ${READ}; XACK s g 3`)
    t.equal(await f.contents('s'), '2 3')
    f.pass(100)
    t.equal(await f.contents('s'), '2')
    f.pass(30_000)
    t.equal(await f.info('timed_out'), 1)
  })

  t.test(`the last acknowledgement leaves the timers that have other work, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.run(`${OWN}; XCFGSET s GROUP g CONSUMERTTL 4000; XSCHEDULE s IN 1000 n later`)
    await f.run(`XADD s 1 n 1; ${READ}; XACK s g 1`)
    await f.run(`${OWN}; XCFGSET s IDLETTL 2000; XADD s 1 n 1; ${READ}; XACK s g 1`.replaceAll(' s ', ' idle '))
    for (let i = 0; i < 10; i++) f.pass(1000)
    t.same([await f.contents('s'), await f.info('consumers_expired'), await f.run('EXISTS idle')], ['later', 1, 0])
  })

  t.test(`a replica applies the primary's trim, and decides on none, ${form}`, SLOW, async t => {
    const values = { packedMaxBytes, shutdownTimeout: 0, replicaReadOnly: false }
    const [primary, replica] = await Promise.all([0, 1].map(() => TimerFixture.start(t, values)))
    const isEqual = async () =>
      (await primary.run('DEBUG DIGEST')) === (await replica.run('DEBUG DIGEST').catch(String))
    await primary.run(`${OWN}; XCFGSET s MAXLEN 1; XADD s 1 n 1; XADD s 2 n 2; XADD s 3 n 3; ${READ}`)
    await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
    await until('the replica has the copy', isEqual)
    await primary.run('XACK s g 1')
    await until('the replica has the journal', isEqual)
    t.same([await replica.contents('s'), (await replica.config('s')).trimmed], ['2 3', 1])
    t.same([await replica.run('XACK s g 2'), await replica.contents('s')], [1, '2 3'])
  })
}

t.test('a long stream is trimmed in batches, unless one command acknowledges most of it', async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(600, 'XADD s # n #')
  await f.run(`${OWN}; ${READ}`)
  t.equal(await f.run('XACK s g 1; XLEN s'), 600)
  f.pass(100)
  t.equal(await f.run('XLEN s'), 599)
  t.equal(await f.run(`XACK s g ${Array.from({ length: 400 }, (_, i) => i + 2).join(' ')}; XLEN s`), 199)
  await f.replay()
})

t.test('an acknowledgement reads no page for a trim, and trims again once the pages are in memory', async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  await f.repeat(100, `XADD s # n ${'x'.repeat(1000)}`)
  await f.run(`${OWN}; ${READ}`)
  await unloadEverything(f.server)
  t.equal(await f.run('XACK s g 1; XLEN s'), 100)
  f.pass(100)
  t.equal(await f.run('XLEN s'), 99)
  t.equal(await f.run('XRANGE s - +; XACK s g 2; XLEN s'), 98)
  await f.replay()
})

t.test('the count of trimmed entries is exact at every size, beside other state', async t => {
  const f = await TimerFixture.start(t)
  await f.run(`${OWN}; XADD s 1 n 1; ${READ}; XNACK s g FATAL IDS 1 1`)
  let id = 1
  for (const start of [126, 254, 65_534, 2 ** 32 - 2]) {
    await f.run(`XCFGRESTORE s COUNTER trimmed ${start}`)
    for (const added of [1, 2, 3]) {
      await f.run(`XADD s ${++id} n 1; ${READ}; XACK s g ${id}`)
      f.server.keyspace.unloadAll()
      t.has(await f.config('s'), { trimmed: start + added })
    }
  }
  await f.replay()
  t.has(await f.config('s GROUP g'), { 'dead-lettered': 1 })
})
