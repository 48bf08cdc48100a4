// Commands and retention on a stream with very many groups or consumers, and trims of very many pages, do bounded work
// between two pauses. The cases count the groups that are read.

import t from 'tap'
import type { Test } from 'tap'
import { Consumer } from '../../src/types/stream/groups/consumer.js'
import { ConsumerGroup } from '../../src/types/stream/groups/group.js'
import { Stream } from '../../src/types/stream/stream.js'
import { longestRun } from '../support/longest-run.js'
import { SLOW } from '../support/slow.js'
import { unloadEverything } from '../support/unload.js'
import { TimerFixture } from './delivery/timer-fixture.js'

const GROUPS = 2200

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
  t.same([streamOf(f).watches, streamOf(f).object.held], [undefined, false])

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
