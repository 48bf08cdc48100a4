// Stream commands that work in steps: they do what one run does, and other commands may run between the steps.

import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import t from 'tap'
import type { Test } from 'tap'
import { FOLLOWED_MAX } from '../../src/commands/stream/follow/followers.js'
import { CommandRunner } from '../../src/exec/command-runner.js'
import { seeded } from '../support/seeded.js'
import { SLOW } from '../support/slow.js'
import { unloadEverything } from '../support/unload.js'
import { until } from '../support/until.js'
import { TimerFixture } from './delivery/timer-fixture.js'

const ids = (entries: any): number[] => entries.map(([id]: string[]) => Number.parseInt(id))
const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i)

async function filled(t: Test, count: number, values = {}): Promise<TimerFixture> {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0, streamStepEntries: 10, ...values })
  await f.run('XGROUP CREATE s g 0 MKSTREAM')
  await f.repeat(count, 'XADD s #-0 f #')
  return f
}

type Change = (runner: CommandRunner) => unknown

const STEPS_MAX = 1000

/**
 * Runs `line`, and has another client run `meanwhile` after its first change. The next step waits for that. A command
 * whose steps do not end is stopped, so that its test fails instead of hanging.
 */
async function interrupted(f: TimerFixture, line: string, meanwhile: string | Change): Promise<any> {
  const other = f.connect()
  await other.ping()
  const { run } = CommandRunner.prototype
  let held: { runner: CommandRunner; release: () => void } | undefined
  let steps = 0
  const reply = new Promise(resolve => {
    CommandRunner.prototype.run = function (session, command, request) {
      if (!session.isHalfDone || (++steps > 1 && steps < STEPS_MAX)) return run.call(this, session, command, request)
      held = { runner: this, release: this.cold.postpone(session, command, request) }
      if (steps < STEPS_MAX) return
      resolve('the steps do not end')
      session.close('now')
    }
    f.run(line).then(resolve, error => resolve(error.message))
  })
  try {
    await until('the second step', () => held !== undefined)
    if (typeof meanwhile !== 'string') meanwhile(held!.runner)
    else for (const [name, ...args] of meanwhile.split('; ').map(one => one.split(' '))) await other.call(name, args)
    held!.release()
    return await reply
  } finally {
    CommandRunner.prototype.run = run
  }
}

t.test('commands in steps give the replies and the data of commands in one run', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  for (const [round, policy] of ['', '', '', 'MAXDELIVER 3 ACKWAIT 3600000'].entries()) {
    const start = (step: number) => TimerFixture.start(t, { packedMaxBytes: 0, streamStepEntries: step })
    const [stepped, whole] = [await start(random.pick([2, 7, 30])), await start(0)]
    const both = async (line: string): Promise<void> => {
      const [got, expected] = await Promise.all([stepped, whole].map(f => f.run(line).catch(error => error.message)))
      t.same(got, expected, line.slice(0, 80))
    }
    await both('XGROUP CREATE s g 0 MKSTREAM; XGROUP CREATE s h 0')
    if (policy !== '') await both(`XCFGSET s GROUP g ${policy}`)
    let last = 0
    const value = (): string => 'v'.repeat(round === 2 ? random.pick([5, 2500, 9000, 20_000]) : 5)
    const some = (): string => Array.from({ length: 25 }, () => `${random.between(1, last + 1)}-0`).join(' ')
    const who = (): string => `${random.pick(['g', 'g', 'h'])} ${random.pick(['ann', 'bob'])}`
    const count = (): string => random.pick(['', ' COUNT 45', ' COUNT 1000'])
    const clause = (): string =>
      `${random.pick([`MAXLEN ${random.below(80)}`, `MINID ${random.below(last)}`, 'MAXLEN ~ 20 LIMIT 33'])} ` +
      random.pick(['ACKED', 'ACKED', 'DELREF', 'KEEPREF'])
    const commands = [
      () => Array.from({ length: 70 }, () => `XADD s ${++last}-0 f ${value()}`).join(';'),
      () => Array.from({ length: 70 }, () => `XADD s ${++last}-0 f ${value()}`).join(';'),
      () => `XREADGROUP GROUP ${who()}${count()} STREAMS s >`,
      () => `XREADGROUP GROUP ${who()}${count()}${random.pick([' NOACK', ' WITHDELIVERY'])} STREAMS s >`,
      () => `XREADGROUP GROUP ${who()}${count()} STREAMS s ${random.pick([0, random.below(last)])}`,
      () => `XREADGROUP GROUP h ann${count()} STREAMS s s > >`,
      () => `XAUTOCLAIM s ${who()} ${random.pick([0, 15])} 0${count()}${random.pick(['', ' JUSTID'])}`,
      () => `XPENDING s g IDLE 15 - + ${random.pick([1001, 5000])}${random.pick(['', ' ann'])}`,
      () => `XACK s ${random.pick(['g', 'h'])} ${some()} ${some()}`,
      () => `XDEL s ${some()}`,
      () => `XTRIM s ${clause()}`,
      () => `XADD s ${clause()} ${++last}-0 f v`,
      () => `XGROUP DELCONSUMER s ${who()}`,
    ]
    for (let i = 0; i < 150; i++) {
      await both(i < 2 ? commands[0]() : random.pick(commands)())
      for (const f of [stepped, whole]) f.clock.advance(10)
      if (random.chance(0.15)) await unloadEverything(stepped.server)
      if (i % 10 === 9) await both('XINFO STREAM s FULL COUNT 0')
    }
    await stepped.replay()
  }
})

t.test('XAUTOCLAIM leaves what lies behind a last attempt to the next call, with and without steps', async t => {
  for (const streamStepEntries of [2, 0]) {
    const f = await filled(t, 9, { streamStepEntries })
    await f.run('XCFGSET s GROUP g MAXDELIVER 3; XREADGROUP GROUP g ann STREAMS s >')
    await f.run('XCLAIM s g ann 0 2 RETRYCOUNT 2; XCLAIM s g ann 0 7 RETRYCOUNT 3; XDEL s 8')
    const [cursor, claimed, deleted] = (await f.run('XAUTOCLAIM s g bob 0 0')) as any[]
    t.same([cursor, ids(claimed), deleted], ['2-0', [1], []])
    t.same(ids(await f.run('XPENDING s g - + 99')), range(1, 9))
    await f.run('XAUTOCLAIM s g bob 0 2')
    t.same(((await f.run('XAUTOCLAIM s g bob 0 3')) as any[])[2], ['8-0'])
    t.equal(await f.run('XLEN s:dead'), 1)
  }
})

t.test('a read of new entries ends where another consumer has taken over', async t => {
  const f = await filled(t, 50)
  const [[, entries]] = await interrupted(
    f,
    'XREADGROUP GROUP g ann STREAMS s >',
    'XREADGROUP GROUP g bob COUNT 5 STREAMS s >',
  )
  t.same(ids(entries), range(1, 10))
  t.same(await f.run('XPENDING s g'), [
    15,
    '1-0',
    '15-0',
    [
      ['ann', '10'],
      ['bob', '5'],
    ],
  ])
  await f.replay()
})

t.test('a command starts over on a stream that RENAME has put in its place', async t => {
  const f = await filled(t, 30)
  await f.run('COPY s unread; XREADGROUP GROUP g cy STREAMS s >; COPY s pending')
  const ownedBy = async (consumer: string) => ids(await f.run(`XPENDING s g - + 99 ${consumer}`))
  // The other group is where the first step has left this one.
  await f.run('COPY unread s REPLACE; COPY unread other; XGROUP SETID other g 10')
  const [[, read]] = await interrupted(f, 'XREADGROUP GROUP g ann STREAMS s >', 'RENAME other s')
  t.same([ids(read), await ownedBy('ann')], [range(11, 30), range(11, 30)])
  await f.run('COPY pending s REPLACE')
  const [, claimed] = await interrupted(f, 'XAUTOCLAIM s g bob 0 0', 'RENAME pending s')
  t.same([ids(claimed), await ownedBy('bob')], [range(1, 30), range(1, 30)])
})

t.test('a read ends with what is left of its entries and its consumer', async t => {
  const f = await filled(t, 30)
  await f.run('COPY s unread; XREADGROUP GROUP g ann STREAMS s >; COPY s pending')
  for (const [from, change, expected] of [
    ['>', `XDEL s ${range(11, 30).join(' ')}`, [range(1, 10)]],
    ['>', 'XTRIM s MAXLEN 0', null],
    ['>', 'XCFGSET s GROUP g MAXPENDING 10', [range(1, 10)]],
    ['0', 'XGROUP DELCONSUMER s g ann; XCLAIM s g bob 0 3 FORCE', [[]]],
    ['0', `XACK s g ${range(1, 30).join(' ')}`, [[]]],
    ['5', `XACK s g ${range(6, 30).join(' ')}`, [[]]],
  ] as const) {
    await f.run(`COPY ${from === '>' ? 'unread' : 'pending'} s REPLACE`)
    const reply = await interrupted(f, `XREADGROUP GROUP g ann STREAMS s ${from}`, change)
    t.same(Array.isArray(reply) ? reply.map(([, entries]) => ids(entries)) : reply, expected, change.slice(0, 40))
  }
})

const LONG_FOLLOW = `XFOLLOW STREAMS ${range(1, 30).join(' ')} ${'0 '.repeat(30).trim()}`

t.test('XFOLLOW stops if its set has filled up between its steps', async t => {
  const f = await filled(t, 1)
  const session = f.server.session((await f.run('CLIENT ID')) as number)!
  const reply = await interrupted(f, LONG_FOLLOW, () => (session.followSet!.size += FOLLOWED_MAX))
  session.followSet!.size -= FOLLOWED_MAX
  t.match(reply, /^UNCONFIRMED/)
  t.equal(session.followSet!.size, 10)
})

t.test('a read reports a key whose slot has moved between the steps of XFOLLOW', async t => {
  const f = await filled(t, 1)
  const router = {
    defersWakeup: () => false,
    keyRefusal: (_: unknown, key: string) => (key === '25' ? 'MOVED' : undefined),
  }
  // Only commands see a cluster, so that admission routes nothing.
  const move = (runner: CommandRunner) =>
    Object.defineProperty(runner.context.server, 'cluster', { get: () => (runner.running ? { router } : undefined) })
  t.equal(await interrupted(f, LONG_FOLLOW, move), 30)
  t.match(await f.run('XREADFOLLOWED'), [['25']])
})

t.test('a history read leaves out what was acknowledged or claimed between its steps', async t => {
  const f = await filled(t, 30)
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  const [[, entries]] = await interrupted(
    f,
    'XREADGROUP GROUP g ann STREAMS s 0',
    'XACK s g 2 25; XCLAIM s g bob 0 3; XDEL s 4',
  )
  t.same(
    ids(entries),
    range(1, 30).filter(n => ![2, 3, 25].includes(n)),
  )
  t.same(entries[1], ['4-0', null])
  t.same(await f.run('XPENDING s g 30 30 1'), [['30-0', 'ann', 0, 2]])
  await f.replay()
})

t.test('a history read reaches its last entry although earlier ones were claimed for it between its steps', async t => {
  const f = await filled(t, 30)
  await f.run('XREADGROUP GROUP g bob COUNT 2 STREAMS s >; XREADGROUP GROUP g ann STREAMS s >')
  const [[, entries]] = await interrupted(f, 'XREADGROUP GROUP g ann STREAMS s 0', 'XCLAIM s g ann 0 1 2')
  t.same(ids(entries), range(1, 30))
})

t.test('what steps have delivered is in the reply, and a last attempt of another stream comes next', async t => {
  for (const streams of ['s t', 't s']) {
    const f = await filled(t, 30)
    await f.run('XGROUP CREATE t g 0 MKSTREAM; XCFGSET t GROUP g MAXDELIVER 1; XADD t 1-0 f v')
    const read = async () =>
      ((await f.run(`XREADGROUP GROUP g ann STREAMS ${streams} > >`)) as any[]).map(([key, entries]) => [
        key,
        ids(entries),
      ])
    t.same([await read(), await read()], [[['s', range(1, 30)]], [['t', [1]]]])
  }
})

t.test('an ACKED trim spares what a group needs again after the first step', async t => {
  const f = await filled(t, 50)
  await f.run('XREADGROUP GROUP g ann COUNT 1 STREAMS s >; XGROUP SETID s g $')
  t.equal(await interrupted(f, 'XTRIM s MAXLEN 0 ACKED', 'XGROUP SETID s g 45; XCLAIM s g bob 0 30 FORCE'), 43)
  t.equal(await f.contents('s'), '1 30 46 47 48 49 50')
  await f.replay()
})

t.test('XAUTOCLAIM sends no entry that was deleted between its steps', async t => {
  const f = await filled(t, 30)
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  const [cursor, entries, deleted] = await interrupted(f, 'XAUTOCLAIM s g bob 0 0', 'XDEL s 2 20')
  t.same([cursor, ids(entries), deleted], ['0-0', range(1, 30).filter(n => n !== 2 && n !== 20), ['20-0']])
})

t.test('a command whose key goes or changes between its steps ends with the usual reply', async t => {
  const commands = [
    'XREADGROUP GROUP g ann STREAMS s 0',
    'XREADGROUP GROUP g ann STREAMS s >',
    'XAUTOCLAIM s g bob 0 0',
  ]
  for (const line of [...commands, 'XGROUP DELCONSUMER s g ann', 'XTRIM s MAXLEN 0 DELREF']) {
    for (const [change, reply] of [
      ['FLUSHALL', line.startsWith('XTRIM') ? /^10$/ : /NOGROUP|requires the key/],
      ['SET s text', /WRONGTYPE/],
      [
        'DEL s; CONFIG SET packed-max-bytes 8kb; XGROUP CREATE s g 0 MKSTREAM',
        /^(10|null|\[\["s",\[\]\]\]|\["0-0",\[\],\[\]\])$/,
      ],
    ] as const) {
      const f = await filled(t, 60)
      await f.run('XREADGROUP GROUP g ann COUNT 30 STREAMS s >')
      t.match(JSON.stringify(await interrupted(f, line, change)), reply, `${line}, then ${change}`)
      await f.close(false)
    }
  }
})

t.test('a step that has to wait for admission keeps the progress, and the next command starts afresh', async t => {
  const f = await filled(t, 50)
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  const dropped = interrupted(f, 'XGROUP DELCONSUMER s g ann', 'CLIENT PAUSE 100000 WRITE')
  const admin = f.connect()
  await until('the step waits', async () => /flags=b/.test((await admin.client('LIST')) as string))
  await admin.client('UNPAUSE')
  t.equal(await dropped, 50)
  t.equal(await f.run('XGROUP DELCONSUMER s g ann'), 0)
})

const LONG_COMMANDS = [
  'XREADGROUP GROUP g ann STREAMS s >',
  'XREADGROUP GROUP g ann STREAMS s 0',
  'XAUTOCLAIM s g bob 0 0',
  'XGROUP DELCONSUMER s g ann',
  'XTRIM s MAXLEN 0 DELREF',
  'XADD s MAXLEN 1 DELREF 99-0 f last',
  LONG_FOLLOW,
]

t.test('a command that has begun finishes, although a new one would be refused', SLOW, async t => {
  const f = await filled(t, 60)
  await f.run('XREADGROUP GROUP g ann COUNT 30 STREAMS s >; XCFGSET s MAXBACKLOG 1000; RENAME s first')
  await f.run('ACL SETUSER ann on nopass +@all ~*')
  const admin = f.connect()
  for (const line of LONG_COMMANDS) {
    const outcome = async (change: string): Promise<unknown> => {
      await admin.call('CONFIG', 'SET', 'min-replicas-to-write', 0, 'maxmemory', 0, 'max-disk-bytes', 0)
      await admin.call('ACL', 'SETUSER', 'ann', '+@all', 'allkeys')
      await f.run('RESET; AUTH ann x; DEL 30; COPY first s REPLACE')
      return [await interrupted(f, line, change), await admin.xlen('s'), await admin.xpending('s', 'g')]
    }
    const expected = await outcome('PING')
    for (const change of [
      'CONFIG SET min-replicas-to-write 1',
      'CONFIG SET maxmemory 1',
      'CONFIG SET max-disk-bytes 1',
      'ACL SETUSER ann -@all resetkeys',
      'XCFGSET s MAXBACKLOG 1; SET 30 text',
    ]) {
      // A read limits its new entries to the disk's room.
      if (line.endsWith('>') && change.includes('disk')) continue
      t.same(await outcome(change), expected, `${line.slice(0, 34)}, then ${change}`)
    }
  }
})

t.test('a command that has begun waits for a journal that cannot be written', async t => {
  const f = await filled(t, 50)
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  const [{ durability }, id] = [f.server, (await f.run('CLIENT ID')) as number]
  let hasEnded = false
  const get = () => (!hasEnded && f.server.session(id)?.progress !== undefined ? 'MISCONF no journal' : undefined)
  Object.defineProperty(durability, 'writeFault', { get, configurable: true })
  const dropped = f.run('XGROUP DELCONSUMER s g ann')
  await until('the step waits', () => f.server.session(id)!.blocked)
  hasEnded = true
  f.clock.advance(1000)
  t.equal(await dropped, 50)
})

t.test('XADD is admitted once, although the backlog fills between its steps', async t => {
  const f = await filled(t, 50)
  await f.run('XCFGSET s MAXBACKLOG 1000')
  t.equal(await interrupted(f, 'XADD s MAXLEN 1 DELREF 99-0 f last', 'XCFGSET s MAXBACKLOG 1'), '99-0')
})

t.test('a command that cannot finish says that it has made changes', async t => {
  const f = await filled(t, 50)
  const passed = await interrupted(f, 'XADD s MAXLEN 1 DELREF 60-0 f v', 'XADD s 70-0 f v')
  t.match(passed, /^UNCONFIRMED .*: ERR The ID specified/)
  const demoted = await interrupted(f, 'XTRIM s MAXLEN 0 DELREF', `REPLICAOF 127.0.0.1 ${f.server.tcpPort}`)
  t.match(demoted, /^UNCONFIRMED .*: READONLY/)
  await t.rejects(f.run('XTRIM s MAXLEN 0 DELREF'), { message: /^READONLY/ })
})

t.test('XADD adds its entry once, with the last step of its trim', async t => {
  const f = await filled(t, 50)
  t.equal(await interrupted(f, 'XADD s MAXLEN 3 DELREF 99-0 f last', 'XADD s 60-0 f other'), '99-0')
  t.equal(await f.contents('s'), '50 other last')
  await f.replay()
})

t.test('a transaction runs such commands in one run', async t => {
  const f = await filled(t, 50)
  const replies = await f.client
    .multi()
    .xreadgroup('GROUP', 'g', 'ann', 'STREAMS', 's', '>')
    .call('XTRIM', 's', 'MAXLEN', 0, 'DELREF')
    .exec()
  t.same([ids((replies![0][1] as any)[0][1]), replies![1][1]], [range(1, 50), 50])
})

t.test('XPENDING streams more idle entries than a step, as they were when it began', async t => {
  const f = await filled(t, 2600)
  await f.run('XREADGROUP GROUP g ann COUNT 2000 STREAMS s >; XREADGROUP GROUP g bob STREAMS s >')
  f.clock.advance(100)
  await f.run('XCLAIM s g ann 0 7 2500')
  const idle = range(1, 2600).filter(n => n !== 7 && n !== 2500)
  t.same(ids(await f.run('XPENDING s g IDLE 50 - + 5000')), idle)
  t.same(ids(await f.run('XPENDING s g IDLE 50 5 + 1500')), idle.slice(4, 1504))
  t.same(ids(await f.run('XPENDING s g IDLE 50 - + 5000 ann')), idle.slice(0, 1999))
  t.same(await f.run('XPENDING s g IDLE 500 - + 5000'), [])
})

t.test('a step that holds an object for each pending entry takes 1,024 at most', async t => {
  for (const line of ['XREADGROUP GROUP g ann STREAMS s 0', 'XAUTOCLAIM s g bob 0 0 COUNT 5000']) {
    const f = await filled(t, 3000, { streamStepEntries: 2000 })
    await f.run('XREADGROUP GROUP g ann STREAMS s >')
    await interrupted(f, line, 'COPY s between')
    const again = async key => (await f.run(`XPENDING ${key} g - + 5000`)).filter(row => row[3] === 2).length
    t.same([await again('between'), await again('s')], [1024, 3000], line)
  }
})

t.test('by default a command takes steps only if one run would not fit in memory', async t => {
  const ENTRIES = 70_000
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  await f.run('XGROUP CREATE s g 0 MKSTREAM')
  const fill = `for i = 1, ${ENTRIES} do redis.call('XADD', 's', i .. '-0', 'f', 'v') end`
  const client = f.connect()
  await client.eval(fill, 0)
  await f.run('COPY s unread; XREADGROUP GROUP g ann STREAMS s >; COPY s pending')
  await client.eval(`for i = 2, ${ENTRIES} do redis.call('XACK', 's', 'g', i .. '-0') end`, 0)
  await f.run('RENAME s stuck')

  const [{ run }, { freemem }] = [CommandRunner.prototype, os]
  const setFreemem = (value: () => number): void => void ((os.freemem = value), syncBuiltinESMExports())
  let [steps, isShort] = [0, false]
  CommandRunner.prototype.run = function (session, command, request) {
    if (session.progress !== undefined) steps++
    if (isShort) setFreemem(() => 65 << 20)
    try {
      return run.call(this, session, command, request)
    } finally {
      setFreemem(freemem)
    }
  }
  t.teardown(() => void (CommandRunner.prototype.run = run))
  const outcome = async (source: string, line: string, short: boolean) => {
    await f.run(`COPY ${source} s REPLACE`)
    ;[steps, isShort] = [0, short]
    const reply = JSON.stringify(await f.run(line))
    isShort = false
    return { hasSteps: steps > 0, data: [reply, await f.run('XLEN s'), await f.run('XPENDING s g')] }
  }
  for (const [source, line] of [
    ['unread', 'XREADGROUP GROUP g ann STREAMS s >'],
    ['pending', 'XREADGROUP GROUP g ann STREAMS s 0'],
    ['pending', `XAUTOCLAIM s g bob 0 0 COUNT ${ENTRIES} JUSTID`],
    ['pending', 'XGROUP DELCONSUMER s g ann'],
    ['pending', 'XTRIM s MAXLEN 5 DELREF'],
    ['stuck', `XADD s MAXLEN 5 ACKED ${ENTRIES + 1}-0 f v`],
  ]) {
    const [roomy, short] = [await outcome(source, line, false), await outcome(source, line, true)]
    t.same([roomy.hasSteps, short.hasSteps], [false, true], line)
    t.ok(JSON.stringify(roomy.data) === JSON.stringify(short.data), 'the steps have the same result')
  }
})
