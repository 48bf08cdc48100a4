// Stream commands that work in steps: they do what one run does, and other commands may run between the steps.

import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import t from 'tap'
import type { Test } from 'tap'
import { FOLLOWED_MAX } from '../../src/commands/stream/follow/followers.js'
import { CommandRunner } from '../../src/exec/command-runner.js'
import { Stream } from '../../src/types/stream/stream.js'
import { longestRun } from '../support/longest-run.js'
import { RespClient } from '../support/resp-client.js'
import { seeded, sized } from '../support/seeded.js'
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
      () => `XREADGROUP GROUP h ann${count()} STREAMS s s ${random.pick(['>', 0])} >`,
      () => `XREADGROUP GROUP h ann ${random.pick(['MAXCOUNT 45', 'MAXSIZE 900'])} STREAMS s s 0 ${random.below(last)}`,
      () => `XAUTOCLAIM s ${who()} ${random.pick([0, 15])} 0${count()}${random.pick(['', ' JUSTID'])}`,
      () => `XPENDING s g IDLE 15 - + ${random.pick([1001, 5000])}${random.pick(['', ' ann'])}`,
      () => `XACK s ${random.pick(['g', 'h'])} ${some()} ${some()}`,
      () => `XDEL s ${some()}`,
      () => `XTRIM s ${clause()}`,
      () => `XADD s ${clause()} ${++last}-0 f v`,
      () => `XGROUP DELCONSUMER s ${who()}`,
    ]
    for (let i = 0; i < sized(60, 150); i++) {
      await both(i < 2 ? commands[0]() : random.pick(commands)())
      for (const f of [stepped, whole]) f.clock.advance(10)
      if (random.chance(0.15)) await unloadEverything(stepped.server)
      if (i % 10 === 9) await both('XINFO STREAM s FULL COUNT 0')
    }
    await stepped.replay()
  }
})

t.test('XAUTOCLAIM leaves what lies behind a last attempt to the next call', async t => {
  const f = await filled(t, 9)
  await f.run('XCFGSET s GROUP g MAXDELIVER 3; XREADGROUP GROUP g ann STREAMS s >')
  await f.run('XCLAIM s g ann 0 2 RETRYCOUNT 2; XCLAIM s g ann 0 7 RETRYCOUNT 3; XDEL s 8')
  const [cursor, claimed, deleted] = (await f.run('XAUTOCLAIM s g bob 0 0')) as any[]
  t.same([cursor, ids(claimed), deleted], ['2-0', [1], []])
  t.same(ids(await f.run('XPENDING s g - + 99')), range(1, 9))
  await f.run('XAUTOCLAIM s g bob 0 2')
  t.same(((await f.run('XAUTOCLAIM s g bob 0 3')) as any[])[2], ['8-0'])
  t.equal(await f.run('XLEN s:dead'), 1)
})

t.test('a history read starts over on a stream that RENAME has put in its place', async t => {
  const f = await filled(t, 30)
  await f.run('XREADGROUP GROUP g ann STREAMS s >; COPY s other')
  const [[, read]] = await interrupted(f, 'XREADGROUP GROUP g ann STREAMS s 0', 'RENAME other s')
  const counts = ((await f.run('XPENDING s g - + 99')) as number[][]).map(row => row[3])
  t.same([ids(read), counts], [range(1, 30), Array(30).fill(2)])
})

t.test('a history read ends with what is left of its consumer', async t => {
  const f = await filled(t, 30)
  await f.run('XREADGROUP GROUP g ann STREAMS s >; COPY s pending')
  for (const [from, change] of [
    ['0', 'XGROUP DELCONSUMER s g ann; XCLAIM s g bob 0 3 FORCE'],
    ['0', `XACK s g ${range(1, 30).join(' ')}`],
    ['5', `XACK s g ${range(6, 30).join(' ')}`],
  ]) {
    await f.run('COPY pending s REPLACE')
    t.same(await interrupted(f, `XREADGROUP GROUP g ann STREAMS s ${from}`, change), [['s', []]], change.slice(0, 40))
  }
})

t.test('a history in steps has the redriven entries that the stream has lost', async t => {
  const f = await filled(t, 30)
  await f.run('XCFGSET s GROUP g MAXDELIVER 1; XREADGROUP GROUP g ann STREAMS s >; XNACK s g FATAL IDS 1 1-0')
  await f.run('XDEL s 1; XCFGSET s GROUP g MAXDELIVER 9')
  t.equal(await f.run('XREDRIVE s g'), 1)
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  const [[, entries]] = await interrupted(f, 'XREADGROUP GROUP g ann STREAMS s 0', 'PING')
  t.same(
    entries,
    range(1, 30).map(n => [`${n}-0`, ['f', String(n)]]),
  )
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

t.test('an ACKED trim spares what a group needs again after the first step', async t => {
  const f = await filled(t, 50)
  await f.run('XREADGROUP GROUP g ann COUNT 1 STREAMS s >; XGROUP SETID s g $')
  t.equal(await interrupted(f, 'XTRIM s MAXLEN 0 ACKED', 'XGROUP SETID s g 45; XCLAIM s g bob 0 30 FORCE'), 43)
  t.equal(await f.contents('s'), '1 30 46 47 48 49 50')
  await f.replay()
})

t.test('a command whose key goes or changes between its steps ends with the usual reply', async t => {
  for (const line of ['XREADGROUP GROUP g ann STREAMS s 0', 'XGROUP DELCONSUMER s g ann', 'XTRIM s MAXLEN 0 DELREF']) {
    for (const [change, reply] of [
      ['FLUSHALL', line.startsWith('XTRIM') ? /^10$/ : /NOGROUP|requires the key/],
      ['SET s text', /WRONGTYPE/],
      ['DEL s; CONFIG SET packed-max-bytes 8kb; XGROUP CREATE s g 0 MKSTREAM', /^(10|\[\["s",\[\]\]\])$/],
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
  'XREADGROUP GROUP g ann STREAMS s 0',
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
      t.same(await outcome(change), expected, `${line.slice(0, 34)}, then ${change}`)
    }
  }
})

t.test('a command that has begun waits for a journal that cannot be written', async t => {
  const f = await filled(t, 50)
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  const [{ durability }, id] = [f.server, (await f.run('CLIENT ID')) as number]
  let hasEnded = false
  const get = () => (!hasEnded && f.server.session(id)?.longCommand !== undefined ? 'MISCONF no journal' : undefined)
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
  await f.replay()
})

t.test('in a script, the last step is journaled as well as the earlier ones', async t => {
  const f = await filled(t, 50)
  await f.run('XREADGROUP GROUP g ann COUNT 25 STREAMS s >; XREADGROUP GROUP g bob STREAMS s >; SAVE')
  const calls = [`'XGROUP', 'DELCONSUMER', 's', 'g', 'ann'`, `'XADD', 's', 'MAXLEN', 5, 'DELREF', '99-0', 'f', 'v'`]
  t.same(await f.client.eval(`return {${calls.map(args => `redis.call(${args})`).join()}}`, 0), [25, '99-0'])
  await f.replay()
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
  const f = await filled(t, 3000, { streamStepEntries: 2000 })
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  await interrupted(f, 'XREADGROUP GROUP g ann STREAMS s 0', 'COPY s between')
  const again = async key => (await f.run(`XPENDING ${key} g - + 5000`)).filter(row => row[3] === 2).length
  t.same([await again('between'), await again('s')], [1024, 3000])
})

t.test('a command takes steps also while its client gets no replies', async t => {
  const f = await filled(t, 50)
  await f.run('XREADGROUP GROUP g ann STREAMS s >; COPY s other')
  const client = await RespClient.connect(f.server.tcpPort)
  t.teardown(() => client.close())
  const removed = longestRun(t, Stream.prototype, 'trim')
  const { reply, most } = await removed(async () => {
    client.send('CLIENT REPLY SKIP\r\nXTRIM s MAXLEN 0 DELREF\r\n')
    return client.text('XLEN', 's')
  })
  t.same([reply, most], [':0\r\n', 1])
})

t.test('a command that cannot go on after a reload says that it has made changes', async t => {
  const f = await filled(t, 50)
  t.match(await interrupted(f, 'XTRIM s MAXLEN 0 DELREF', 'DEBUG RELOAD'), /^UNCONFIRMED .* loaded again/)
  t.equal(await f.run('XLEN s'), 40)
})

t.test('when memory is short, a transaction is refused before its change, and a lone command takes steps', async t => {
  const ENTRIES = 50_000
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  await f.run('XGROUP CREATE s g 0 MKSTREAM')
  await f.client.eval(`for i = 1, ${ENTRIES} do redis.call('XADD', 's', i .. '-0', 'f', 'v') end`, 0)
  await f.client.eval(`redis.call('XREADGROUP', 'GROUP', 'g', 'ann', 'STREAMS', 's', '>')`, 0)
  await f.run('COPY s pending')
  await f.client.eval(`for i = 2, ${ENTRIES} do redis.call('XACK', 's', 'g', i .. '-0') end`, 0)
  await f.run('RENAME s stuck')

  const [{ run }, { freemem }] = [CommandRunner.prototype, os]
  const setFreemem = (value: () => number): void => void ((os.freemem = value), syncBuiltinESMExports())
  let isShort = false
  CommandRunner.prototype.run = function (session, command, request) {
    if (isShort) setFreemem(() => 65 << 20)
    try {
      return run.call(this, session, command, request)
    } finally {
      setFreemem(freemem)
    }
  }
  t.teardown(() => void (CommandRunner.prototype.run = run))
  const state = async () => [await f.run('XLEN s'), ((await f.run('XPENDING s g')) as number[])[0]]
  for (const [source, line, after] of [
    ['pending', 'XGROUP DELCONSUMER s g ann', [ENTRIES, 0]],
    ['pending', 'XTRIM s MAXLEN 5 DELREF', [5, 5]],
    ['stuck', `XADD s MAXLEN 5 ACKED ${ENTRIES + 1}-0 f v`, [5, 1]],
  ] as const) {
    await f.run(`COPY ${source} s REPLACE`)
    const [before, [name, ...args]] = [await state(), line.split(' ')]
    isShort = true
    const [[error]] = (await f.client.multi().call(name, args).exec())!
    t.match([error?.message, await state()], [/^OOM/, before], line)
    await f.run(line)
    isShort = false
    t.same(await state(), after)
  }
})
