// Promotions, the order of a bulk retry, and requests that arrive late.

import t from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { SORTED_MAX } from '../../../src/types/queue/jobs/retry-order.js'
import { SLOW } from '../../support/slow.js'
import { jobRig } from './job-rig.js'
import { QUIET } from './timer-fixture.js'

for (const policy of ['', 'FAIRBY tenant ORDERBY order', 'FAIRBY k ORDERBY k']) {
  t.test(`a promotion ends the wait of a delayed job and of a retry under '${policy}'`, async t => {
    const { f, add, read, states, bulk, get } = await jobRig(t, policy)
    await f.run('XCFGSET s GROUP g MAXDELIVER 3')
    await add('abcd')
    await read(3)
    await f.run('XNACK s g FAIL IDS 2 1 2 DELAY 20000; XJOBADD s 20000 job e; XJOBADD s 20000 job f name later')
    t.equal(await f.run('XJOBPROMOTE s IDS 5 a c d e unknown'), 2)
    t.equal(await f.run('XJOBPROMOTE s IDS 2 a e'), 0)
    t.equal(await states('abcdef'), 'waiting waiting running waiting waiting scheduled')
    await f.replay()
    t.equal((await read(9)).length, 3)
    t.equal(await states('abcdef'), 'running waiting running running running scheduled')
    t.has(await get('a'), { attempt: 2 })
    t.equal(await bulk('XJOBPROMOTE s', 'scheduled NAME other'), 0)
    t.same([await bulk('XJOBPROMOTE s', 'scheduled NAME later'), await bulk('XJOBPROMOTE s', 'waiting')], [1, 1])
    t.equal((await read(9)).length, 2)
    await t.rejects(f.run('XJOBPROMOTE s 0 STATE dead'), /needs STATE scheduled or waiting/)
    f.pass(21_000)
    t.equal(await f.run('XLEN s'), 6)
    await f.replay()
    await f.close(true)
    t.equal(await checkTool([f.dir], QUIET), 0)
  })
}

t.test('a promotion takes several steps, and a promoted job still waits for room in the backlog', async t => {
  const { f, bulk, counts } = await jobRig(t)
  await f.run('XCFGSET s MAXBACKLOG 290')
  await f.repeat(300, 'XJOBADD s 20000 job j#')
  t.equal(await bulk('XJOBPROMOTE s', 'scheduled'), 300)
  t.has(await counts(), { waiting: 290, scheduled: 10 })
  t.equal(await f.run('XJOBCANCEL s j300'), 1)
  await f.run('XCFGSET s MAXBACKLOG NONE')
  f.pass(1000)
  t.has(await counts(), { waiting: 299, scheduled: 0 })
  await f.replay()
})

for (const [count, options] of [
  [300, {}],
  [SORTED_MAX + 600, SLOW],
] as const) {
  t.test(`a retry of ${count} dead jobs returns them in the order of their entries`, options, async t => {
    const { f, read, counts } = await jobRig(t)
    const kill = async (ids: string[]) => f.run(`XNACK s g FATAL IDS ${ids.length} ${ids.join(' ')}`)
    await f.repeat(count, 'XADD s # job j#')
    const ids = await read(count)
    await f.run(`XACK s g ${ids.splice(7, 1)}`)
    await kill(ids.toReversed().filter((_, i) => i % 2 === 0))
    await kill(ids.toReversed().filter((_, i) => i % 2 === 1))
    const order: string[] = []
    let cursor = '0'
    do {
      ;[cursor] = (await f.run(`XJOBRETRY s ${cursor} STATE dead`)) as [string]
      const returned = await read(count)
      order.push(...returned)
      // A job that dies again is not retried twice.
      if (order.length === returned.length) await kill(returned.slice(0, 1))
    } while (cursor !== '0')
    t.equal(order.join(), ids.join())
    t.has(await counts(), { dead: 1 })
  })
}

t.test('a late copy changes nothing, also if the first request has found nothing to do', async t => {
  const { f, states, read, counts } = await jobRig(t)
  const idle = ['XJOBCANCEL s a ONCE 1', 'XJOBREMOVE s ONCE 2 IDS 1 a', 'XJOBRETRY s ONCE 3 IDS 1 b']
  idle.push('XJOBPROMOTE s ONCE 4 IDS 1 a', 'XUNSCHEDULE s ONCE 5 NAME n', 'XJOBREMOVE s ONCE 6 0 STATE scheduled')
  const changing = ['XCFGSET s ONCE 7 GROUP g PAUSE 5000', 'XSCHEDULE s ONCE 8 NAME n IN 9000 job old']
  const replies = async () => {
    const all = []
    for (const line of [...idle, ...changing]) all.push(await f.run(line))
    return all
  }
  const first = await replies()
  t.same(first.slice(0, idle.length), [0, 0, 0, 0, 0, ['0', 0]])
  await f.run('XCFGSET s GROUP g PAUSE NONE; XSCHEDULE s NAME n IN 20000 job new; XJOBADD s 9000 job a; XADD s 1 job b')
  await f.run(`XNACK s g FATAL IDS 1 ${await read()}`)
  const schedule = await f.run('XSCHEDULED s NAME n')
  await f.replay()
  t.same(await replies(), first)
  t.same([await states('ab'), await f.run('XSCHEDULED s NAME n')], ['scheduled dead', schedule])
  t.has(await counts(), { paused: 0 })
  t.same([await f.run('XUNSCHEDULE s ONCE 9 NAME n'), await f.run('XUNSCHEDULE s ONCE 9 NAME n')], [1, 1])
  await f.replay()
  await t.rejects(f.run('XSCHEDULE s ONCE 1 NAME n IN 1 job a'), /another command/)
  await t.rejects(f.run('XSCHEDULE s ONCE x IN 1 job a'), /ONCE needs NAME/)
  await t.rejects(f.run('XSCHEDULE plain ONCE x NAME n IN 1 job a'), /^NOJOBS/)
})

t.test('a request with a revoked token is refused', async t => {
  const { f, states } = await jobRig(t, 'FAIRBY t MAXBACKLOGPER 1')
  const batch = 'XJOBADD s ONCE x JOBS 0 2 job a t 1 0 2 job b t 1'
  t.match(await f.run(batch), [1, /^BACKLOG/])
  t.equal(await f.run('XJOBREVOKE s x y'), 'OK')
  await f.run('XJOBCANCEL s a; XJOBADD s 0 job c')
  await f.replay()
  for (const line of [batch, 'XJOBREMOVE s ONCE y IDS 1 c']) await t.rejects(f.run(line), /token is revoked/)
  t.equal(await states('abc'), 'cancelled none waiting')
})

t.test("a worker's token serves any number of commands until it is revoked", async t => {
  const { f, add, read, states, get } = await jobRig(t)
  await add('abc')
  await read(3)
  const extend = 'XEXTEND s g c IDS 1 1 DELIVERY 1 PROGRESS'
  t.same([await f.run(`${extend} 10 TOKEN x`), await f.run(`${extend} TOKEN TOKEN x`)], [[1], [1]])
  t.equal(await f.run('XNACK s g SILENT IDS 1 2 TOKEN x'), 1)
  await f.run('XJOBREVOKE s x')
  await f.replay()
  const late = [`${extend} 30`, 'XEXTEND s g c IDS 1 1', 'XNACK s g FATAL IDS 1 3 OWNER c DELIVERY 1 EACH']
  for (const line of late) await t.rejects(f.run(`${line} TOKEN x`), /^ERR the token is revoked/)
  t.same([await states('abc'), (await get('a'))!.progress], ['running waiting running', 'TOKEN'])
  t.same(await f.run(`${late[2]} TOKEN y`), [1])
  await f.replay()
  t.equal(await states('abc'), 'running waiting dead')
  for (const line of late) {
    await t.rejects(f.run(`${line} TOKEN`), /^ERR /)
    await t.rejects(f.run(`${line} TOKEN ${'x'.repeat(65)}`), /at most 64 bytes/)
  }
})
