// What becomes of a job whose data, progress, result or error is unusual.

import t from 'tap'
import type { Test } from 'tap'
import { JobQueue, UnrecoverableError } from '../../src/delivery/index.js'
import type { JobQueueOptions } from '../../src/delivery/index.js'
import { TimerFixture } from '../../../test/server/delivery/timer-fixture.js'

const UNREADABLE = 'devalue:[["Float8Array",1]]'

async function rig(t: Test, options: JobQueueOptions = {}) {
  const f = await TimerFixture.start(t)
  const mail = new JobQueue('mail', { redis: f.client, ...options })
  t.teardown(() => mail.close({ graceMs: 0 }))
  return { f, mail }
}

t.test('data that cannot be decoded fails its attempt, and the job is still listed', async t => {
  const { f, mail } = await rig(t, { maxDeliver: 1 })
  await mail.work(() => t.fail('the handler has run'))
  await f.client.call('XJOBADD', 'mail', 0, 'job', 'a', 'data', UNREADABLE)
  await t.rejects(mail.result('a'), /the data cannot be decoded/)
  t.has(await mail.get('a'), { state: 'dead' })
  t.has((await mail.deadJobs().next()).value, { id: 'a', data: UNREADABLE })
})

t.test('a progress that cannot be stored is reported once, and the job succeeds', async t => {
  const { mail } = await rig(t, { maxDeliver: 1 })
  const errors: string[] = []
  mail.on('error', ({ message }) => errors.push(message))
  await mail.work(job => {
    for (const value of [50, 'x'.repeat(2000), Symbol('half')]) job.progress(value)
    return Promise.allSettled([Promise.reject(new Error('no'))])
  })
  await mail.add(1, { id: 'a' })
  t.strictSame(await mail.result('a'), [{ status: 'rejected', reason: { name: 'Error', message: 'no' } }])
  t.has(await mail.get('a'), { state: 'done', progress: 50 })
  t.match(errors, { length: 1, 0: /progress has more than 1024 bytes/ })
})

t.test('a subclass of UnrecoverableError gets no retry, also from another thread', async t => {
  const { mail } = await rig(t)
  const error = Object.assign(new (class extends UnrecoverableError {})('declined'), { name: 'Declined' })
  await mail.work(({ id }) => Promise.reject(id === 'cloned' ? structuredClone(error) : error))
  for (const id of ['own', 'cloned']) {
    await mail.add(1, { id })
    await t.rejects(mail.result(id), { name: 'JobFailedError', message: 'declined' })
    t.has(await mail.get(id), { state: 'dead', attempt: 1 })
  }
})
