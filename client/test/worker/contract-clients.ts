// Cases of the worker contract: the application's client is used as it is, and payloads stay as given.

import type { Redis } from 'ioredis'
import type { Test } from 'tap'
import {
  listDeadLetters,
  PermanentFailure,
  RedisAuthority,
  requeueDeadLetter,
  streamFigures,
} from '../../src/worker/index.js'
import { documentedRights, restrictedClient } from '../../../test/support/restricted-client.js'
import { COVERING_VARIANTS } from '../common/client-variants.js'
import type { Case, Cases } from './contract.js'
import { all, eventually } from './contract.js'

const BYTES = Buffer.from('ff00fe', 'hex')

/** A binary job is trimmed, recovered, retried, buried, requeued and finished by an effect. */
async function useEverything(t: Test, at: Case, redis: Redis, admin = redis): Promise<void> {
  await at.deployment.onEveryNode('FLUSHALL')
  await at.deployment.onEveryNode('SCRIPT', 'FLUSH')
  const [stream, dead, out] = ['work', 'work:dead', 'out'].map(name => `{thumbnails}:${name}`)
  const authority = new RedisAuthority(redis, 'thumbnails')
  await authority.dispatch({ stream, jobId: 'a', fields: { image: new Uint8Array(BYTES) } })
  await admin.xtrim(stream, 'MAXLEN', 0)
  const { heard, worker } = await at.start({
    redis,
    stream,
    authority,
    deliveriesMax: 2,
    blockMs: 3_600_000,
    retireMs: 7_200_000,
    async handler(job) {
      if (job.fields.version === undefined) throw new Error('no')
      return authority.effect(job.id, 1, [out], [['HSET', out, out, job.words[1]]])
    },
  })
  await eventually('it is dead', async () => heard.deadLettered.length === 1)
  await requeueDeadLetter(redis, dead, (await all(listDeadLetters(redis, dead)))[0], '2')
  await eventually('it is done', async () => heard.processed.length === 1)
  await worker.stop()
  const { groups } = await streamFigures(redis, stream)
  t.strictSame(
    [
      heard.error,
      heard.processed[0].result,
      await authority.isDone('a@2'),
      groups[0].pending,
      await admin.hgetBuffer(out, out),
    ],
    [[], true, true, 0, BYTES],
  )
}

export const clientCases: Cases = {
  'every supported client works': async (t, at) => {
    for (const variant of COVERING_VARIANTS) {
      await t.test(JSON.stringify(variant), async t => useEverything(t, at, await at.deployment.connect(variant)))
    }
  },
  'the documented rights suffice': async (t, at) => {
    await useEverything(
      t,
      at,
      await restrictedClient(at.deployment, documentedRights('docs/guides/recovery-worker.md')),
      at.redis,
    )
  },
  'a script that lacks a right writes nothing': async (t, at) => {
    const without = async (right: string) =>
      new RedisAuthority(await restrictedClient(at.deployment, ['~*', '+@all', `-${right}`]), 'own')
    await t.rejects((await without('hset')).dispatch({ stream: at.stream, jobId: 'a', fields: {} }), /NOPERM/)
    for (const right of ['hset', 'hdel', 'expire']) {
      const commands = [
        ['INCR', '{own}:n'],
        ['EXPIRE', '{own}:n', 99],
      ] as const
      await t.rejects((await without(right)).effect('a', 1, ['{own}:n'], commands), /NOPERM/)
    }
    t.equal(await at.redis.exists(at.stream, '{own}:n', '{own}:done'), 0)
  },
  'a requeue keeps bytes, order and repeated names, happens once, and loses no letter': async (t, at) => {
    const words = ['b', BYTES, BYTES, 'x', 'b', 'again', 'dead.other', '', '__proto__', 'p', '1', ''].map(word =>
      Buffer.from(word),
    )
    await at.redis.xadd(at.stream, '*', ...words)
    const { heard } = await at.start({
      deadLetters: 'in-another-slot',
      handler: async job => job.fields.version ?? Promise.reject(new PermanentFailure('no')),
    })
    await eventually('it is dead', async () => heard.deadLettered.length === 1)
    const [letter] = await all(listDeadLetters(at.redis, 'in-another-slot'))
    const requeue = (stream: string) => requeueDeadLetter(at.redis, 'in-another-slot', { ...letter, stream }, '2')
    await at.redis.set('text', 'x')
    await t.rejects(requeue('text'), /WRONGTYPE/)
    await requeue(at.stream)
    await t.rejects(requeue(at.stream), /no longer/)
    await eventually('it is done', async () => heard.processed.length === 1)
    t.same(heard.processed[0].job.words.slice(0, -2), words)
  },
}
