// Counts, lists, failures and bulk actions.

import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { jobRig, KEEP_MS } from './job-rig.js'
import { QUIET, START_MS } from './timer-fixture.js'

const NONE = { scheduled: 0, waiting: 0, running: 0, done: 0, dead: 0, cancelled: 0 }

async function everyState(t: Test, policy = '') {
  const rig = await jobRig(t, policy)
  await rig.add('abcdefg')
  await rig.read(5)
  await rig.f.run(`XJOBDONE s g 1 r p; XNACK s g FATAL IDS 1 2 REASON bad; XNACK s g FAIL IDS 1 3 REASON later;
    XJOBCANCEL s e; XJOBCANCEL s g; XJOBADD s 9000 job h`)
  return rig
}

for (const policy of ['', 'FAIRBY tenant ORDERBY order', 'FAIRBY k']) {
  t.test(`each state is counted, listed and removed under '${policy}'`, async t => {
    const { f, counts, ids, bulk, info } = await everyState(t, policy)
    const expected = { scheduled: 1, waiting: 2, running: 1, done: 1, dead: 1, cancelled: 2 }
    t.same(await counts(), { ...expected, paused: 0, succeeded: 1, failed: 2 })
    const lists = await Promise.all(Object.keys(NONE).map(state => ids(`${state} COUNT 1`)))
    t.same(lists, ['h', 'c f', 'd', 'a', 'b', 'g e'])
    await f.replay()
    for (const [state, count] of Object.entries(expected)) t.equal(await bulk('XJOBREMOVE s', state), count)
    t.has(await counts(), NONE)
    t.has(await info(), { bytes: 0 })
    t.same(await f.run('XJOBADD s 0 job d; XEXTEND s g c IDS 1 4 DELIVERY 1'), [-1])
    t.same(await f.run('XJOBDONE s g EACH 4 late p 1 r p'), [-1, 0])
    f.pass(10_000)
    t.same([await f.contents('s'), await f.run('XLEN dead')], ['d', 0])
    t.has(await counts(), { ...NONE, waiting: 1 })
    await f.replay()
    await f.close(true)
    t.equal(await checkTool([f.dir], QUIET), 0)
  })

  t.test(`counts follow raw commands at once under '${policy}'`, async t => {
    const { f, add, counts, read } = await jobRig(t, policy)
    await add('abcdefg')
    const steps = ['XDEL s 4', 'XTRIM s MINID 2', 'XREADGROUP GROUP g c COUNT 1 NOACK STREAMS s >']
    for (const [i, step] of steps.entries()) t.has(await f.run(step).then(() => counts()), { cancelled: i + 1 }, step)
    await f.run('XADD s 9 no id')
    await read(9)
    t.has(await counts(), { waiting: 0, running: 4 })
    await f.run('XTRIM s MAXLEN 0 DELREF; XCFGSET s GROUP g PAUSE 1000')
    t.has(await counts(), { ...NONE, cancelled: 7, paused: 1 })
  })
}

t.test('a job that leaves its group behind an unread one is counted as cancelled', async t => {
  const read = 'XREADGROUP GROUP g c COUNT 1 STREAMS s >'
  const ways = [read.replace('STREAMS', 'NOACK STREAMS'), `${read}; XDEL s 2; XGROUP DESTROY s g; XCFGSET s QUEUE`]
  for (const way of ways) {
    const { f, counts } = await jobRig(t, 'PRIORITYBY p')
    await f.run(`XADD s 1 job low; XADD s 2 job high p 5; ${way}`)
    t.has(await counts(), { waiting: 1, cancelled: 1 }, way)
    await f.replay()
  }
})

t.test('tenant and name match exactly, also once the data is gone, and an error in part', async t => {
  const { f, ids, read } = await jobRig(t)
  const long = 'x'.repeat(2000)
  await f.run(`XADD s 1 job a tenant acme name mail; XADD s 2 job b tenant acme-eu name mail;
    XADD s 3 job c tenant acme; XADD s 4 job d tenant ${long}; XADD s 5 job e tenant acme`)
  await read(5)
  await f.run(`XNACK s g FATAL IDS 2 1 2 REASON user:17:gone; XNACK s g FATAL IDS 2 3 4 REASON user:18:gone;
    XACK s g 5; XTRIM s MAXLEN 0`)
  const filters = ['TENANT acme', 'NAME mail', 'NAME mai', 'ERROR 18', 'ERROR 18 TENANT acme', `TENANT ${long}`]
  t.same(await Promise.all(filters.map(filter => ids(`dead ${filter}`))), ['c a', 'b a', '', 'd c', 'c', 'd'])
  t.equal(await ids('done TENANT acme'), 'e')
  const [, [[cause, count]]] = (await f.run('XJOBSCAN s 0 STATE dead TALLY')) as [string, [string, number][]]
  t.same([count, await ids(`dead CAUSE ${cause}`), await ids('dead CAUSE other')], [4, 'd c b a', ''])
})

t.test('a faulty filter or cursor removes nothing', async t => {
  const { f, counts } = await everyState(t)
  const before = await counts()
  const [cursor] = (await f.run('XJOBSCAN s 0 STATE done COUNT 0')) as string[]
  const filters = ['TENNANT a', 'TENANT', 'TENANT a TENANT b', 'STATE done', 'SINCE x', 'UNTIL -1', 'ERROR  NAME a']
  const others = ['0 STATE failed', '0 TENANT a', `${cursor} STATE dead`, 'zz STATE dead', 'IDS 2 b', 'IDS 1 b c']
  for (const args of [...filters.map(filter => `0 STATE dead ${filter}`), ...others]) {
    for (const name of ['XJOBREMOVE', 'XJOBRETRY']) await t.rejects(f.run(`${name} s ${args}`), /^ERR/, args)
  }
  await t.rejects(f.run('XJOBRETRY s 0 STATE done'), /STATE dead/)
  t.same(await counts(), before)
})

for (const stepMs of [0, -25]) {
  t.test(`every range of times is exact, with a clock step of ${stepMs} ms`, async t => {
    const { f, scan, ids, read } = await jobRig(t)
    for (let i = 0; i < 16; i++) {
      await f.run([...'uvwxy'].map(name => `XJOBADD s ${name === 'y' ? 9000 : 0} job ${name}${i}`).join(';'))
      const [done, dead] = i < 8 ? await read(4) : []
      if (i < 8) await f.run(`XACK s g ${done}; XNACK s g FATAL IDS 1 ${dead}; XJOBCANCEL s w${i}`)
      f.clock.advance(10)
      if (i % 8 === 4) f.clock.step(stepMs)
    }
    for (const state of Object.keys(NONE)) {
      const all = (await scan(state)).map(({ id, added, ended }) => ({ id, atMs: Number(ended ?? added) }))
      t.ok(all.length >= 8)
      const ranges = Array.from({ length: 34 }, (_, i) => [START_MS + 5 * i - 10, START_MS + 5 * i + 5])
      const within = ([from, to]: number[]) => all.flatMap(({ id, atMs }) => (atMs >= from && atMs <= to ? id : []))
      const found = await Promise.all(ranges.map(([from, to]) => ids(`${state} SINCE ${from} UNTIL ${to} COUNT 3`)))
      t.same(
        found,
        ranges.map(range => within(range).join(' ')),
        state,
      )
    }
  })
}

t.test('a step is bounded, yet jumps over other states and times', async t => {
  const { f, read } = await jobRig(t)
  const first = (filter: string) => f.run(`XJOBSCAN s 0 STATE ${filter} COUNT 1`) as Promise<[string, string[][]]>
  await f.run('XJOBADD s 0 job old')
  await f.run(`XACK s g ${await read()}`)
  f.pass(10)
  await f.repeat(4500, 'XJOBADD s 0 job j#')
  f.pass(10)
  await f.run('XJOBADD s 0 job new')
  t.equal((await first(`waiting SINCE ${START_MS + 20}`))[1][0][1], 'new')
  await f.run('XTRIM s MAXLEN 0')
  f.pass(2000)
  t.equal((await first('done'))[1][0][1], 'old')
  t.match(await first('cancelled NAME none'), [/^\w{9}/, { length: 0 }])
})

t.test('a bulk action leaves alone what arrives or fails after it began', async t => {
  const { f, read, bulk, ids, counts } = await jobRig(t)
  const start = async (state: string) => ((await f.run(`XJOBSCAN s 0 STATE ${state} COUNT 0`)) as string[])[0]
  const kill = async (count: number) => f.run(`XNACK s g FATAL IDS ${count} ${(await read(count)).join(' ')}`)
  await f.repeat(300, 'XADD s # job j#')
  await kill(300)
  const dead = await start('dead')
  t.equal(((await f.run(`XJOBRETRY s ${dead} STATE dead`)) as number[])[1], 256)
  await kill(256)
  t.equal(await bulk('XJOBRETRY s', 'dead', dead), 44)
  const running = await start('running')
  f.pass(1)
  await read()
  t.equal(await bulk('XJOBREMOVE s', 'running', running), 0)
  await f.run('XJOBADD s 500 job early')
  const [waiting, scheduled] = [await start('waiting'), await start('scheduled')]
  await f.run('XNACK s g FAIL IDS 1 257; XJOBRETRY s IDS 1 j1; XJOBADD s 0 job new; XJOBADD s 100 job late')
  t.same([await bulk('XJOBREMOVE s', 'waiting', waiting), await bulk('XJOBREMOVE s', 'scheduled', scheduled)], [43, 1])
  t.same([await ids('waiting'), await ids('scheduled')], ['j1 j257 new', 'late'])
  t.has(await counts(), { dead: 255 })
})

t.test('the last five failures stay with their stacks, and the history counts each minute', async t => {
  const { f, read, details, info } = await jobRig(t)
  await f.run('XJOBADD s JOBS MAXDELIVER 9 0 2 job a name mail')
  for (let i = 1; i <= 6; i++) {
    const [id] = await read()
    if (i !== 3) await f.run(`XNACK s g FAIL IDS 1 ${id} REASON e${i} STACK ${String(i).repeat(i === 6 ? 5000 : 1)}`)
    f.pass(31_000)
  }
  await f.run(`XNACK s g SILENT IDS 1 ${await read()} DELAY 0 REASON uncounted`)
  await f.run(`XACK s g ${await read()}`)
  await f.replay()
  const job = await details('a')
  t.has(job, { state: 'done', attempt: 7, name: 'mail', maxdeliver: 9, fields: ['job', 'a', 'name', 'mail'] })
  t.same(job!.failures, [
    [2, START_MS + 31_000, 'e2', '2'],
    [3, START_MS + 93_000, 'timeout', ''],
    [4, START_MS + 93_000, 'e4', '4'],
    [5, START_MS + 124_000, 'e5', '5'],
    [6, START_MS + 155_000, 'e6', '6'.repeat(4096)],
  ])
  f.pass(KEEP_MS + 1000)
  t.has(await info(), { bytes: 0 })
  const minutes = [0, 1, 2, 3].map(i => [START_MS + i * 60_000, i === 3 ? 1 : 0, i === 3 ? 0 : 2, 0])
  t.same(await f.run('XJOBHISTORY s'), minutes)
  f.pass(86_400_000)
  t.same(await f.run('XJOBHISTORY s'), [])
})
