// The routes and metrics of job queues.

import t from 'tap'
import type { Cause, JobFilter, ListedJob } from '../../../src/http/queue-api.js'
import { mergeCauses } from '../../../src/http/causes.js'
import { eventually, metric } from './fixture.js'
import { startLinked } from './linked.js'
import { endJobs, failAll, jobsLike } from './sample-queue.js'

async function walk<T extends { next: string | null }>(cursor: string, step: (cursor: string) => Promise<T>) {
  const steps = [await step(cursor)]
  while (steps.at(-1)!.next !== null) steps.push(await step(steps.at(-1)!.next!))
  return steps
}

t.test('job queues', async t => {
  const { http, redis, run } = await startLinked(t)
  const dead = (stream: string) => ({ db: 0, stream, state: 'dead' as const })
  const list = async (stream: string, filter: Partial<JobFilter> = {}): Promise<ListedJob[]> =>
    (await walk('0', cursor => http.get('/api/queue-jobs', { ...dead(stream), ...filter, cursor }))).flatMap(
      page => page.items,
    )
  const causes = async (stream: string): Promise<Cause[]> =>
    mergeCauses(
      (await walk('0', cursor => http.get('/api/queue-tally', { ...dead(stream), cursor }))).flatMap(
        step => step.causes,
      ),
    )

  await t.test('a cause takes exactly the jobs that it counted', async t => {
    const errors = (n: number) => [`größe\\ ${n}`, `größe\\ ${n}`, `größe\\ ${n} at login`]
    await endJobs(
      redis,
      'a',
      jobsLike('j', 450, n => ({ error: n === 2 ? '' : errors(n)[n % 3] })),
    )
    const { cursor: start } = await http.get('/api/queue-cursor', dead('a'))
    const found = await causes('a')
    t.same(
      found.map(({ count }) => count),
      [300, 149, 1],
    )
    await endJobs(redis, 'a', [{ id: 'late', error: errors(1)[0] }])
    const input = { ...dead('a'), change: 'retry', cause: found[0].cause } as const
    const steps = await walk(start, cursor => http.post('/api/change-matching', { ...input, cursor }))
    t.equal(
      steps.reduce((sum, { count }) => sum + count, 0),
      300,
    )
    t.same(
      (await list('a', { cause: found[0].cause })).map(({ job }) => job),
      ['late'],
    )
    t.same(
      (await list('a', { cause: found[2].cause })).map(({ job }) => job),
      ['j2'],
    )
    t.equal((await list('a', { error: 'at login' })).length, 149)
  })

  await t.test('a part of an error matches as it is shown', async t => {
    const errors = ['größe \\x41', 'größe A', 'no \\\\host', 'no \\host']
    await endJobs(
      redis,
      'texts',
      jobsLike('j', errors.length, n => ({ error: errors[n] })),
    )
    for (const error of errors)
      t.strictSame(
        (await list('texts', { error })).map(job => job.error),
        [error],
      )
  })

  await t.test('a selected job is told from others of its ID', async t => {
    await endJobs(redis, 'b', [{ id: 'x', error: 'first' }])
    const [{ job, atMs }] = await list('b')
    await eventually(() => Date.now() > atMs)
    await endJobs(redis, 'b', [{ id: 'x', error: 'second' }])
    await run('XJOBADD b JOBS REUSE 0 2 job x tenant acme')
    t.same(await http.post('/api/change-jobs', { ...dead('b'), change: 'remove', jobs: [{ job, atMs }] }), { count: 1 })
    t.same(
      (await list('b')).map(({ error }) => error),
      ['second'],
    )
    t.equal((await list('b', { state: 'waiting' })).length, 1)
  })

  await t.test('selected jobs are retried in the order of their entries', async t => {
    await endJobs(
      redis,
      'ordered',
      jobsLike('j', 3, () => ({ error: 'down' })),
    )
    const jobs = (await list('ordered')).map(({ job, atMs }) => ({ job, atMs }))
    const worker = redis.duplicate()
    t.teardown(() => worker.disconnect())
    const first = worker.xreadgroup('GROUP', 'workers', 'bob', 'COUNT', 1, 'BLOCK', 0, 'STREAMS', 'ordered', '>')
    await eventually(async () => /flags=b .*cmd=xreadgroup/.test(String(await redis.client('LIST'))))
    t.same(await http.post('/api/change-jobs', { ...dead('ordered'), change: 'retry', jobs }), { count: 3 })
    t.match(JSON.stringify(await first), '"job","j0"')
  })

  await t.test('a bad filter or a missing permission changes nothing', async t => {
    await endJobs(redis, 'c', [{ id: 'x', error: 'down' }])
    await run('ACL SETUSER viewer on >pw %R~c* +@read', 'XADD plain 1 a b')
    const [viewer, queue] = [http.basic('viewer', 'pw'), { db: 0, stream: 'c' }]
    const remove = { ...dead('c'), change: 'remove', cursor: '0' }
    const bad = [{ tennant: 'a' }, { since: null }, { state: 'failed' }, { error: '' }, { cursor: 'x' }]
    const statuses = await Promise.all(bad.map(more => http.status('/api/change-matching', { ...remove, ...more })))
    t.same([...statuses, await viewer.status('/api/change-matching', remove)], [400, 400, 400, 409, 409, 403])
    const { allowed, counts } = await viewer.get('/api/queue', queue)
    t.same([allowed, counts.dead], [[], 1])
    await t.rejects(viewer.get('/api/queue-jobs', dead('other')), /403/)
    for (const stream of ['plain', 'absent']) await t.rejects(http.get('/api/queue', { db: 0, stream }), /404/)
  })

  await t.test('a large job shows its beginning and its failures', async t => {
    await endJobs(redis, 'd', [{ id: 'x', error: 'down', data: 'x'.repeat(3 << 20) }])
    const { payload, failures } = await http.get('/api/job', { db: 0, stream: 'd', job: 'x' })
    t.has(payload!.fields[1].value, { bytes: 3 << 20, truncated: true })
    t.match(failures, [{ attempt: 1, message: 'down', stack: /\n {4}at send/ }])
  })

  await t.test('delayed jobs and retries run now, one by one or by a filter', async t => {
    await run('XCFGSET now QUEUE BACKOFF 600000 600000', 'XJOBADD now 0 job failed')
    await failAll(redis, 'now')
    await run(...['a', 'a', 'b'].map((tenant, n) => `XJOBADD now 900000 job later${n} tenant ${tenant}`))
    const [queue, change] = [{ db: 0, stream: 'now' }, 'promote' as const]
    const matching = { ...queue, change, state: 'scheduled', tenant: 'a', cursor: '0' } as const
    t.same(await http.post('/api/change-matching', matching), { next: null, count: 2 })
    const jobs = (await list('now', { state: 'waiting' })).map(({ job, atMs }) => ({ job, atMs }))
    t.same(await http.post('/api/change-jobs', { ...queue, change, state: 'waiting', jobs }), { count: 1 })
    await eventually(
      async () => (await failAll(redis, 'now'), (await http.get('/api/queue', queue)).counts.failed === 4),
    )
    t.has((await http.get('/api/queue', queue)).counts, { scheduled: 1, waiting: 3 })
  })

  await t.test('the metrics and the overview count jobs, for a user who may only list groups', async t => {
    await endJobs(
      redis,
      'e',
      jobsLike('j', 5, n => ({ error: n < 2 ? 'down' : undefined })),
    )
    await run('XJOBADD e 900000 job later', 'XGROUP CREATE e audit $', 'ACL SETUSER scraper on >pw %R~e +xinfo|groups')
    const scraper = http.basic('scraper', 'pw')
    const scrape = await scraper.text('/metrics')
    const valueOf = (name: string, more = '') =>
      metric(scrape, `queue_${name}{db="0",stream="e",group="workers"${more}}`)
    t.same(
      ['successes_total', 'failures_total', 'paused'].map(name => valueOf(name)),
      [3, 2, 0],
    )
    t.same(
      ['scheduled', 'waiting', 'done', 'dead'].map(state => valueOf('jobs', `,state="${state}"`)),
      [1, 0, 3, 2],
    )
    t.notMatch(scrape, /millrace_queue_.*audit/)
    const listed = async (queues: boolean) =>
      (await scraper.get('/api/groups', { queues })).groups.map(({ group, queue }) => [group, queue?.reasons])
    t.same([await listed(true), await listed(false)], [[['workers', ['2 jobs are dead']]], [['audit', undefined]]])
  })
})
