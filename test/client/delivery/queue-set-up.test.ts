// A JobQueue's worker on a queue that other clients create and change.

import { Redis } from 'ioredis'
import t from 'tap'
import { JobQueue } from '../../../src/sdk/delivery/index.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('a worker takes over a queue of plain commands, and restores its destroyed group', async t => {
  const { server } = await startInProcess(t, tempDir(t), {})
  const redis = new Redis(server.tcpPort, '127.0.0.1')
  const queue = new JobQueue('q', { redis, fairBy: null })
  t.teardown(() => queue.close().then(() => redis.disconnect()))
  queue.on('error', () => undefined)
  await redis.call('XGROUP', 'CREATE', 'q', 'workers', 0, 'MKSTREAM')
  await redis.call('XJOBSET', 'q', 'workers', 'job')
  await redis.call('XJOBADD', 'q', 0, 'job', 'before', 'data', 1)
  await t.rejects(queue.addMany([{ data: 1 }, { data: 2, tenant: 't' }]), /tenant would have no effect/)
  const runs: string[] = []
  await queue.work(({ id }) => runs.push(id))
  await queue.result('before')
  await redis.call('XGROUP', 'DESTROY', 'q', 'workers')
  await queue.add(2, { id: 'after' })
  await queue.result('after')
  t.strictSame(runs, ['before', 'after'])
})
