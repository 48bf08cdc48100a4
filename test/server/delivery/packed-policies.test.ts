// Streams with a policy of their own stay packed, and behave as they do in pages.

import t from 'tap'
import { packDrainedStreams } from '../../../src/keyspace/value-packer.js'
import { runToEnd } from '../../../src/storage/cache/step-run.js'
import { sorted } from '../../../src/types/queue/prefix/catalog.js'
import type { StreamValue } from '../../../src/types/stream/stream-value.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { TimerFixture } from './timer-fixture.js'

const STEPS = Number(process.env.PACKED_POLICY_STEPS ?? 800)
const QUEUE = 'XGROUP CREATE q# g 0 MKSTREAM; XCFGSET q# GROUP g ACKWAIT 1000 MAXDELIVER 2 DEADLETTER dead'

const isPacked = (f: TimerFixture, key: string): boolean => f.server.keyspace.databases[0].info(key)!.isPacked
const sharedCount = (f: TimerFixture): number => queuesOf(f.server.keyspace).prefixes.ownPolicies.stored()[0].length

/** For the report of a difference. */
function describe({ server }: TimerFixture): string[] {
  return Array.from(server.keyspace.databases[0].scanner.keys(), ({ name, value }) => {
    const stream = value as StreamValue
    return [stream, ...stream.groups()].map((one, i) => {
      const { settings, state, trees } = policyOf(one) ?? {}
      const counts = trees?.flatMap(({ count }, at) => (count === 0 ? [] : `${at}:${count}`))
      return JSON.stringify([name, i, stream.length, sorted(settings ?? {}), sorted(state ?? {}), counts ?? []])
    })
  })
    .flat()
    .sort()
}

function packDrained({ server, clock }: TimerFixture): void {
  runToEnd(packDrainedStreams(server.keyspace, clock), server.keyspace.rows.attempt)
}

t.test('work queues stay packed, share their policy, and time out after a restart', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(50, `${QUEUE}; XCFGSET q# MAXLEN 0; XADD q# 1-0 n #; XREADGROUP GROUP g c STREAMS q# >`)
  t.same([isPacked(f, 'q1'), isPacked(f, 'q50'), sharedCount(f), await f.info('streams')], [true, true, 2, 50])
  await f.replay()
  await unloadEverything(f.server)
  await f.replay()
  t.same([await f.info('streams'), await f.info('timers')], [50, 50])
  await f.run('XACK q1 g 1-0; DEL q2; RENAME q3 renamed; COPY q4 copied')
  f.pass(1000)
  t.same([await f.info('streams'), await f.info('timed_out'), await f.run('XLEN q1')], [50, 49, 0])
  for (const key of ['renamed', 'copied']) {
    t.match(await f.run(`XREADGROUP GROUP g c STREAMS ${key} >`), [[key, [['1-0']]]])
  }
  f.pass(1000)
  t.equal(await f.run('XLEN dead'), 2)
  await f.run('XSCHEDULE q1 IN 99999999 n 1; FLUSHDB')
  t.same([await f.info('streams'), await f.info('timers')], [0, 0])
})

t.test('policies that differ for each stream are not shared', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(50, 'XGROUP CREATE q# g 0 MKSTREAM; XCFGSET q# GROUP g DEADLETTER dead:#')
  await unloadEverything(f.server)
  await f.replay()
  t.same([isPacked(f, 'q7'), sharedCount(f)], [true, 0])
  t.match(await f.config('q7 GROUP g'), { deadletter: 'dead:7' })
})

t.test('a few scheduled entries stay packed, and more get pages', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(16, 'XSCHEDULE few IN # n #; XSCHEDULE many IN # n #')
  await f.run(`XSCHEDULE many IN 17 n 17; XSCHEDULE large IN 1 n ${'x'.repeat(5000)}`)
  await f.repeat(250, 'XADD full #-0 n #')
  await f.repeat(10, 'XSCHEDULE full IN 1 n #')
  t.same(
    ['few', 'many', 'large', 'full'].map(key => isPacked(f, key)),
    [true, false, false, true],
  )
  await f.replay()
  f.pass(20)
  const lengths = await Promise.all(['few', 'many', 'large', 'full'].map(key => f.run(`XLEN ${key}`)))
  t.same([lengths, await f.info('timers')], [[16, 17, 1, 260], 0])
  await f.replay()
})

for (const [how, options] of [
  ['a last attempt times out', 'GROUP g ACKWAIT 1000 MAXDELIVER 1'],
  ['retention drops an entry', 'MAXAGE 1000 DROP ANY'],
]) {
  t.test(`a schedule that MAXBACKLOG has blocked goes on when ${how}`, SLOW, async t => {
    const f = await TimerFixture.start(t)
    await f.run(`XGROUP CREATE s g 0 MKSTREAM; XCFGSET s MAXBACKLOG 1; XCFGSET s ${options}`)
    await f.run('XADD s * n 1; XREADGROUP GROUP g c STREAMS s >; XSCHEDULE s IN 100 n 2')
    f.pass(100)
    t.match(await f.config('s'), { scheduled: 1 })
    f.pass(1000)
    t.match(await f.config('s'), { scheduled: 0, 'scheduled-added': 1 })
  })
}

t.test('a timer index that is rebuilt finds the packed streams', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.run('XSCHEDULE s IN 500 n 1')
  await unloadEverything(f.server)
  queuesOf(f.server.keyspace).timers.reset()
  f.pass(500)
  t.equal(await f.contents('s'), '1')
})

for (const [name, setUp] of [
  ['its own policy', `${QUEUE}; XCFGSET q# MAXLEN 0`],
  ["a prefix's policy", 'XPREFIXSET q MAXLEN 0; XPREFIXSET q GROUP g ACKWAIT 1000'],
]) {
  t.test(`a queue that has drained is packed again, with ${name}`, SLOW, async t => {
    const f = await TimerFixture.start(t)
    await f.repeat(1, setUp)
    await f.repeat(1000, 'XADD q1 #-0 n #')
    await f.run('XREADGROUP GROUP g c NOACK COUNT 999 STREAMS q1 >; XREADGROUP GROUP g c STREAMS q1 >')
    f.pass(100)
    t.same([await f.run('XLEN q1'), isPacked(f, 'q1')], [1, false])
    await f.run('XCLAIM q1 g c 0 1000-0 JUSTID')
    const digest = await f.run('DEBUG DIGEST')
    f.clock.advance(5000)
    while (!isPacked(f, 'q1')) await f.run('PING')
    t.equal(await f.run('DEBUG DIGEST'), digest)
    f.pass(1000)
    t.match(await f.config('q1 GROUP g'), { 'timed-out': 1 })
    await f.run('SAVE')
    await f.replay()
    t.match(await f.config('q1'), { maxlen: 0, trimmed: 999 })
  })
}

t.test('random commands give the same replies and data in both forms', SLOW, async t => {
  const rng = seeded()
  const [packed, paged] = [await TimerFixture.start(t), await TimerFixture.start(t, { packedMaxBytes: 0 })]
  let lastId = 0
  const key = (): string => rng.pick(['a', 'b', 'p:a', 'p:b'])
  const group = (): string => rng.pick(['g', 'g', 'h'])
  const id = (): string => `${Math.max(lastId - rng.below(12), 1)}-0`
  // Timeouts fall into a later pass than retention, because either may come first within one pass.
  const groupOption = (name: string): string =>
    rng.pick([
      'ACKWAIT 1200',
      'ACKWAIT NONE',
      'MAXDELIVER 2',
      'MAXDELIVER NONE',
      'BACKOFF 700 700',
      `DEADLETTER dead:${name}`,
      'MAXPENDING 3',
      'MAXPENDING NONE',
      'ORDERBY k',
      'ORDERBY NONE',
      'FAIRBY k',
      'FAIRBY NONE',
      'WEIGHT x 2',
      'MAXPENDINGPER 1',
      'FILTER k 2 x y',
      'FILTER NONE',
      'PAUSE 1300',
      'PAUSE 0',
    ])
  const streamOption = (): string =>
    rng.pick(['MAXLEN 0', 'MAXLEN 4', 'MAXLEN NONE', 'DROP ANY', 'DROP ACKED', 'MAXBACKLOG 9', 'MAXBACKLOG NONE'])
  const add = (): string => `XADD ${key()} ${++lastId}-0 k ${rng.pick(['x', 'y', 'z'])}`
  const read = (): string => `XREADGROUP GROUP ${group()} c${rng.below(2)} COUNT ${1 + rng.below(3)} STREAMS ${key()} >`
  const ack = (): string => `XACK ${key()} ${group()} ${id()} ${id()} ${id()} ${id()}`
  const configure = (name = key(), of = group()): string => `XCFGSET ${name} GROUP ${of} ${groupOption(name + of)}`
  const templates = [
    ...[add, read].flatMap(template => Array(4).fill(template)),
    ...Array(3).fill(ack),
    ...Array(2).fill(configure),
    () => `XCFGSET ${key()} ${streamOption()}`,
    () => `XGROUP CREATE ${key()} ${group()} 0 MKSTREAM`,
    () => `XNACK ${key()} ${group()} FAIL IDS 2 ${id()} ${id()}`,
    () => `XCLAIM ${key()} ${group()} c0 0 ${id()} ${id()} JUSTID`,
    () => `XDEL ${key()} ${id()} ${id()}`,
    () => rng.pick([`XCFGGET ${key()}`, `XINFO GROUPS ${key()}`, `XPENDING ${key()} ${group()}`]),
    () => rng.pick([`XSCHEDULE later IN ${rng.below(3) * 1000 + 100} k x`, 'XTRIM later MAXLEN 3', 'XSCHEDULED later']),
    () =>
      rng.pick([
        `XGROUP DESTROY ${key()} h`,
        `DEL ${key()}`,
        `RENAME ${key()} ${key()}`,
        // A new stream's index would race with DROP ANY, and may or may not move a group past a dropped entry.
        `XPREFIXSET p: ${streamOption().replace('ANY', 'ACKED')}`,
        `XPREFIXSET p: GROUP g ${rng.pick(['ACKWAIT 1200', 'MAXPENDING 2', 'FAIRBY k', 'FAIRBY NONE'])}`,
        'XPREFIXDEL p:',
      ]),
  ]
  const lines: string[] = []
  let packedSteps = 0
  for (let step = 0; step < STEPS; step++) {
    const line = rng.pick(templates)()
    lines.push(line)
    const [ours, theirs] = await Promise.all(
      [packed, paged].map(async f => {
        const reply = await f.run(line).catch((error: Error) => error.message)
        // Until retention and indexing, which wait a moment, are done in both.
        for (const ms of [0, 125, 125, 250]) f.pass(ms)
        return JSON.stringify([reply, await f.run('DEBUG DIGEST')])
      }),
    )
    if (ours !== theirs)
      return void t.same([ours, ...describe(packed)], [theirs, ...describe(paged)], lines.slice(-8).join('; '))
    const db = packed.server.keyspace.databases[0]
    if (queuesOf(db).hasOwnPolicies) packedSteps++
    if (rng.chance(0.02) && db.findEvenExpired('a') !== undefined) {
      packed.server.keyspace.releaseCursors()
      db.promote(db.findEvenExpired('a')!)
    }
    packDrained(packed)
    if (rng.chance(0.005)) await unloadEverything(packed.server)
    if (!rng.chance(0.003)) continue
    await Promise.all([packed.replay(), paged.replay()])
    // Replay sets early timers, which depend on when the last checkpoint was. They must not meet the next command.
    for (const f of [packed, paged]) f.pass(0)
  }
  t.ok(packedSteps > STEPS / 2, `packed streams had their own policy in ${packedSteps} steps`)
})
