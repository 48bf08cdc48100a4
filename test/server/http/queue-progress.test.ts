// A queue in which no job finishes, although none is dead or stuck.

import t from 'tap'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { DAY_S, millraceMailbox } from '../../../client/src/mailbox/index.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric } from './fixture.js'
import { startLinked } from './linked.js'
import { endJobs, failAll } from './sample-queue.js'

const MINUTE_MS = 60_000

async function start(t: Test, dir: string, clock: FakeClock) {
  const { server, http, redis } = await startLinked(t, {}, dir, { clock })
  await redis.call('XCFGSET', 'q', 'QUEUE', 'BACKOFF', 60 * MINUTE_MS, 60 * MINUTE_MS)
  let added = 0
  const fail = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await redis.call('XJOBADD', 'q', 0, 'job', `f${added++}`)
    await failAll(redis, 'q')
  }
  const queue = () => http.get('/api/queue', { db: 0, stream: 'q' })
  return { server, redis, http, fail, queue, reasons: async () => (await queue()).reasons }
}

t.test('a queue has a warning while its attempts all fail, also after a restart', async t => {
  const [dir, clock] = [tempDir(t), new FakeClock(Date.UTC(2030, 0))]
  const { server, redis, fail, queue, reasons } = await start(t, dir, clock)
  await fail(1)
  t.has(await queue(), { severity: 'warning', reasons: ['the last attempt has failed'] })
  await endJobs(redis, 'q', [{ id: 'a' }])
  await fail(4)
  t.same(await reasons(), [], 'a few failures follow a success')
  await fail(1)
  t.same(await reasons(), ['the last 5 attempts have failed'])
  await endJobs(redis, 'q', [{ id: 'b' }])
  t.same(await reasons(), [])
  clock.advance(MINUTE_MS)
  await fail(2)
  t.same(await reasons(), ['the last 2 attempts have failed'], 'nothing has succeeded for a minute')
  redis.disconnect()
  await server.close()
  t.same(await (await start(t, dir, clock)).reasons(), ['the last 2 attempts have failed'])
})

t.test('health that a restart has made uncertain is unknown until it shows', async t => {
  const [dir, clock] = [tempDir(t), new FakeClock(Date.UTC(2030, 0))]
  const before = await start(t, dir, clock)
  await endJobs(before.redis, 'q', [{ id: 'a' }])
  await before.fail(200)
  await before.redis
    .pipeline()
    .xadd('counted', 1, 'n', 1)
    .xadd('counted', 2, 'n', 2)
    .xgroup('CREATE', 'counted', 'g', 0)
    .exec()
  await before.redis.xreadgroup('GROUP', 'g', 'ann', 'COUNT', 1, 'NOACK', 'STREAMS', 'counted', '>')
  await millraceMailbox(before.redis, { clock, retentionS: 7 * DAY_S }).registry.takeOver(0, 'gone')
  await before.redis.xadd('mblog:{0}', '1-0', 't', clock.nowMs())
  const stoppedAtMs = clock.nowMs()
  before.redis.disconnect()
  await before.server.close()
  clock.advance(5 * MINUTE_MS)

  const { redis, http, queue } = await start(t, dir, clock)
  const counted = async () => (await http.get('/api/group', { db: 0, stream: 'counted', group: 'g' })).severity
  await failAll(redis, 'q')
  t.has(await queue(), { severity: 'unknown', reasons: ['up to 200 attempts in a row may have failed'] })
  t.equal(await counted(), 'unknown')
  t.has((await http.get('/api/mailboxes')).shards, [{ lag: 1, waitingSinceAtMs: stoppedAtMs, severity: 'unknown' }])
  await endJobs(redis, 'q', [{ id: 'b' }])
  t.equal((await queue()).severity, 'ok')
  clock.advance(MINUTE_MS)
  t.equal(await counted(), 'stuck')
})

t.test("a prefix group's health is unknown after a restart, until its streams' is known", async t => {
  const [dir, clock] = [tempDir(t), new FakeClock(Date.UTC(2030, 0))]
  const before = await start(t, dir, clock)
  await before.redis.call('XPREFIXSET', 'hooks:', 'GROUP', 'send')
  for (const id of [1, 2]) await before.redis.xadd('hooks:a', id, 'n', id)
  await before.redis.xreadgroup('GROUP', 'send', 'ann', 'COUNT', 1, 'NOACK', 'STREAMS', 'hooks:a', '>')
  before.redis.disconnect()
  await before.server.close()
  clock.advance(1000)

  const { redis, http } = await start(t, dir, clock)
  const hooks = async () => (await http.get('/api/prefixes')).queues[0]
  await eventually(async () => !(await http.get('/api/groups')).scanning)
  t.has(await hooks(), { severity: 'unknown', reasons: ['some streams have not been rated yet'] })
  await redis.call('XREADPREFIX', 'hooks:', 'send', 'ann', 'COUNT', 1)
  await t.resolves(eventually(async () => (await hooks()).severity === 'ok'))
})

t.test("the oldest job's age counts from when it was first due", async t => {
  const clock = new FakeClock(Date.UTC(2030, 0))
  const { redis, http, queue } = await start(t, tempDir(t), clock)
  const age = async () => {
    await queue()
    return metric(await http.text('/metrics'), 'queue_oldest_job_age_seconds{db="0",stream="q",group="workers"}')
  }
  await redis.call('XJOBADD', 'q', 10 * MINUTE_MS, 'job', 'later')
  clock.advance(5 * MINUTE_MS)
  t.equal(await age(), 0)
  await redis.call('XJOBPROMOTE', 'q', 'IDS', 1, 'later')
  await eventually(async () => (await queue()).counts.waiting === 1)
  clock.advance(MINUTE_MS)
  await redis.call('XJOBADD', 'q', 0, 'job', 'next')
  await failAll(redis, 'q', 'SILENT')
  clock.advance(MINUTE_MS)
  t.equal(await age(), 120)
  await redis.call('XJOBCANCEL', 'q', 'later')
  t.equal(await age(), 60)
  await redis.call('XJOBCANCEL', 'q', 'next')
  t.equal(await age(), 0)
})
