// Job records that release 1.3.0 or its repair has left behind, and repairs of records that contradict each other.

import t from 'tap'
import { encodeJob } from '../../../src/types/queue/jobs/job-record.js'
import { JOB_TREE } from '../../../src/types/queue/jobs/job-indexes.js'
import { rebuildJobIndexes } from '../../../src/types/queue/jobs/job-repair.js'
import { keyOf } from '../../../src/types/queue/scheduler/keys.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { policyOf as policyOfStream } from '../../../src/types/queue/accessors.js'
import { jobRig, KEEP_MS } from './job-rig.js'
import type { TimerFixture } from './timer-fixture.js'

const policyOf = (f: TimerFixture) => policyOfStream(f.server.keyspace.database(0).peek('s')!.value as Stream)!

t.test('a lost record is not announced, and does not keep later ones from expiring', async t => {
  const { f, add, info } = await jobRig(t)
  await add('ab')
  await f.run('XJOBCANCEL s a')
  policyOf(f).tree(JOB_TREE.ENDED).clear()
  t.same(await f.run('XJOBCANCEL s b; XJOBENDED s 0'), [2, ['b']])
  f.pass(KEEP_MS + 1000)
  t.has(await info(), { ended: 0 })
})

t.test('a job that is missing from the completion order frees its ID on time', async t => {
  const { f, add } = await jobRig(t)
  await add('a')
  await f.run('XJOBCANCEL s a')
  policyOf(f).tree(JOB_TREE.ENDINGS).clear()
  f.pass(KEEP_MS - 1)
  t.equal(await f.run('XJOBADD s 0 job a'), 0)
  f.pass(1)
  t.equal(await f.run('XJOBADD s 0 job a'), 1)
})

t.test("a wrong ID index neither shows another job's record nor lets an expiry take a newer one", async t => {
  const { f, add, states } = await jobRig(t)
  await add('ab')
  await f.run('XJOBCANCEL s a')
  const { location } = policyOf(f).jobs!.get('b')!
  policyOf(f).tree(JOB_TREE.IDS).set(keyOf('a'), location)
  t.equal(await f.run('XJOBADD s 0 job a'), 1)
  f.pass(KEEP_MS + 1000)
  t.equal(await states('ab'), 'waiting waiting')
})

t.test('a job whose letter waits reads as dead, even if its record is still open', async t => {
  const { f, add, read, states } = await jobRig(t)
  await add('a')
  const open = policyOf(f).jobs!.get('a')!
  await f.run(`SET dead blocked; XNACK s g FATAL IDS 1 ${await read()}`)
  await f.client.call('XCFGRESTORE', 's', 'JOBS', Buffer.from(open.location, 'latin1'), encodeJob(open))
  t.equal(await states('a'), 'dead')
})

t.test('rebuilt indexes have every record, and the later one of each ID whether it is open or ended', async t => {
  const { f, add, all, info } = await jobRig(t)
  await add('ab')
  await f.repeat(300, 'XADD s 3-# job j#')
  policyOf(f).tree(JOB_TREE.IDS).clear()
  f.pass(10)
  await f.run('XADD s 4 job a; XADD s 5 job b; XJOBCANCEL s b')
  rebuildJobIndexes(policyOf(f), () => undefined)
  t.has(
    await all('a b j257 j300'),
    ['4-0', '5-0', '3-257', '3-300'].map(entry => ({ entry })),
  )
  t.has(await info(), { open: 301, ended: 1 })
})
