// GROUPTTL: which groups it destroys, and all that must keep a group.

import t from 'tap'
import type { Test } from 'tap'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { markRetentionPaused } from '../../../src/keyspace/retention-pause.js'
import { SLOW } from '../../support/slow.js'
import { assertPrefixesRight } from '../prefix/invariants.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'
import { caughtUp, startNode, until } from '../replication/harness.js'

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000]

async function groupsOf(f: PrefixFixture, key = 's'): Promise<string> {
  return ((await f.run(`XINFO GROUPS ${key}`)) as string[][]).map(([, name]) => name).join(' ')
}

/** The timer runs at first, and then four times a day. */
function passDays(f: PrefixFixture, days: number): void {
  f.pass(HOUR_MS)
  for (let i = 0; i < 4 * days; i++) f.pass(DAY_MS / 4)
}

async function started(t: Test, form: string = 'packed'): Promise<PrefixFixture> {
  const f = await PrefixFixture.start(t, form === 'paged' ? { packedMaxBytes: 0 } : {})
  await f.run('XADD s 1 n 1; XADD s 2 n 2; XGROUP CREATE s g 0; XCFGSET s GROUPTTL 7d')
  return f
}

const USES = [
  'XREADGROUP GROUP g ann STREAMS s >',
  'XREADGROUP GROUP g ann STREAMS s 0',
  'XACK s g 1',
  'XACK s g 99',
  'XMACK 1 s g IDS 1 1',
  'XACKDEL s g IDS 1 1',
  'XNACK s g FAIL IDS 1 1',
  'XCLAIM s g bob 0 1',
  'XAUTOCLAIM s g bob 0 0',
  'XEXTEND s g ann IDS 1 1',
  'XGROUP SETID s g 0',
]

for (const form of ['packed', 'paged']) {
  t.test(
    `an unused group of a ${form} stream is destroyed, logged, and no longer holds entries`,
    form === 'packed' ? {} : SLOW,
    async t => {
      const f = await started(t, form)
      const lines: string[] = []
      f.server.log.notice = line => void lines.push(line)
      await f.run('XCFGSET s MAXLEN 1; XREADGROUP GROUP g ann COUNT 1 STREAMS s >')
      t.equal((await f.config('s')).groupttl, 7 * DAY_MS)
      passDays(f, 6.75)
      await f.run('XPENDING s g; XCFGGET s GROUP g; XADD s 3 n 3; XGROUP CREATE s young $')
      t.equal(await groupsOf(f), 'g young')
      passDays(f, 0.5)
      t.same([await groupsOf(f), await f.contents('s')], ['young', '3'])
      t.same(
        lines.filter(line => line.includes('GROUPTTL')),
        [
          'Destroyed the group "g" of the stream "s" in database 0, unused for its GROUPTTL of 604800000 ms, ' +
            'with 2 unread and 1 pending entries',
        ],
      )
      t.equal(f.isPacked('s'), form === 'packed')
      await f.replay()
    },
  )

  t.test(`each kind of use keeps a group of a ${form} stream, also across a crash`, SLOW, async t => {
    const f = await PrefixFixture.start(t, form === 'paged' ? { packedMaxBytes: 0 } : {})
    const keys = USES.map((_, i) => `s${i}`)
    const onEach = (command: (i: number) => string): Promise<unknown> =>
      f.run(keys.map((key, i) => command(i).replaceAll(/ s\b/g, ` ${key}`)).join(';'))
    const groups = async (): Promise<string[]> => Promise.all(keys.map(key => groupsOf(f, key)))
    await onEach(() => 'XADD s 1 n 1; XGROUP CREATE s g 0; XCFGSET s GROUPTTL 7d; XREADGROUP GROUP g ann STREAMS s >')
    passDays(f, 6)
    await onEach(i => USES[i])
    await f.replay()
    passDays(f, 6.75)
    t.same(await groups(), Array(keys.length).fill('g'))
    passDays(f, 0.5)
    t.same(await groups(), Array(keys.length).fill(''))
  })

  t.test(
    `the read that takes the mark off a ${form} group gets its entries`,
    form === 'packed' ? {} : SLOW,
    async t => {
      const f = await started(t, form)
      passDays(f, 1)
      t.same(await f.run('XREADGROUP GROUP g ann COUNT 1 STREAMS s >'), [['s', [['1-0', ['n', '1']]]]])
      passDays(f, 1)
      t.same(await f.run('XAUTOCLAIM s g bob 0 0'), ['0-0', [['1-0', ['n', '1']]], []])
    },
  )

  t.test(`a ${form} stream under a prefix keeps the prefix's groups`, form === 'packed' ? {} : SLOW, async t => {
    const f = await PrefixFixture.start(t, form === 'paged' ? { packedMaxBytes: 0 } : {})
    await f.run('XPREFIXSET h: GROUP g; XPREFIXSET h: GROUPTTL 7d; XADD h:a 1 n 1; XGROUP CREATE h:a own 0')
    await f.run('XADD h:b 1 n 1')
    passDays(f, 8)
    t.same([await groupsOf(f, 'h:a'), await groupsOf(f, 'h:b')], ['g', 'g'])
    const runs = await f.info('timer_runs')
    passDays(f, 8)
    t.equal(await f.info('timer_runs'), runs, 'they cost no timer')
    await f.run('XPREFIXDEL h: GROUP g')
    passDays(f, 6)
    await f.run('XPREFIXSET h: GROUP g; XREADPREFIX h: g ann; XPREFIXDEL h: GROUP g')
    await f.replay()
    passDays(f, 6)
    t.equal(await groupsOf(f, 'h:a'), 'g', 'its time begins when the definition goes')
    passDays(f, 2)
    t.equal(await groupsOf(f, 'h:a'), '')
    assertPrefixesRight(f.server.keyspace)
  })

  for (const [where, set] of [
    ['stream', 'XCFGSET s GROUPTTL'],
    ['prefix', 'XPREFIXSET s GROUPTTL'],
  ]) {
    t.test(
      `time without the setting of the ${where} does not count in a ${form} stream`,
      form === 'packed' ? {} : SLOW,
      async t => {
        const f = await started(t, form)
        await f.run(`XCFGSET s GROUPTTL NONE; ${set} 7d`)
        passDays(f, 6)
        await f.run(`${set} NONE; XREADGROUP GROUP g ann STREAMS s >`)
        passDays(f, 30)
        await f.run(`${set} 7d`)
        passDays(f, 6)
        t.equal(await groupsOf(f), 'g')
        await f.run(`${set} 5d`)
        passDays(f, 0.25)
        t.equal(await groupsOf(f), '')
        await f.replay()
      },
    )
  }
}

t.test('a blocked reader keeps its group, whose time begins when the reader has gone', async t => {
  const f = await started(t)
  await f.run('XGROUP SETID s g $; XGROUP CREATE s unused $')
  const { reply } = await f.block('XREADGROUP GROUP g ann BLOCK 0 STREAMS s >')
  passDays(f, 20)
  await f.run('XADD s 3 n 3')
  t.equal(await reply, 's=3')
  passDays(f, 6.75)
  t.equal(await groupsOf(f), 'g')
  passDays(f, 0.5)
  t.equal(await groupsOf(f), '')
})

t.test('the time before and after a restart counts, and the time between does not', async t => {
  const f = await started(t)
  passDays(f, 4)
  await f.close(false)
  f.clock.advance(100 * DAY_MS)
  await f.open()
  passDays(f, 2.75)
  t.equal(await groupsOf(f), 'g')
  passDays(f, 0.5)
  t.equal(await groupsOf(f), '')
})

for (const days of [100, -100]) {
  t.test(`a step of the clock by ${days} days does not count`, async t => {
    const f = await started(t, 'paged')
    passDays(f, 4)
    f.clock.step(days * DAY_MS)
    passDays(f, 2.5)
    t.equal(await groupsOf(f), 'g')
    passDays(f, 1)
    t.equal(await groupsOf(f), '')
  })
}

t.test('the time begins again after RESTORE, and after a pause of retention', async t => {
  const f = await started(t)
  passDays(f, 6)
  await f.client.restore('copy', 0, await f.client.dumpBuffer('s'))
  passDays(f, 6)
  t.same([await groupsOf(f), await groupsOf(f, 'copy')], ['', 'g'])
  queuesOf(f.server.keyspace).retentionPause!.set(true)
  passDays(f, 20)
  await f.run('RETENTION RESUME')
  await f.replay()
  passDays(f, 6)
  t.equal(await groupsOf(f, 'copy'), 'g')
  passDays(f, 2)
  t.equal(await groupsOf(f, 'copy'), '')
})

t.test('the time begins again in a restored backup, however soon retention resumes', SLOW, async t => {
  const f = await started(t)
  passDays(f, 6)
  await f.close(true)
  markRetentionPaused(f.dir)
  f.clock.advance(1000)
  await f.open()
  await f.run('RETENTION RESUME')
  passDays(f, 6.75)
  t.equal(await groupsOf(f), 'g')
  passDays(f, 0.5)
  t.equal(await groupsOf(f), '')
})

t.test('a job queue is spared', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET q GROUPTTL 7d; XCFGSET q QUEUE; XJOBADD q 0 job a')
  passDays(f, 8)
  t.equal(await groupsOf(f, 'q'), 'workers')
  t.match(await f.error('XCFGSET q GROUPTTL 0'), /^ERR GROUPTTL/)
})

t.test('among many groups, it goes in steps and keeps those that are used meanwhile', SLOW, async t => {
  const f = await started(t)
  await f.repeat(300, 'XGROUP CREATE s g# 0')
  passDays(f, 6.75)
  await f.replay()
  f.clock.advance(DAY_MS)
  let slices = 6
  f.server.timers.runDue(() => slices-- === 0)
  const left = (await groupsOf(f)).split(' ')
  t.ok(left.length > 100 && left.length < 300, `${left.length} groups are left`)
  await f.run(`XREADGROUP GROUP ${left[0]} ann STREAMS s >`)
  f.pass(0)
  t.equal(await groupsOf(f), left[0])
  await f.replay()
})

t.test('a replica follows its primary, and goes on when it is promoted', SLOW, async t => {
  const [primary, replica] = await Promise.all([startNode(t), startNode(t)])
  await replica.follow(primary)
  await primary.say('XGROUP CREATE s read $ MKSTREAM', 'XGROUP CREATE s unused $')
  const reader = await primary.connect()
  void reader.text('XREADGROUP', 'GROUP', 'read', 'ann', 'BLOCK', 0, 'STREAMS', 's', '>').catch(() => undefined)
  await until('it is blocked', () => primary.server.blockedCount === 1)
  await primary.say('XCFGSET s GROUPTTL 200ms')
  await caughtUp(primary.client, replica.client)
  await until('the replica has lost one', async () => !(await replica.say('XINFO GROUPS s')).includes('unused'))
  primary.server.timers.manual = true
  await caughtUp(primary.client, replica.client)
  t.equal(await replica.say('DEBUG DIGEST'), await primary.say('DEBUG DIGEST'))
  t.match(await replica.say('XINFO GROUPS s'), /^name read/)
  await replica.say('REPLICAOF NO ONE')
  await until('the new primary goes on', async () => (await replica.say('XINFO GROUPS s')) === '')
})
