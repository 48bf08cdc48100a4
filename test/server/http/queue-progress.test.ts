// A queue in which no job finishes, although none is dead or stuck.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-client/shared/clock'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric, onFreePort } from './fixture.js'
import { endJobs, failAll } from './sample-queue.js'

const MINUTE_MS = 60_000

async function start(t: Test, dir: string, clock: FakeClock) {
  const [{ server, port }, http] = await onFreePort(httpPort =>
    startInProcess(t, dir, { httpPort }, undefined, { clock }),
  )
  const redis = new Redis(port, '127.0.0.1')
  t.teardown(() => redis.disconnect())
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
