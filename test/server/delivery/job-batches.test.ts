// Batches of adds, resends with ONCE, reused IDs, and the options of reads and answers for jobs.

import t from 'tap'
import { jobRig } from './job-rig.js'
import { START_MS } from './timer-fixture.js'
import type { TimerFixture } from './timer-fixture.js'

const HOUR_MS = 3_600_000

/** For each entry: its job, its delivery's number and flags, and its added time if the reply has that. */
async function read(f: TimerFixture, options = ''): Promise<string> {
  const reply = await f.run(`XREADGROUP GROUP g c ${`WITHDELIVERY ${options}`.trim()} STREAMS s >`)
  const entries = (reply as [string, [string, string[], ...number[]][]][] | null)?.[0][1] ?? []
  return entries.map(([, fields, ...rest]) => [fields[1], ...rest].join(':')).join(' ')
}

t.test('each job of a batch has its own answer, and a resend tries only the refused ones', async t => {
  const { f, states } = await jobRig(t, 'FAIRBY t MAXBACKLOGPER 1')
  const batch = 'XJOBADD s ONCE x JOBS 0 2 job a t 1 0 2 job b t 1 0 2 job a t 1 500 2 job c v 3 0 2 job d t 2'
  t.match(await f.run(batch), [1, /^BACKLOG tenant '1'/, 0, 1, 1])
  await f.replay()
  t.same(await f.run(`XJOBREMOVE s IDS 2 a d; ${batch}`), [1, 1, 0, 1, 1])
  t.equal(await states('abcd'), 'none waiting scheduled none')
  t.same(await f.run('XJOBFIELDS s c'), ['job', 'c', 'v', '3'])
  for (const rest of ['0 1 no id', '0 2 job f', '0 0', 'MAXDELIVER 0 0 1 job f', 'REUSE', '0 1 job f '.repeat(1000)]) {
    await t.rejects(f.run(`XJOBADD s JOBS 0 1 job e ${rest}`), /^ERR/)
  }
  await t.rejects(f.run('XJOBREMOVE s ONCE x IDS 1 b'), /another command/)
  t.equal(await states('be'), 'waiting none')
})

t.test('no resend touches the next job of a reused ID, and receipts expire', async t => {
  const { f, states } = await jobRig(t)
  const add = (token: string) => f.run(`XJOBADD s ONCE ${token} JOBS REUSE 0 1 job a`)
  t.same([await add('1'), await add('2'), await f.run('XJOBCANCEL s a ONCE c')], [[1], [0], 1])
  t.same([await add('1'), await add('2'), await states('a')], [[1], [0], 'cancelled'])
  t.same([await add('3'), await f.run('XJOBREMOVE s ONCE r IDS 1 a'), await f.run('XJOBENDED s 1')], [[1], 1, [2, []]])
  f.pass(5 * HOUR_MS)
  await add('4')
  f.pass(1000)
  t.same([await f.run('XJOBCANCEL s a ONCE c'), await f.run('XJOBREMOVE s ONCE r IDS 1 a')], [1, 1])
  t.equal(await states('a'), 'waiting')
  f.pass(HOUR_MS)
  await add('5')
  f.pass(1000)
  t.same([await add('1'), await add('4')], [[0], [1]])
  f.pass(26 * HOUR_MS)
  await f.replay()
  t.same(await add('4'), [0])
})

for (const policy of ['', 'FAIRBY tenant', 'FAIRBY k']) {
  t.test(`last attempts share a reply up to the free slots, except after a timeout, under '${policy}'`, async t => {
    const { f, add } = await jobRig(t, policy)
    await add('abcdefg')
    await read(f, 'COUNT 6')
    await f.run('XNACK s g FAIL IDS 4 1 2 3 4')
    f.pass(31_000)
    await f.run('XJOBCANCEL s g')
    const replies = []
    for (const slots of [0, 2, 9, 9, 9]) replies.push(await read(f, `LASTATTEMPTS ${slots}`))
    t.same(replies, ['a:2:1', 'b:2:1 c:2:1', 'd:2:1', 'e:2:3', 'f:2:3'])
    await f.run('XCFGSET s GROUP g MAXDELIVER 1')
    await f.repeat(4, 'XJOBADD s 0 job j# k #')
    t.same([await read(f), await read(f, 'LASTATTEMPTS 2')], ['j1:1:1', 'j2:1:1 j3:1:1'])
    t.same(await f.run('XJOBCANCEL s b; XNACK s g FAIL IDS 3 1 2 9 OWNER c EACH'), [1, -1, 0])
    await f.replay()
  })
}

t.test('a job keeps its own limit and its added time through a delay and a retry', async t => {
  const { f, states } = await jobRig(t, 'FAIRBY tenant')
  await f.run('XJOBADD s JOBS 0 1 job a MAXDELIVER 1 500 1 job b')
  f.pass(600)
  t.equal(await read(f, 'WITHADDED LASTATTEMPTS 2'), `a:1:0 b:1:1:${START_MS}`)
  f.pass(31_000)
  t.equal(await states('ab'), 'waiting dead')
  await f.run('XJOBCANCEL s a; XJOBRETRY s IDS 1 b')
  t.equal(await read(f, 'WITHADDED'), `b:1:1:${START_MS}`)
})
