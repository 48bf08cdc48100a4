// The worker with the stored keys, databases, job ids and limits that a deployment may bring.

import type { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { MessageStorage, RedisBackend } from '../../src/queue/index.js'
import { listDeadLetters, MemoryAuthority, RedisAuthority, requeueDeadLetter, Worker } from '../../src/worker/index.js'
import type { WorkerOptions } from '../../src/worker/index.js'
import { onEachDeployment } from '../../../test/support/deployments.js'
import type { Deployment } from '../../../test/support/deployments.js'
import { loadKeys } from '../common/stored-keys.js'
import { all, eventually, QUICK } from './contract.js'

const stream = '{old}:work'

/** Runs a worker until it has processed `count` jobs. @returns their `text` fields by job id */
async function drain(redis: Redis, count: number, options: Partial<WorkerOptions> = {}): Promise<object> {
  const processed: Record<string, string> = {}
  const authority = new RedisAuthority(redis, 'old')
  const worker = await Worker.start(
    { redis, stream, group: 'g', authority, handler: async () => 1, ...options },
    worker => worker.on('processed', ({ job }) => (processed[job.id] = job.fields.text)),
  )
  await eventually(`${count} jobs are processed`, () => Object.keys(processed).length >= count).finally(() =>
    worker.stop(),
  )
  return processed
}

const CASES: Record<string, (t: Test, redis: Redis, deployment: Deployment) => Promise<void>> = {
  'keys written by version 0.1.0 keep working': async (t, redis) => {
    await loadKeys(redis, 'client/test/worker/keys-0.1.0.jsonl')
    const authority = new RedisAuthority(redis, 'old')
    t.same(await authority.resultOf('done'), { n: 1 })
    for (const jobId of ['done', 'dead']) t.equal(await authority.dispatch({ stream, jobId, fields: {} }), undefined)
    const [letter] = await all(listDeadLetters(redis, `${stream}:dead`))
    await requeueDeadLetter(redis, `${stream}:dead`, letter, '3')
    t.same(await drain(redis, 3), { 'waiting@2': 'é waiting', 'dead@3': 'é dead', trimmed: 'é trimmed' })
    t.same(await all(authority.listUnfinished()), [])
  },
  'streams and groups that share an authority run all their jobs': async (t, redis) => {
    const other = '{old}:other'
    const memory = new MemoryAuthority()
    const done = new Set<string>()
    const custom = {
      isDone: async id => done.has(id),
      markDone: async id => void done.add(id),
      async *listUnfinished() {},
    }
    const idsOf = async (count: number, options: object) =>
      Object.keys(await drain(redis, count, { ...QUICK, ...options })).sort()
    for (const shared of [{}, { authority: memory }, { authority: custom }]) {
      await redis.del(stream, other)
      for (const key of [stream, other]) await redis.xadd(key, '1-0', 'text', key)
      if (shared.authority === custom) {
        t.same(await idsOf(1, shared), [`${stream}/g/1-0`])
      } else {
        await redis.xadd(stream, '2-0', 'job', 'a')
        t.same(await idsOf(2, shared), ['1-0', 'a'])
        t.same(await idsOf(2, { ...shared, group: 'h' }), [`${stream}/h/1-0`, `${stream}/h/a`])
      }
      t.same(await idsOf(1, { ...shared, stream: other }), [`${other}/g/1-0`])
    }
  },
  'jobs with binary ids or versions stay apart, and a missing id is refused': async (t, redis) => {
    const authority = new RedisAuthority(redis, 'old')
    await t.rejects(authority.dispatch({ stream, fields: {} } as never), { name: 'UsageError' })
    for (const byte of [0xfe, 0xff]) {
      await redis.xadd(stream, '*', 'job', Buffer.of(byte))
      await authority.dispatch({ stream, jobId: 'j', fields: { version: Buffer.of(byte) } })
    }
    t.same(Object.keys(await drain(redis, 4)).sort(), ['j@\ufffdfe', 'j@\ufffdff', '\ufffdfe', '\ufffdff'])
    t.same(await all(authority.listUnfinished()), [])
  },
  'a call of the authority that hangs holds up no other job': async (t, redis) => {
    const hung = new Promise<never>(() => undefined)
    const authority = Object.assign(new MemoryAuthority(), {
      areDone: async (ids: readonly string[]) => (ids.includes('a') ? hung : ids.map(() => false)),
      markDone: async (id: string) => (id === 'b' ? hung : undefined),
    })
    for (const job of 'abc') await redis.xadd(stream, '*', 'job', job, 'text', job)
    t.same(await drain(redis, 1, { ...QUICK, idleMs: 100, handlerTimeoutMs: 1, authority }), { c: 'c' })
  },
  'prune passes a corrupt completion record': async (t, redis) => {
    await redis.hset('{old}:done', 'a', 'junk', 'b', '{"atMs":1}', 'c', 'null')
    t.equal(await new RedisAuthority(redis, 'old').prune(0), 1)
  },
  'a worker starts and drains a full server': async (t, redis, deployment) => {
    await new RedisAuthority(redis, 'old').dispatch({ stream, jobId: 'a', fields: { text: 'a' } })
    await redis.xgroup('CREATE', stream, 'g', 0)
    const isMillrace = deployment.name.startsWith('millrace')
    const limit = (bytes: number) =>
      deployment.onEveryNode('CONFIG', 'SET', isMillrace ? 'max-disk-bytes' : 'maxmemory', bytes)
    t.teardown(() => limit(0))
    if (isMillrace) await deployment.onEveryNode('CONFIG', 'SET', 'disk-reserve-bytes', '8mb')
    await limit(isMillrace ? 10 * 2 ** 20 : 1)
    await eventually('writes are refused', async () => (await redis.set('{old}:k', 1).catch(String)) !== 'OK')
    t.same(await drain(redis, 1), { a: 'a' })
  },
}

await onEachDeployment(t, 'the worker', async (t, deployment) => {
  const skip = deployment.name.endsWith('cluster') && 'a cluster has one database'
  await t.test('a worker and a queue follow select()', { skip }, async t => {
    for (const ioredis of [5, 6] as const) {
      const redis = await deployment.connect({ ioredis, db: 1 })
      const backend = new RedisBackend(redis)
      await redis.select(ioredis)
      await redis.xadd(stream, '*', 'job', 'a', 'text', 'a')
      t.same(await drain(redis, 1), { a: 'a' })
      await MessageStorage.open(`s${ioredis}`, backend).finally(() => backend.dispose())
      t.same(await redis.smembers('mq:storages'), [`s${ioredis}`])
    }
    t.equal(await deployment.client({ db: 1 }).scard('mq:storages'), 0)
  })
  for (const [title, run] of Object.entries(CASES)) {
    await deployment.onEveryNode('FLUSHALL')
    await t.test(title, async t => run(t, await deployment.connect(), deployment))
  }
})
