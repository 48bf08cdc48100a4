// The timer ends removed jobs and expires records without any read of them, so these cases look only at the counts.

import t from 'tap'
import { until } from '../../support/until.js'
import { jobRig, KEEP_MS } from './job-rig.js'

t.test('the timer ends the jobs of each trim, and leaves running, waiting and scheduled jobs open', async t => {
  const { f, add, read, info } = await jobRig(t)
  await add('abcde')
  await read()
  await f.run('XJOBADD s 9000000 job later')
  for (const [length, ended] of [
    [5, ''],
    [2, 'bc'],
    [1, 'bcd'],
    [0, 'bcde'],
  ] as const) {
    await f.run(`XTRIM s MAXLEN ${length}`)
    f.pass(1000)
    t.same(await f.run('XJOBENDED s 0'), [ended.length, [...ended]])
  }
  t.has(await info(), { open: 2 })
})

t.test('the timer gets past many running jobs, and returns for a job that was removed behind it', async t => {
  const { f, read, info } = await jobRig(t)
  await f.repeat(600, 'XADD s # job j#')
  await f.run('XCFGSET s GROUP g ACKWAIT NONE; XREADGROUP GROUP g first COUNT 1 STREAMS s >')
  await read(299)
  await f.run('XTRIM s MAXLEN 1')
  f.pass(1000)
  t.has(await info(), { ended: 0 }, 'the first batch has only running jobs')
  await f.run('XGROUP DELCONSUMER s g first')
  for (let i = 0; i < 20; i++) f.pass(250)
  t.has(await info(), { open: 300, ended: 300 })
})

t.test('each record expires at its own time, also behind more than one batch', async t => {
  const { f, read, info } = await jobRig(t)
  await f.repeat(301, 'XADD s # job j#')
  await f.run(`XACK s g ${(await read(300)).join(' ')}`)
  t.has(await f.run('XJOBENDED s 0'), { 0: 256, 1: { length: 256 } })
  t.has(await f.run('XJOBENDED s 256'), { 0: 300, 1: { length: 44, 0: 'j257' } })
  f.pass(5000)
  await f.run('XJOBCANCEL s j301')
  f.pass(KEEP_MS - 5000)
  await until(async () => (f.pass(0), Number((await info())!.ended) <= 1))
  f.pass(3000)
  t.same(await f.run('XJOBENDED s 0'), [301, ['j301']])
  f.pass(2000)
  t.has(await info(), { ended: 0, bytes: 0 })
})

t.test('the timer goes on without a further write after batches of only running jobs', async t => {
  const { f, read, info } = await jobRig(t)
  await f.run('XCFGSET s GROUP g ACKWAIT NONE')
  await f.repeat(601, 'XADD s # job j#')
  await read(600)
  await f.run('XTRIM s MAXLEN 0')
  for (let i = 0; i < 12; i++) f.pass(250)
  t.has(await info(), { open: 600, ended: 1 })
})
