// XCFGRESTORE stores job records from outside, so it must refuse malformed ones and keep one record for each ID.

import t from 'tap'
import { encodeJob, newJob, RESTORED_ENDING_MAX } from '../../../src/types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../src/types/queue/jobs/job-record.js'
import { jobRig, KEEP_MS } from './job-rig.js'
import { START_MS } from './timer-fixture.js'
import type { TimerFixture } from './timer-fixture.js'

const locationOf = (n: number): string => `E${String(n).repeat(16)}`
const DONE: JobRecord = { ...newJob('a', locationOf(1), START_MS), outcome: 'done', ending: 1, endedMs: START_MS }

function restore(f: TimerFixture, ...changes: Partial<JobRecord>[]): Promise<unknown> {
  const jobs = changes.map(change => ({ ...DONE, ...change }))
  return f.client.call('XCFGRESTORE', 's', 'JOBS', ...jobs.flatMap(job => [job.location, encodeJob(job)]))
}

t.test('one malformed record keeps all from being stored', async t => {
  const { f, info } = await jobRig(t)
  const flaws: Partial<JobRecord>[] = [
    ...['E', `E${'1'.repeat(12)}`, `S${'1'.repeat(16)}`, `X${'1'.repeat(12)}`].map(location => ({ location })),
    { id: '' },
    { id: 'x'.repeat(257) },
    { outcome: 'open' },
    { ending: 0 },
    { ending: RESTORED_ENDING_MAX + 1 },
    { progress: 'x'.repeat(1025) },
    { error: 'x'.repeat(1025) },
    { result: 'x'.repeat(65_537) },
  ]
  for (const flaw of flaws) await t.rejects(restore(f, {}, flaw), /malformed/, Object.keys(flaw)[0])
  const ofUnknownOutcome = encodeJob(DONE).fill(4, 0, 1)
  await t.rejects(f.client.call('XCFGRESTORE', 's', 'JOBS', DONE.location, ofUnknownOutcome), /malformed/)
  await t.rejects(f.run('XCFGRESTORE missing JOBSETTINGS g job 1000'), /no such key/)
  t.has(await info(), { bytes: 0 })
  await restore(f, { ending: RESTORED_ENDING_MAX })
  t.has(await info(), { ended: 1 })
})

t.test('a record replaces those with its ID or location, and never lowers the last completion number', async t => {
  const { f, states, info } = await jobRig(t)
  await restore(f, { ending: 5 }, { id: 'b', location: locationOf(2), ending: 2 }, { id: 'b', ending: 3 })
  t.equal(await states('ab'), 'none done')
  await f.run('XJOBADD s 0 job c; XJOBCANCEL s c')
  t.same(await f.run('XJOBENDED s 0'), [6, ['b', 'c']])
  f.pass(KEEP_MS + 1000)
  t.has(await info(), { ended: 0, bytes: 0 })
})

t.test('the record of a scheduled job whose entry is lost does not keep its ID', async t => {
  const { f, get, info } = await jobRig(t)
  await restore(f, newJob('a', `S${'1'.repeat(12)}`, START_MS))
  t.same([await get('a'), await f.run('XJOBCANCEL s a'), await f.run('XJOBADD s 0 job a')], [null, 0, 1])
  t.has(await info(), { open: 1 })
})
