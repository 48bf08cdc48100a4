// A JobQueue's worker on a queue that other clients create and change.

import { Redis } from 'ioredis'
import t from 'tap'
import { JobQueue } from '../../src/delivery/index.js'
import { startInProcess } from '../../../test/support/in-process.js'
import { tempDir } from '../../../test/support/temp-dir.js'

t.test('a worker takes over a queue of plain commands, and restores its destroyed group', async t => {
  const { server } = await startInProcess(t, tempDir(t), {})
  const redis = new Redis(server.tcpPort, '127.0.0.1')
  const queue = new JobQueue('q', { redis, orderBy: null })
  t.teardown(() => queue.close().then(() => redis.disconnect()))
  queue.on('error', () => undefined)
  await redis.call('XGROUP', 'CREATE', 'q', 'workers', 0, 'MKSTREAM')
  await redis.call('XJOBSET', 'q', 'workers', 'job')
  await redis.call('XJOBADD', 'q', 0, 'job', 'before', 'data', 1)
  await t.rejects(queue.addMany([{ data: 1 }, { data: 2, orderKey: 'k' }]), /orderKey would have no effect/)
  const runs: string[] = []
  await queue.work(({ id }) => runs.push(id))
  await queue.result('before')
  await redis.call('XGROUP', 'DESTROY', 'q', 'workers')
  await queue.add(2, { id: 'after' })
  await queue.result('after')
  t.strictSame(runs, ['before', 'after'])
})

t.test('a queue as 1.3.0 has set it up keeps the options that its application had cleared', async t => {
  const { server } = await startInProcess(t, tempDir(t), {})
  const redis = new Redis(server.tcpPort, '127.0.0.1')
  t.teardown(() => redis.disconnect())
  for (const [key, own] of Object.entries({ a: 'CONSUMERTTL 60000 FAIRBY customer', b: 'FAIRBY tenant' })) {
    const policy = `ACKWAIT 30000 BACKOFF 1000 60000 PRIORITYBY priority ORDERBY orderKey ${own}`
    await redis.call('XGROUP', 'CREATE', key, 'workers', 0, 'MKSTREAM')
    await redis.call('XCFGSET', key, 'GROUP', 'workers', ...policy.split(' '))
    await redis.call('XCFGRESTORE', key, 'JOBSETTINGS', 'workers', 'job', 86_400_000)
    const before = await redis.call('DEBUG', 'DIGEST')
    await redis.call('XCFGSET', key, 'QUEUE')
    t.equal(await redis.call('DEBUG', 'DIGEST'), before)
  }
})
