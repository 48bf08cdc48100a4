// Cases of the worker contract: healthy work runs once, in its own handler.

import { RedisAuthority } from '../../src/worker/index.js'
import { gate } from './contract-care.js'
import type { Cases } from './contract.js'
import { all, eventually, GROUP } from './contract.js'

/** No pause of the machine is long enough to make a job look abandoned. */
const PATIENT = { idleMs: 60_000, reconcileMs: 1 }

class WatchedAuthority extends RedisAuthority {
  #listings = 0

  override listUnfinished() {
    this.#listings++
    return super.listUnfinished()
  }

  /** Until a reconciliation has run from start to end. Each lists the jobs at most twice. */
  async reconciled(): Promise<void> {
    const wanted = this.#listings + 4
    await eventually('a reconciliation', async () => this.#listings >= wanted)
  }
}

export const onceCases: Cases = {
  'a job stays in its stream when streams share an authority': async (t, at) => {
    const authority = new WatchedAuthority(at.redis, 'own')
    const job = { stream: '{own}:mails', jobId: 'mail', fields: {} }
    await authority.dispatch(job)
    await at.redis.del(job.stream)
    await at.start({ authority, ...PATIENT })
    await authority.reconciled()
    t.equal(await at.redis.xlen(at.stream), 0)
    await t.rejects(authority.dispatch({ ...job, stream: at.stream }), /in use in the stream/)
    await at.start({ authority, stream: job.stream })
    await eventually('its own worker recovers it', () => authority.isDone('mail'))
    t.equal(await at.redis.exists('{own}:jobs', '{own}:jobs:streams'), 0)
  },
  'a job stored without its stream is recovered, and an unreadable one reported': async (t, at) => {
    await at.redis.hset('{own}:jobs', 'bad', '1-0 {', 'old', '2-0 {"n":"1","job":"old"}')
    const { heard } = await at.start({ authority: new RedisAuthority(at.redis, 'own') })
    await eventually('both', async () => heard.processed.length === 1 && heard.unrecoverable.length === 1)
    t.same([heard.processed[0].job.fields, heard.unrecoverable[0].job.jobId], [{ n: '1', job: 'old' }, 'bad'])
  },
  'an effect that is sure to fail writes nothing': async (t, at) => {
    const authority = new RedisAuthority(at.redis, 'own')
    const [sum, text] = ['{own}:sum', '{own}:text']
    await at.redis.set(text, 'x')
    for (const bad of [
      ['lpush', text, 'y'],
      ['INCR', text],
      ['INCRBY', sum, 0.5],
      ['NOSUCH', text],
    ] as const) {
      await t.rejects(authority.effect('a', 1, [sum, text], [['INCRBY', sum, 100], bad]))
      t.equal(await at.redis.get(sum), null, bad[0])
    }
    t.equal(
      await authority.effect(
        'a',
        1,
        [text],
        [
          ['DEL', text],
          ['LPUSH', text, 'y'],
        ],
      ),
      true,
    )
  },
  'an effect that fails halfway resumes where it stopped': async (t, at) => {
    const authority = new RedisAuthority(at.redis, 'own')
    const [sum, list] = ['{own}:sum', '{own}:list']
    const effect = (by: number) =>
      authority.effect(
        'a',
        1,
        [sum, list],
        [
          ['INCRBY', sum, by],
          ['LSET', list, 0, 'y'],
        ],
      )
    for (let i = 0; i < 2; i++) await t.rejects(effect(100), /command 2 of the effect/)
    await t.rejects(effect(7), /differ from these/)
    await at.redis.rpush(list, 'x')
    t.same([await effect(100), await at.redis.get(sum), await at.redis.lpop(list)], [true, '100', 'y'])
  },
  'a result that JSON cannot hold is recorded': async (t, at) => {
    const authority = new RedisAuthority(at.redis, 'own')
    const results: Record<string, unknown> = { big: { id: 1n } }
    results.cyclic = results
    await at.add('big', 'cyclic')
    const { heard } = await at.start({ authority, handler: async job => results[job.id] })
    await eventually('both are done', async () => heard.processed.length === 2)
    t.same([heard.failed, await authority.resultOf('big')], [[], { id: '1' }])
    t.match(await authority.resultOf('cyclic'), /Circular/)
  },
  'an outage of the authority neither repeats the handler nor buries the job': async (t, at) => {
    let [runs, lookups, records] = [0, 0, 0]
    const down = () => Promise.reject(new Error('no database'))
    await at.add('a')
    const { heard } = await at.start({
      ...PATIENT,
      deliveriesMax: 2,
      handler: async () => ++runs,
      authority: {
        isDone: async () => (++lookups < 5 ? down() : false),
        markDone: async () => (++records < 5 ? down() : undefined),
        markDead: down,
        listUnfinished: () => at.authority.listUnfinished(),
      },
    })
    await eventually('it is done', async () => heard.processed.length === 1)
    t.same([runs, heard.processed[0].result], [1, 1])
  },
  'a job that the worker knows by another id is not left unfinished': async (t, at) => {
    const authority = new RedisAuthority(at.redis, 'own')
    for (const options of [{ version: '2' }, { jobId: () => 'renamed' }]) {
      await authority.dispatch({ stream: at.stream, jobId: 'a', fields: {} })
      const { heard, worker } = await at.start({ authority, ...options })
      await eventually('it is done', async () => heard.processed.length === 1)
      t.same(await all(authority.listUnfinished()), [])
      await worker.stop()
    }
    await at.redis.hset('{own}:jobs', 'a', '1-0 {"job":"a"}')
    const { heard } = await at.start({ authority, version: '2' })
    await eventually('a leftover is dropped', async () => (await at.redis.hlen('{own}:jobs')) === 0)
    t.same(heard.redispatched, [])
  },
  'a trim does not start a running job on a second worker, before or after a heartbeat': async (t, at) => {
    for (const heartbeatMs of [59_000, 10]) {
      const authority = new WatchedAuthority(at.redis, 'own')
      const { begun, open, handler } = gate()
      const first = await at.start({ authority, handler, heartbeatMs, idleMs: 60_000, prefetch: 0 })
      await authority.dispatch({ stream: at.stream, jobId: `job-${heartbeatMs}`, fields: {} })
      await eventually('it runs', async () => begun.length === 1)
      await at.redis.xtrim(at.stream, 'MAXLEN', 0)
      if (heartbeatMs === 10) await eventually('it is leased', async () => (await at.pending()) === 0)
      const second = await at.start({ authority, handler, ...PATIENT })
      await authority.reconciled()
      t.same([begun.length, second.heard.redispatched], [1, []])
      open()
      await Promise.all([first.worker.stop(), second.worker.stop()])
    }
  },
  'a trimmed job is recovered when its lease runs out': async (t, at) => {
    const authority = new RedisAuthority(at.redis, 'own')
    const id = await authority.dispatch({ stream: at.stream, jobId: 'a', fields: {} })
    await at.redis.xtrim(at.stream, 'MAXLEN', 0)
    await at.redis.zadd(`${at.stream}:${GROUP}:leases`, Date.now() + 200, id!)
    await at.start({ authority })
    t.equal(await eventually('it is done', () => authority.resultOf('a')), 'a')
  },
  'entries of one job that are fetched together run it once': async (t, at) => {
    await at.add('a', 'a', 'b', 'a')
    const { heard } = await at.start({ concurrency: 2 })
    await eventually('all are settled', async () => heard.processed.length + heard.skipped.length === 4)
    t.same(heard.processed.map(({ job }) => job.id).sort(), ['a', 'b'])
  },
}
