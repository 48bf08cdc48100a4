// Commands and retention on a stream with very many groups or consumers, and trims of very many pages, do bounded work
// between two pauses. The cases count the groups that are read.

import t from 'tap'
import type { Test } from 'tap'
import { queuesOf } from '../../src/commands/queue/queues-of.js'
import { deliveryOf } from '../../src/types/queue/accessors.js'
import { Consumer } from '../../src/types/stream/groups/consumer.js'
import { ConsumerGroup } from '../../src/types/stream/groups/group.js'
import { Stream } from '../../src/types/stream/stream.js'
import { longestRun } from '../support/longest-run.js'
import { SLOW } from '../support/slow.js'
import { unloadEverything } from '../support/unload.js'
import { TimerFixture } from './delivery/timer-fixture.js'

const GROUPS = 2200
const POLICY_GROUPS = 1300

function repeat(f: TimerFixture, count: number, ...calls: string[]): Promise<unknown> {
  return f.client.eval(`for i = 1, ${count} do ${calls.map(args => `redis.call(${args})`).join(' ')} end`, 0)
}

const streamOf = (f: TimerFixture): Stream => f.server.keyspace.database(0).peek('s')!.value as Stream

/** Each group has read the entries 1 to 3, and has 1 and 3 pending. */
async function leaked(t: Test, groups: number): Promise<TimerFixture> {
  const f = await TimerFixture.start(t)
  await f.repeat(3, 'XADD s #-0 f #')
  const read = `'XREADGROUP', 'GROUP', 'g' .. i, 'ann', 'STREAMS', 's', '>'`
  await repeat(f, groups, `'XGROUP', 'CREATE', 's', 'g' .. i, 0`, read, `'XACK', 's', 'g' .. i, '2-0'`)
  return f
}

async function unloadGroups(f: TimerFixture): Promise<void> {
  await f.run('SAVE')
  f.server.keyspace.rows.cache.unloadParts(Infinity)
}

t.test('commands visit unloaded groups a few at a time', SLOW, async t => {
  const f = await leaked(t, GROUPS)
  const reads = longestRun(t, ConsumerGroup, 'decode')
  const check = async (line: string, mostMax = 300): Promise<unknown> => {
    await unloadGroups(f)
    const { reply, most } = await reads(() => f.run(line))
    t.ok(most <= mostMax, `${line}: ${most} groups in one run`)
    return reply
  }
  const names = Array.from({ length: GROUPS }, (_, i) => `g${i + 1}`).sort()
  const row = (name: string) => ['name', name, 'consumers', 1, 'pending', 2, 'last-delivered-id', '3-0']
  const rows = (await check('XINFO GROUPS s')) as unknown[][]
  t.equal(JSON.stringify(rows.map(one => one.slice(0, 8))), JSON.stringify(names.map(row)))
  const full = (await check('XINFO STREAM s FULL')) as unknown[]
  const [[, atomic]] = (await f.client.multi().call('XINFO', 'STREAM', 's', 'FULL').exec())!
  t.equal(JSON.stringify(full), JSON.stringify(atomic))
  t.equal((full.at(-1) as unknown[][]).map(group => group[1]).join(), names.join())

  await check('XCFGGET s', 1)
  await check('XSETID s 5-0 ENTRIESADDED 9', 0)
  t.same(await check('XACKDEL s g1 ACKED IDS 1 1-0'), [2])
  t.same(await check('XDELEX s ACKED IDS 2 3-0 9-0'), [2, 2])
  t.equal(await check('XTRIM s MAXLEN 0 ACKED'), 1)
  t.equal(await f.contents('s'), '1 3')
  t.same([streamOf(f).rows.watchers?.size, streamOf(f).object.held], [0, false])

  await f.run('XCFGSET s MAXBACKLOG 2')
  await t.rejects(f.run('XADD s * f v'), /BACKLOG group 'g\d+' has 2/)
  const lags = longestRun(t, Stream.prototype, 'countAfter')
  const scans = longestRun(t, streamOf(f).groupTable, 'eachFigures')
  const refused = () => t.rejects(f.run('XADD s * f v'), /BACKLOG/)
  t.same([(await lags(refused)).most <= 2, (await scans(refused)).most], [true, 0], 'a refusal asks one group')
})

t.test('retention takes bounded steps among many groups, and a pass that is cut off begins again', SLOW, async t => {
  const f = await leaked(t, 600)
  const reads = t.capture(ConsumerGroup, 'decode', ConsumerGroup.decode)
  /** Runs one timer at a time, until `isDone`. */
  const runUntil = async (isDone: () => boolean): Promise<void> => {
    let [runs, most] = [0, 0]
    for (f.clock.advance(1000); !isDone() && runs < 200; runs++) {
      await unloadGroups(f)
      reads()
      f.server.timers.runDue(
        (
          (turns = 0) =>
          () =>
            ++turns > 1
        )(),
      )
      most = Math.max(most, reads().length)
    }
    t.ok(runs > 2 && runs < 200 && most <= 300, `${runs} runs, ${most} groups in one`)
  }
  await f.run('XCFGSET s MAXLEN 1')
  await runUntil(() => streamOf(f).length === 2)
  t.equal(await f.contents('s'), '1 3')

  await f.run('XCFGSET s DROP ANY')
  await runUntil(() => streamOf(f).capacity().pending < 1000)
  t.equal(streamOf(f).length, 2, 'the groups acknowledge first')
  await f.replay()
  await f.run('XGROUP CREATE s late 0')
  f.clock.advance(1000)
  f.server.timers.runDue(
    (
      (turns = 0) =>
      () =>
        ++turns > 3
    )(),
  )
  await f.run('XREADGROUP GROUP late ann STREAMS s >')
  f.pass(1000)
  t.same([await f.contents('s'), streamOf(f).capacity().pending], ['3', 601])
  t.match(await f.config('s'), { trimmed: 2, 'dropped-unfinished': 1 })
  t.equal(streamOf(f).object.held, false)
  await f.replay()
})

/** Each group has a policy, and has acknowledged the only entry. */
async function withPolicies(t: Test, policy: string): Promise<TimerFixture> {
  const f = await TimerFixture.start(t, { pageCacheBytes: 8 << 20 })
  await f.run('XADD s 1-0 f 1')
  const options = policy.split(' ').map(word => `'${word}'`)
  const configure = `'XCFGSET', 's', 'GROUP', 'g' .. i, ${options.join()}`
  await repeat(f, POLICY_GROUPS, `'XGROUP', 'CREATE', 's', 'g' .. i, '$', 'ENTRIESREAD', 1`, configure)
  f.pass(1000)
  return f
}

/** Runs the timers on unloaded groups, and gives the most groups that one run has read. */
async function mostInTimers(t: Test, f: TimerFixture, ms: number): Promise<number> {
  await unloadGroups(f)
  let [reads, most] = [0, 0]
  const { runner } = f.server.executor
  const [{ decode }, { background }] = [ConsumerGroup, runner]
  ConsumerGroup.decode = (...args) => ((most = Math.max(most, ++reads)), decode(...args))
  runner.background = work => ((reads = 0), background.call(runner, work))
  try {
    f.pass(ms)
  } finally {
    ;[ConsumerGroup.decode, runner.background] = [decode, background]
  }
  t.ok(most > 0, 'the timers read groups')
  return most
}

t.test('whole visits of many groups with a policy leave most of them unloaded', SLOW, async t => {
  const f = await withPolicies(t, 'FAIRBY f')
  const digest = await f.run('DEBUG DIGEST-VALUE s')
  await unloadGroups(f)
  t.same(await f.run('DEBUG DIGEST-VALUE s'), digest)
  await f.client.restore('c', 0, await f.client.dumpBuffer('s'))
  await f.run('XCFGSET s MAXBACKLOG 1; XADD s 2-0 f 2')
  await t.rejects(f.run('XADD s 3-0 f 3'), /BACKLOG/)
  t.ok([...streamOf(f).groupTable.loaded()].length <= 1025)
  t.same(await f.run('DEBUG DIGEST-VALUE c'), digest)

  await unloadGroups(f)
  const lowered = await longestRun(
    t,
    ConsumerGroup,
    'decode',
  )(() => f.run('XTRIM c MAXLEN 0; XSETID c 1-0 ENTRIESADDED 0'))
  t.ok(lowered.most <= 300 && lowered.steps > 5, `${lowered.most} groups in one run, ${lowered.steps} steps`)
  const copy = f.server.keyspace.database(0).peek('c')!.value as Stream
  t.same(new Set(copy.groups().map(group => group.position)), new Set([0]))
  await f.replay()
})

t.test('an XSETID that fails among many groups leaves no wrong position', SLOW, async t => {
  const f = await withPolicies(t, 'ACKWAIT 1000')
  await f.run('XTRIM s MAXLEN 0')
  const other = await f.connect()
  const lowering = f.run('XSETID s 1-0 ENTRIESADDED 0')
  await Promise.all([t.rejects(lowering, /smaller than the target stream/), other.xadd('s', '2-0', 'f', 2)])
  const positions = streamOf(f)
    .groups()
    .map(group => group.position)
  t.same(new Set(positions), new Set([1, undefined]))
  await f.run('XREADGROUP GROUP g1300 ann STREAMS s >; XREADGROUP GROUP g1 ann STREAMS s >')
  t.same([streamOf(f).group('g1')!.position, streamOf(f).group('g1300')!.position], [2, 2])
})

t.test('adds ask many groups for the room of a tenant in steps, and the limit stays exact', SLOW, async t => {
  const f = await withPolicies(t, 'FAIRBY f MAXBACKLOGPER 5')
  await f.run('XCFGSET s GROUP g900 MAXBACKLOGPER 3')
  const reads = longestRun(t, ConsumerGroup, 'decode')
  const producers = await Promise.all(Array.from({ length: 6 }, () => f.connect()))
  await unloadGroups(f)
  const { reply, most } = await reads(() =>
    Promise.allSettled(producers.map((one, i) => one.xadd('s', '*', 'f', i === 0 ? 'b' : 'a'))),
  )
  const refusal = "BACKLOG tenant 'a' has 3 unfinished entries in group 'g900'; its limit is 3"
  t.same(
    reply.flatMap(one => (one.status === 'rejected' ? [one.reason.message] : [])),
    [refusal, refusal],
  )
  t.ok(most <= 300, `${most} groups in one run`)
  const [[, added], [error]] = (await f.client.multi().xadd('s', '*', 'f', 'b').xadd('s', '*', 'f', 'a').exec())!
  t.match([added, error?.message], [/^\d+-\d+$/, refusal])

  await f.run('XGROUP CREATE s jobs $; XJOBSET s jobs id')
  await unloadGroups(f)
  const batch = await reads(() => f.run('XJOBADD s JOBS 0 2 id 1 f b 0 2 id 2 f b 0 2 id 3 f c'))
  t.same(batch.reply, [1, refusal.replace("'a'", "'b'"), 1])
  t.ok(batch.most <= 300, `${batch.most} groups in one run`)
  t.same([streamOf(f).rows.watchers?.size, streamOf(f).object.held], [0, false])
  await f.replay()
})

t.test('MAXBACKLOG finds the slowest of many groups that filter, a few at a time', SLOW, async t => {
  const f = await withPolicies(t, 'FILTER f 1 x')
  await f.run('XCFGSET s GROUP g900 FILTER f 1 a')
  await f.repeat(3, 'XADD s * f b')
  await f.run('XCFGSET s MAXBACKLOG 2')
  const reads = longestRun(t, ConsumerGroup, 'decode')
  const producers = await Promise.all(Array.from({ length: 4 }, () => f.connect()))
  await unloadGroups(f)
  const adds = await reads(() => Promise.allSettled(producers.map(one => one.xadd('s', '*', 'f', 'a'))))
  const refusal = "BACKLOG group 'g900' has 2 unread or pending entries; MAXBACKLOG is 2"
  t.same(
    adds.reply.flatMap(one => (one.status === 'rejected' ? [one.reason.message] : [])),
    [refusal, refusal],
  )
  await unloadGroups(f)
  const config = await reads(() => f.config('s'))
  t.match(config.reply, { backlog: 2, 'slowest-group': 'g900' })
  t.ok(Math.max(adds.most, config.most) <= 300, `${adds.most} and ${config.most} groups in one run`)
})

t.test('a lost timer index gets the timers of many groups back in steps, also after a RENAME', SLOW, async t => {
  const f = await withPolicies(t, 'ACKWAIT 60000')
  await f.run('XADD s 2-0 f 2; RENAME s moved')
  await repeat(f, POLICY_GROUPS, `'XREADGROUP', 'GROUP', 'g' .. i, 'ann', 'STREAMS', 'moved', '>'`)
  f.pass(1000)
  const { timers } = queuesOf(f.server.keyspace)
  timers.reset()
  await unloadGroups(f)
  t.equal((await longestRun(t, ConsumerGroup, 'decode')(() => f.run('RENAME moved s'))).most, 0)
  t.ok((await mostInTimers(t, f, 1000)) <= 300)
  t.same([timers.incomplete, timers.timerCount >= POLICY_GROUPS], [false, true])
})

t.test('IDLETTL searches many groups for a pause in steps', SLOW, async t => {
  const f = await withPolicies(t, 'ACKWAIT 1000')
  await f.run(`XCFGSET s GROUP g700 PAUSE 20000; XTRIM s MAXLEN 0; XCFGSET s IDLETTL 5000`)
  f.pass(1000)
  t.ok((await mostInTimers(t, f, 6000)) <= 300)
  t.equal(await f.run('EXISTS s'), 1)
  for (let i = 0; i < 4; i++) f.pass(6000)
  t.equal(await f.run('EXISTS s'), 0)
  await f.replay()
})

t.test('a step of the clock reaches each of many groups, a few at a time', SLOW, async t => {
  const f = await withPolicies(t, 'PAUSE 60000')
  f.clock.step(-3_600_000)
  t.ok((await mostInTimers(t, f, 1000)) <= 300)
  f.pass(60_000)
  const nowMs = f.clock.nowMs()
  t.same(
    streamOf(f)
      .groups()
      .filter(group => deliveryOf(group)!.pausedForMs(nowMs) > 0).length,
    0,
  )
  await f.replay()
})

t.test('the timer releases deleted entries from a crowd of groups, and indexes new ones', SLOW, async t => {
  const CROWD = 400
  const f = await TimerFixture.start(t)
  await f.repeat(4, 'XADD s #-0 f #')
  await repeat(
    f,
    CROWD,
    `'XGROUP', 'CREATE', 's', 'g' .. i, 0`,
    `'XCFGSET', 's', 'GROUP', 'g' .. i, 'BACKOFF', 3600000, 3600000, 'FAIRBY', 'f'`,
    `'XREADGROUP', 'GROUP', 'g' .. i, 'ann', 'COUNT', 3, 'STREAMS', 's', '>'`,
    `'XNACK', 's', 'g' .. i, 'FAIL', 'IDS', 3, '1-0', '2-0', '3-0'`,
  )
  f.pass(1000)
  const reads = longestRun(t, ConsumerGroup, 'decode')
  const states = (): string[] => [
    ...new Set(
      streamOf(f)
        .groups()
        .map(one => `${one.pendingCount} ${one.lag()}`),
    ),
  ]
  for (const [line, state] of [
    ['XDEL s 2-0 4-0', '2 0'],
    ['XTRIM s MAXLEN 1', '1 0'],
    ['XADD s 5-0 f 5', '1 1'],
  ]) {
    await unloadGroups(f)
    t.equal((await reads(() => f.run(line))).most, 0, line)
    t.ok((await mostInTimers(t, f, 1000)) <= 64)
    t.same(states(), [state])
  }
  t.same(
    new Set(
      streamOf(f)
        .groups()
        .map(one => deliveryOf(one)!.scheduler.backlog.count),
    ),
    new Set([1]),
  )
  await f.run('XCFGSET s MAXLEN 0 DROP ANY')
  f.pass(1000)
  t.same([states(), streamOf(f).object.held], [['0 0'], false])
  t.match(await f.config('s'), { trimmed: 2, 'dropped-unfinished': 2 })
  await f.replay()
})

t.test('very many consumers are listed in steps', SLOW, async t => {
  const f = await leaked(t, 1)
  await repeat(f, GROUPS, `'XGROUP', 'CREATECONSUMER', 's', 'g1', 'c' .. i`)
  const reads = longestRun(t, Consumer, 'decode')
  const names = ['ann', ...Array.from({ length: GROUPS }, (_, i) => `c${i + 1}`)].sort()
  await unloadGroups(f)
  const { reply, most, steps } = await reads(() => f.run('XINFO CONSUMERS s g1'))
  t.equal((reply as unknown[][]).map(row => row[1]).join(), names.join())
  t.ok(most <= 256 && steps > 8, `${most} consumers in one run, ${steps} steps`)
  await unloadGroups(f)
  const [group] = ((await f.run('XINFO STREAM s FULL')) as unknown[]).at(-1) as unknown[][]
  const consumers = group.at(-1) as unknown[][]
  t.equal(consumers.map(row => row[1]).join(), names.join())
  t.equal((consumers[0].at(-1) as unknown[]).length, 2)
})

t.test('a long plain trim takes steps, and leaves what one in a single step leaves', SLOW, async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  const removed = longestRun(t, Stream.prototype, 'trim')
  const trims = ['XTRIM # MAXLEN 77', 'XTRIM # MINID ~ 555 LIMIT 0', 'XTRIM # MAXLEN ~ 5 LIMIT 333']
  for (const [i, trim] of [...trims, 'XADD # MAXLEN ~ 90 LIMIT 0 999-0 f v'].entries()) {
    // The last nodes are longer than a step.
    await f.run(`CONFIG SET stream-node-max-bytes ${i === 3 ? 0 : 4096}; FLUSHALL`)
    for (const key of ['a', 'b']) await repeat(f, 700, `'XADD', '${key}', i .. '-0', 'f', string.rep('x', 500)`)
    if (i === 0) await unloadEverything(f.server)
    const results = []
    for (const [key, stepEntries] of Object.entries({ a: 16_384, b: 20 })) {
      await f.run(`CONFIG SET stream-step-entries ${stepEntries}`)
      const { reply, steps } = await removed(() => f.run(trim.replace('#', key)))
      t.equal(steps > 3, key === 'b', `${trim}: ${steps} steps`)
      const stream = f.server.keyspace.database(0).peek(key)!.value as Stream
      results.push([reply, await f.run(`XINFO STREAM ${key}`), Array.from(stream.macroNodes(), node => node.live)])
    }
    t.same(results[1], results[0])
  }
  await f.replay()
})
