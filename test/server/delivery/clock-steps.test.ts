// Deadlines when the wall clock steps: docs/guides/retention.md#when-the-clock-steps.

import t from 'tap'
import type { Test } from 'tap'
import { SLOW } from '../../support/slow.js'
import { halfOf } from '../matrix.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'
import { until } from '../../support/until.js'
import { unloadEverything } from '../../support/unload.js'
import { START_MS } from './timer-fixture.js'

const HOUR = 3_600_000
const YEAR = 365 * 24 * HOUR
const FORMS = [32 << 10, 0]
const read = (key: string): string => `XREADGROUP GROUP g c COUNT 1 STREAMS ${key} >`

interface Wait {
  /** Starts a wait of 10 s on the stream `@`, which has the entry `#`. `%` sets group options, and `&` its own. */
  readonly start: string
  hasEnded(f: PrefixFixture, key: string): Promise<boolean>
}

const delivers: Wait['hasEnded'] = async (f, key) => (await f.run(read(key))) !== null
const hasGrown: Wait['hasEnded'] = async (f, key) => (await f.client.xlen(key)) > 1
const WAITS: Record<string, Wait> = {
  in: { start: 'XSCHEDULE @ IN 10000 t a', hasEnded: hasGrown },
  debounce: { start: 'XSCHEDULE @ NAME n IN 10000 t a', hasEnded: hasGrown },
  every: { start: 'XSCHEDULE @ NAME n EVERY 10000 t a', hasEnded: hasGrown },
  ackwait: { start: `% ACKWAIT 10000; ${read('@')}`, hasEnded: delivers },
  backoff: { start: `% BACKOFF 10000 10000; ${read('@')}; XNACK @ g FAIL IDS 1 #`, hasEnded: delivers },
  turn: { start: `% FAIRBY t; ${read('@')}; XNACK @ g FAIL IDS 1 # DELAY 10000`, hasEnded: delivers },
  delay: { start: `${read('@')}; XNACK @ g FAIL IDS 1 # DELAY 10000`, hasEnded: delivers },
  pause: { start: '% PAUSE 10000', hasEnded: delivers },
  tenant: { start: '% FAIRBY t; XTENANT SET @ g a PAUSE 10000', hasEnded: delivers },
  maxage: { start: '& MAXAGE 9999 DROP ANY', hasEnded: async (f, key) => (await f.client.xlen(key)) === 0 },
  idlettl: { start: '& IDLETTL 10000; XTRIM @ MAXLEN 0', hasEnded: async (f, key) => !(await f.client.exists(key)) },
  consumerttl: {
    start: '% CONSUMERTTL 10000; XGROUP CREATECONSUMER @ g c',
    hasEnded: async (f, key) => ((await f.run(`XINFO CONSUMERS ${key} g`)) as unknown[]).length === 0,
  },
}
/** A step may fill a bucket, so these only must not stall. */
const RATES: Record<string, Wait> = {
  rate: { start: `% RATE 1 10000; XADD @ * t a; ${read('@')}`, hasEnded: delivers },
  rateper: { start: `% FAIRBY t RATEPER 1 10000; XADD @ * t a; ${read('@')}`, hasEnded: delivers },
  own: { start: `% FAIRBY t; XTENANT SET @ g a RATE 1 10000; XADD @ * t a; ${read('@')}`, hasEnded: delivers },
}
const ALL = Object.entries({ ...WAITS, ...RATES })
const keysOf = (waits: [string, Wait][]): string[] => waits.flatMap(([name]) => [`own:${name}.`, `h:${name}.`])

/** Each wait once with options of its own, and once under a prefix. */
async function startWaits(f: PrefixFixture): Promise<void> {
  for (const [name, { start }] of ALL) {
    await f.run(`XGROUP CREATE own:${name}. g 0 MKSTREAM; XPREFIXSET h:${name}. GROUP g MAXDELIVER 9`)
    for (const key of keysOf([[name, WAITS.in]])) {
      const set = key.startsWith('h:') ? 'XPREFIXSET @' : 'XCFGSET @'
      const id = (await f.run(`XADD ${key} * t a`)) as string
      await f.run(start.replaceAll('%', `${set} GROUP g`).replaceAll('&', set).replaceAll('@', key).replaceAll('#', id))
    }
  }
}

async function ended(f: PrefixFixture, waits: [string, Wait][]): Promise<string[]> {
  const keys: string[] = []
  for (const one of waits) for (const key of keysOf([one])) if (await one[1].hasEnded(f, key)) keys.push(key)
  return keys
}

function step(f: PrefixFixture, ms: number): void {
  f.clock.step(ms)
  f.pass(0)
}

async function restartWithClock(f: PrefixFixture, ms: number, save: boolean): Promise<void> {
  await f.close(save)
  f.clock.step(ms)
  await f.open()
  f.pass(0)
}

/** What happens to the clock before the waits begin, and one second after. */
const COURSES: Record<string, { before?: number; during(f: PrefixFixture): Promise<void> | void }> = {
  'a step back': { during: f => step(f, -HOUR) },
  'a step forward': { during: f => step(f, HOUR) },
  'a year ahead for a moment': {
    during(f) {
      step(f, YEAR)
      f.pass(200)
      step(f, -YEAR)
    },
  },
  'the correction of a clock that was a year ahead': { before: YEAR, during: f => step(f, -YEAR) },
  'a step back while the streams are cold': { during: f => unloadEverything(f.server).then(() => step(f, -HOUR)) },
  'a step back between a checkpoint and a start': { during: f => restartWithClock(f, -HOUR, true) },
  'a step back between a crash and a start': { during: f => restartWithClock(f, -HOUR, false) },
  'a step back and a crash': {
    async during(f) {
      step(f, -HOUR)
      await f.replay()
      f.pass(0)
    },
  },
}

async function checkWaits(t: Test, f: PrefixFixture): Promise<void> {
  f.pass(8000)
  t.same(await ended(f, Object.entries(WAITS)), [], 'no wait ends early')
  f.pass(2000)
  f.pass(200)
  t.same(await ended(f, ALL), keysOf(ALL), 'each ends within its period')
}

for (const packedMaxBytes of FORMS) {
  for (const [name, { before = 0, during }] of halfOf(Object.entries(COURSES), packedMaxBytes === 0)) {
    t.test(`waits are durations after ${name}, packing up to ${packedMaxBytes}`, SLOW, async t => {
      const f = await PrefixFixture.start(t, { packedMaxBytes })
      step(f, before)
      await startWaits(f)
      f.pass(100)
      f.pass(900)
      await during(f)
      await checkWaits(t, f)
      await f.replay()
    })
  }

  t.test(`a read right after a step forward gets nothing early, packing up to ${packedMaxBytes}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await startWaits(f)
    f.clock.step(HOUR)
    t.equal(await f.read('c', 'h:pause.'), '')
    t.equal(await f.read('c', 'h:backoff.'), '')
    const reads = Object.entries(WAITS).filter(([, { hasEnded }]) => hasEnded === delivers)
    t.same(await ended(f, reads), [])
    await f.replay()
  })

  t.test(`AT and CRON follow the wall clock, packing up to ${packedMaxBytes}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    const nextDue = async (key: string): Promise<number> => Number((await f.config(key))['next-due']) - START_MS
    await f.run(`XSCHEDULE at AT ${START_MS + HOUR} t a; XSCHEDULE late AT ${START_MS + 2 * YEAR} t a`)
    await f.run('XSCHEDULE hourly NAME n CRON @hourly t a')
    step(f, YEAR)
    await f.run('XSCHEDULE yearly NAME n CRON @yearly t a')
    t.same([await f.contents('at'), await f.contents('hourly')], ['a', 'a'])
    step(f, -YEAR)
    await f.replay()
    t.same([await nextDue('hourly'), await nextDue('late')], [HOUR, 2 * YEAR])
    t.equal(await nextDue('yearly'), Date.UTC(2028, 0, 1) - START_MS)
    f.pass(HOUR)
    step(f, -HOUR / 2)
    t.equal(await nextDue('hourly'), 2 * HOUR, 'a small step adds no time twice')
  })

  t.test(`the first token cancels an entry that steps have moved, packing up to ${packedMaxBytes}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    const token = await f.run('XSCHEDULE s IN 5000 t a')
    await f.run('XSCHEDULE s IN 5000 t b; XSCHEDULE s IN 5000 t c')
    f.pass(1000)
    step(f, YEAR)
    t.has(await f.config('s'), { 'next-due': START_MS + YEAR + 5000 }, 'it keeps the time that it had left')
    step(f, -2 * YEAR)
    await f.replay()
    t.same([await f.run(`XUNSCHEDULE s ${token}`), await f.run(`XUNSCHEDULE s ${token}`)], [1, 0])
    f.pass(4000)
    t.equal(await f.contents('s'), 'b c')
    await f.replay()
  })

  t.test(`MAXAGE goes on while IDs are a year ahead, packing up to ${packedMaxBytes}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run(`XADD chosen ${START_MS + 2 * YEAR} t a; XCFGSET chosen MAXAGE 3000`)
    step(f, YEAR)
    await f.run('XADD s * t 0; XCFGSET s MAXAGE 3000')
    step(f, -YEAR)
    for (let second = 1; second <= 15; second++) {
      f.pass(1000)
      await f.run(`XADD s * t ${second}`)
      const oldest = second - parseInt(await f.contents('s'))
      t.ok(oldest >= Math.min(second, 3) && oldest <= 5, `after ${second} s the oldest entry is ${oldest} s old`)
    }
    t.equal(await f.contents('chosen'), '', 'an ID that a client chose ages from its arrival too')
    await f.replay()
  })

  t.test(`a due entry gets room at MAXBACKLOG first, packing up to ${packedMaxBytes}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run('XPREFIXSET h: MAXBACKLOG 2; XPREFIXSET h: GROUP g FAIRBY t MAXBACKLOGPER 1')
    await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s MAXBACKLOG 2')
    for (const key of ['s', 'h:1']) {
      await f.run(`XADD ${key} 1 t a; XADD ${key} 2 t b; XSCHEDULE ${key} IN 10 t b; ${read(key)}`)
      f.pass(10)
      const replies = await f.client.multi().xack(key, 'g', '1').xadd(key, '*', 't', 'c').exec()
      t.match(replies![1][0], { message: /^BACKLOG scheduled entries are due/ })
      await t.rejects(f.client.eval("return redis.call('XADD', KEYS[1], '*', 't', 'c')", 1, key), /BACKLOG/)
      f.pass(0)
      t.equal(await f.contents(key), 'a b b', "also beyond its tenant's limit")
      await f.run(`XCFGSET ${key} MAXBACKLOG 4; XSCHEDULE ${key} IN 0 t d; XSCHEDULE ${key} IN 50000 t e`)
      t.match(await f.error(`XADD ${key} * t f`), /^\d+-\d+$/, 'the room that is left is free')
      t.match(await f.error(`XADD ${key} * t g`), /^BACKLOG/)
    }
  })
}

const TIMEOUTS = Object.entries(WAITS).filter(([name]) => /ackwait|ttl/.test(name))
/** The steps that follow each other, two seconds apart, and the second by which a timeout of 10 s has ended. */
const PATTERNS: [steps: number[], seconds: number][] = [
  [[3000], 10],
  [[-1500], 10],
  [[3000, -3000], 10],
  [[-3000, 3000], 13],
  [[HOUR], 12],
  [[HOUR, -HOUR], 14],
  [[-HOUR, HOUR], 16],
]
for (const [i, [steps, seconds]] of PATTERNS.entries()) {
  t.test(`timeouts end although the clock keeps stepping by ${steps.join(' and ')}`, SLOW, async t => {
    for (const packedMaxBytes of halfOf(FORMS, i % 2 === 1)) {
      const f = await PrefixFixture.start(t, { packedMaxBytes })
      await startWaits(f)
      f.pass(100)
      for (let second = 1; second <= seconds; second++) {
        f.pass(1000)
        if (second === 9) t.same(await ended(f, TIMEOUTS), [], 'none ends early')
        if (second % 2 === 0) step(f, steps[(second / 2 - 1) % steps.length])
      }
      f.pass(200)
      t.same(await ended(f, TIMEOUTS), keysOf(TIMEOUTS))
    }
  })
}

t.test('trees of many batches are corrected whole, and nothing in them comes early meanwhile', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g BACKOFF 5000 5000')
  await f.repeat(700, 'XADD s # t a; XSCHEDULE later IN 5000 t #')
  await f.run('XREADGROUP GROUP g c STREAMS s >')
  await f.repeat(700, 'XNACK s g FAIL IDS 1 #')
  f.clock.step(YEAR)
  t.equal(await f.run(read('s')), null)
  f.pass(1000)
  step(f, -2 * YEAR)
  f.pass(3999)
  t.same([await f.run(read('s')), await f.run('XLEN later')], [null, 0])
  f.pass(1001)
  t.equal(await f.contents('later'), Array.from({ length: 700 }, (_, i) => i + 1).join(' '))
  t.match(await f.run('XREADGROUP GROUP g c STREAMS s >'), [['s', { length: 700 }]])
  await f.replay()
})

t.test('a pass finds streams that are renamed under it, and starts again after a restart', SLOW, async t => {
  for (const restarts of [false, true]) {
    const f = await PrefixFixture.start(t)
    // Without a timer, only the pass over the keys finds them.
    await f.repeat(200, 'XGROUP CREATE a# g 0 MKSTREAM; XADD a# 1 t a; XCFGSET a# GROUP g PAUSE 5000')
    f.pass(0)
    f.clock.step(-HOUR)
    for (let i = 0; i < 12; i++) f.server.timers.runDue(() => true)
    t.ok(f.server.timers.steps.isPending)
    await f.repeat(200, 'RENAME a# b#')
    if (restarts) await restartWithClock(f, 0, true)
    f.pass(0)
    f.pass(5000)
    const replies = await Promise.all(Array.from({ length: 200 }, (_, i) => f.config(`b${i + 1} GROUP g`)))
    t.equal(replies.filter(({ pause }) => pause === null).length, 200)
    t.notOk(f.server.timers.steps.isPending)
  }
})

t.test('a schedule with a short period does not wait for the pass over all keys', async t => {
  const f = await PrefixFixture.start(t)
  await f.repeat(500, 'XSCHEDULE a# IN 500000 t a')
  await f.run('XSCHEDULE q NAME n EVERY 300 t a')
  f.clock.step(-HOUR)
  f.server.timers.runDue(() => true)
  t.has(await f.config('q'), { 'next-due': START_MS - HOUR + 300 })
})

t.test('a steady clock starts no pass, also after a restart', async t => {
  const f = await PrefixFixture.start(t)
  await startWaits(f)
  f.clock.advance(YEAR)
  t.notOk((await f.run('PING'), f.server.timers.steps.isPending))
  await f.replay()
  t.notOk(f.server.timers.steps.isPending)
})

t.test(
  'a replica follows the corrections, and makes its own when it is promoted with an earlier clock',
  SLOW,
  async t => {
    const [primary, replica] = [await PrefixFixture.start(t), await PrefixFixture.start(t)]
    replica.clock.step(-YEAR)
    await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
    await startWaits(primary)
    primary.pass(100)
    step(primary, HOUR)
    const digest = await primary.run('DEBUG DIGEST')
    await until(async () => (await replica.error('DEBUG DIGEST')) === digest)
    replica.pass(0)
    t.equal(await replica.run('DEBUG DIGEST'), digest)
    await replica.run('REPLICAOF NO ONE')
    replica.pass(0)
    await checkWaits(t, replica)
  },
)

t.test('a blocked reader is served after a step back', async t => {
  const f = await PrefixFixture.start(t)
  await f.run(
    'XPREFIXSET h: GROUP g BACKOFF 1 1; XADD h:1 1 t a; XREADPREFIX h: g c; XNACK h:1 g FAIL IDS 1 1 DELAY 20',
  )
  const { reply } = await f.block()
  f.clock.step(-HOUR)
  f.pass(0)
  f.pass(20)
  t.equal(await reply, 'h:1=a')
})

for (const packedMaxBytes of FORMS) {
  for (const set of ['XCFGSET', 'XPREFIXSET']) {
    t.test(`limits that ${set} sets after a step back count from then, packing up to ${packedMaxBytes}`, async t => {
      const f = await PrefixFixture.start(t, { packedMaxBytes })
      for (const key of ['a', 'b', 'c'])
        await f.run(`XGROUP CREATE ${key} g 0 MKSTREAM; XADD ${key} 1 t a; ${read(key)}`)
      await f.run('XACK b g 1; XACK c g 1; XTRIM c MAXLEN 0')
      step(f, -HOUR)
      await f.run(`${set} a GROUP g ACKWAIT 1000; ${set} b GROUP g CONSUMERTTL 1000; ${set} c IDLETTL 1000`)
      for (const ms of [0, 500, 500, 500, 500]) f.pass(ms)
      t.ok(await delivers(f, 'a'))
      t.ok(await WAITS.consumerttl.hasEnded(f, 'b'))
      t.ok(await WAITS.idlettl.hasEnded(f, 'c'))
      await f.replay()
    })
  }
}

t.test('setting a rule again replaces a time that no right clock can have given it', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XADD s 1 t a')
  await f.client.call('XCFGRESTORE', 's', 'NAMED', `${START_MS + YEAR}-1`, 'n', 'EVERY 500', 't', 'a')
  t.equal(await f.run('XSCHEDULE s NAME n EVERY 500 t a'), `${START_MS + 500}-2`)
})
