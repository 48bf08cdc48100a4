// Cases of the worker contract: one bad entry, callback or hung handler stalls nothing else.

import { HandlerTimeoutError, PermanentFailure, RedisAuthority } from '../../src/worker/index.js'
import { gate } from './contract-care.js'
import type { Cases } from './contract.js'
import { dieHolding, eventually } from './contract.js'

export const isolationCases: Cases = {
  'an entry for which jobId() fails becomes a dead letter, and its neighbours run': async (t, at) => {
    await at.add('{"id":"a"}', 'oops', '{}', '{"id":"b"}')
    const { heard } = await at.start({ concurrency: 4, jobId: ({ words }) => JSON.parse(String(words[1])).id })
    await eventually('all are settled', async () => heard.processed.length + heard.deadLettered.length === 4)
    t.same([heard.processed.map(({ job }) => job.id), await at.pending()], [['a', 'b'], 0])
  },
  'any thrown value frees the slot': async (t, at) => {
    const thrown = [Object.create(null), undefined, Object.assign(new Error(), { message: 7 })]
    await at.add('0', '1', '2')
    const { heard } = await at.start({ deliveriesMax: 1, handler: job => Promise.reject(thrown[Number(job.id)]) })
    await eventually('all are dead', async () => heard.deadLettered.length === 3)
    t.equal(await at.pending(), 0)
  },
  'the default backoff replaces one that throws': async (t, at) => {
    await at.add('bad', 'good')
    const fail = (): never => {
      throw new Error('no')
    }
    const { heard } = await at.start({ backoffMs: fail, handler: async job => job.id === 'good' || fail() })
    await eventually('the next one is done', async () => heard.processed.length === 1)
    t.equal(heard.failed[0].retryMs, 1000)
  },
  'a handler that times out is aborted and counts as failed': async (t, at) => {
    await at.add('hangs', 'b')
    const { heard } = await at.start({
      handlerTimeoutMs: 20,
      idleMs: 60_000,
      deliveriesMax: 2,
      handler: async job => job.id === 'b' || new Promise(() => undefined),
    })
    await eventually('both are settled', async () => heard.processed.length === 1 && heard.deadLettered.length === 1)
    t.same(
      heard.failed.map(({ job, error }) => job.signal.aborted && error instanceof HandlerTimeoutError),
      [true, true],
    )
  },
  'jobs behind a hung handler go to an idle worker, or else keep their turn': async (t, at) => {
    await at.add('hangs', 'b', 'c')
    const [hung, idle] = [gate(), gate()]
    const time = { us: 0 }
    const clock = { nowMs: () => 0, nowUs: () => 0, monotonicUs: () => time.us }
    const options = { idleMs: 60_000, deliveriesMax: 1 }
    const { heard } = await at.start({ ...options, handler: hung.handler, prefetch: 2, clock })
    await eventually('it runs', async () => hung.begun.length === 1)
    time.us = options.idleMs * 1000
    await at.start({ ...options, handler: idle.handler, prefetch: 0, readClaims: false })
    await eventually('the idle worker has one', async () => idle.begun.length === 1)
    hung.open()
    await eventually('the first one does the rest', async () => heard.processed.length === 2)
    idle.open()
    t.same([hung.begun, idle.begun], [['hangs', 'c'], ['b']])
  },
  'an abandoned job does not wait for the end of a backlog': async (t, at) => {
    const [id] = await at.add('abandoned', 'a', 'b', 'c')
    await dieHolding(at, 'dead', 1)
    const { begun, open, handler } = gate()
    const { counter } = await at.start({ handler, prefetch: 0, readClaims: false, idleMs: 60_000 })
    await eventually('one runs', async () => begun.length === 1)
    // The gauge is refreshed after each attempt to claim.
    for (const lag of [3, 4]) {
      await at.add(`more-${lag}`)
      await eventually('the worker has looked', async () => counter('lag') === lag)
    }
    await at.redis.xclaim(at.stream, 'workers', 'dead', 0, id, 'IDLE', 60_000)
    open()
    await eventually('all have run', async () => begun.length === 6)
    t.equal(begun[1], 'abandoned')
  },
  'jobs are completed and buried while the server refuses to grow': async (t, at) => {
    const authority = new RedisAuthority(at.redis, 'own')
    for (const jobId of ['good', 'bad']) await authority.dispatch({ stream: at.stream, jobId, fields: {} })
    const { open, handler } = gate()
    const { heard } = await at.start({
      authority,
      handler: job => (job.id === 'good' ? handler(job) : Promise.reject(new PermanentFailure('no'))),
    })
    const limit = at.deployment.name.startsWith('millrace') ? 'max-disk-bytes' : 'maxmemory'
    await at.deployment.onEveryNode('CONFIG', 'SET', limit, 1)
    t.teardown(() => at.deployment.onEveryNode('CONFIG', 'SET', limit, 0))
    await eventually('writes are refused', () =>
      at.redis.set('probe', 1).then(
        () => false,
        () => true,
      ),
    )
    open()
    await eventually('both are settled', async () => heard.processed.length + heard.deadLettered.length === 2)
    t.same(await authority.areDone(['good', 'bad']), [true, false])
  },
  'an entry with more fields than a script can pass becomes a dead letter': async (t, at) => {
    await at.redis.xadd(at.stream, '*', ...Array.from({ length: 9000 }, (_, i) => i))
    const { heard } = await at.start({ handler: () => Promise.reject(new PermanentFailure('no')) })
    await eventually('it is dead', async () => heard.deadLettered.length === 1)
    t.equal(await at.pending(), 0)
  },
}
