// Counts, lists, bulk actions, pauses and reused IDs of a JobQueue.

import t from 'tap'
import type { JobFilter, JobQueue } from '../../src/delivery/index.js'
import { START_MS, TimerFixture } from '../../../test/server/delivery/timer-fixture.js'
import { SLOW } from '../../../test/support/slow.js'
import { OptionRig, runCases } from './queue-option-rig.js'
import type { OptionCase } from './queue-option-rig.js'

const NONE = { scheduled: 0, waiting: 0, running: 0, done: 0, dead: 0, cancelled: 0, isPaused: false }
const DEAD = { state: 'dead' } as const
const USAGE = { name: 'UsageError' }

async function idsOf(queue: JobQueue, filter: JobFilter): Promise<string> {
  const ids: string[] = []
  for await (const { id } of queue.jobs(filter)) ids.push(id)
  return ids.join(' ')
}

async function buryAll(r: OptionRig): Promise<void> {
  for (const id of (await r.take()).split(' ')) await r.fail(id, 'FATAL')
}

const READS: Record<string, OptionCase> = {
  async 'counts agree with the lists'(t, r) {
    t.equal(await r.open().get('a', { details: true }), undefined)
    t.same(await r.queue.counts(), NONE)
    await r.start({}, 'running done dead')
    await r.take()
    await Promise.all([r.finish('done'), r.fail('dead', 'FATAL'), r.start({}, 'waiting cancelled')])
    await Promise.all([r.queue.cancel('cancelled'), r.queue.add(1, { id: 'scheduled', delayMs: 1000 })])
    const { isPaused: _, ...counts } = await r.queue.counts()
    for (const [state, count] of Object.entries(counts))
      t.same([count, await idsOf(r.queue, { state } as JobFilter)], [1, state])
    t.has((await r.queue.jobs(DEAD).next()).value, { data: 'dead', tenant: 'd', error: 'fatal', attempt: 1 })
  },
  async 'each part of a filter narrows it'(t, r) {
    const queue = r.open()
    const first = r.f.clock.nowMs() + 10
    for (const [id, tenant, name] of [
      ['a', 'acme', 'mail'],
      ['b', 'acme-eu', 'mail'],
      ['c', 'acme', 'sms'],
    ]) {
      await queue.add(1, { id, tenant, name })
      await r.fail(await r.take(10), 'FATAL', `no-route-to-${id}!`)
    }
    const [since, until] = [new Date(first + 10), new Date(first + 10)]
    const parts = [{}, { tenant: 'acme' }, { tenant: '' }, { name: 'mail' }, { since }, { until }, { error: 'to-b' }]
    t.same(await Promise.all(parts.map(part => idsOf(queue, { ...DEAD, ...part }))), [
      'c b a',
      'c a',
      '',
      'b a',
      'c b',
      'b a',
      'b',
    ])
    t.equal(await idsOf(queue, { ...DEAD, since: new Date(-8.64e15), until: new Date(8.64e15) }), 'c b a')
    t.equal(await queue.retryMany({ ...DEAD, tenant: 'acme', since }), 1)
    t.equal(await queue.removeMany({ ...DEAD, name: 'mail', error: 'to-a' }), 1)
    t.same([await idsOf(queue, DEAD), await r.take()], ['b', 'c'])
  },
  async 'a bad filter or option is refused'(t, r) {
    await r.start({}, 'a')
    await buryAll(r)
    const { queue } = r
    const parts = [
      { tenat: 'x' },
      { tenat: undefined },
      { tenant: null },
      { name: 7 },
      { name: '\ud800' },
      { error: '' },
      ...['tenant', 'name', 'error'].map(part => ({ [part]: 'é'.repeat(32_769) })),
      { since: START_MS },
      { until: new Date(NaN) },
      { state: 'failed' },
    ]
    for (const filter of [undefined, 'dead', {}, ...parts.map(part => ({ ...DEAD, ...part }))] as never[])
      await Promise.all(
        [queue.removeMany(filter), queue.retryMany(filter), idsOf(queue, filter)].map(call => t.rejects(call, USAGE)),
      )
    await t.rejects(queue.retryMany({ state: 'done' }), USAGE)
    await t.rejects(queue.remove(DEAD as never), USAGE)
    for (const options of [{ detail: true }, { details: 1 }]) await t.rejects(queue.get('a', options as never), USAGE)
    for (const options of [{ name: '' }, { name: 7 }, { name: 'é'.repeat(513) }, { maxDeliver: 0 }, { unique: true }])
      await t.rejects(queue.add(1, options as never), USAGE)
    for (const options of [{ keepDeadMs: 0 }, { unique: 'open' }, { encoding: 'JSON' }])
      t.throws(() => r.open(options as never), USAGE)
    await t.rejects(r.open({ fairBy: 'name' }).add(1, { name: 'a', tenant: 'b' }), /another value/)
    t.same(await queue.counts(), { ...NONE, dead: 1 })
  },
  async 'an argument after the filter is refused, since it may be meant to narrow it'(t, r) {
    await r.start({}, 'a b')
    await buryAll(r)
    const { queue } = r
    for (const extra of [[{ tenant: 'x' }], [1], [0, 0], [undefined, 1]] as never[][]) {
      await t.rejects(queue.removeMany(DEAD, ...extra), USAGE)
      await t.rejects(queue.retryMany(DEAD, ...extra), USAGE)
      await t.rejects(queue.jobs(DEAD, ...extra).next(), USAGE)
    }
    t.equal(await queue.removeMany(DEAD, undefined as never), 2)
  },
  async 'a dead job outlasts its record and a RENAME'(t, r) {
    await r.start({ keepMs: 1000 }, 'a b', { name: 'mail' })
    await buryAll(r)
    t.equal(await r.state('a', 5000), undefined)
    await r.f.run('RENAME q renamed')
    const queue = r.open({}, 'renamed')
    t.has(await queue.get('a', { details: true }), { state: 'dead', data: 'a', name: 'mail' })
    t.has((await queue.deadJobs().next()).value, { id: 'b' })
    t.same([await queue.retry('a'), await queue.remove('b'), await r.f.run('XLEN q:dead')], [true, true, 0])
    t.same(await queue.counts(), { ...NONE, waiting: 1 })
  },
}

const CHANGES: Record<string, OptionCase> = {
  async 'a bulk action takes many steps, spares later jobs, and is awaited by close'(t, r) {
    const ids = Array.from({ length: 600 }, (_, i) => `j${i}`).join(' ')
    await r.start({}, ids)
    const { queue } = r
    t.equal(await idsOf(queue, { state: 'waiting' }), ids)
    const [count] = await Promise.all([
      queue.removeMany({ state: 'waiting' }),
      queue.add(1, { id: 'late' }),
      queue.close(),
    ])
    t.same([count, await r.take()], [600, 'late'])
  },
  async 'remove frees an ID and ends the waits for it'(t, r) {
    await r.start({}, 'a', { delayMs: 1000 })
    const { queue } = r
    const waited = t.rejects(queue.result('a'), { name: 'JobNotFoundError' })
    t.same([await queue.remove('a'), await queue.remove('a'), await queue.remove('')], [true, false, false])
    await waited
    const calls = [
      queue.add(1, { id: 'a' }),
      queue.remove('a'),
      queue.add(2, { id: 'a' }),
      queue.get('a', { details: true }),
    ]
    t.has(await Promise.all(calls), [{ isNew: true }, true, { isNew: true }, { data: 2 }])
    t.same([await r.take(2000), await r.f.run('XLEN q')], ['a', 1])
  },
  async 'a pause holds for every process until it is resumed'(t, r) {
    await r.open().pause()
    await r.start({ maxDeliver: 2 }, 'a')
    t.same([await r.take(1e9), await r.queue.counts()], ['', { ...NONE, waiting: 1, isPaused: true }])
    await r.queue.resume()
    t.same([await r.take(), await r.queue.counts()], ['a', { ...NONE, running: 1 }])
  },
  async 'the adds of one tick share a command, and each has its own answer'(t, r) {
    await r.start({ maxBacklog: 3 }, 'a')
    await r.f.run('CONFIG RESETSTAT')
    const adds = [...'bacdb'].map(id =>
      r.queue.add(1, { id, tenant: id }).then(
        ({ isNew }) => isNew,
        error => error.message.split(' ')[0],
      ),
    )
    t.same(await Promise.all(adds), [true, false, true, 'BACKLOG', false])
    t.match(await r.f.client.info('commandstats'), /xjobadd:calls=2,/)
  },
  async 'an entry without a job ID is retried and deleted by its own ID'(t, r) {
    await r.open().counts()
    await r.f.run('XADD q 1-1 data 1; XADD q 1-2 data 2; XREADGROUP GROUP workers c STREAMS q >')
    await r.f.run('XNACK q workers FATAL IDS 2 1-1 1-2')
    t.same([await r.queue.retry('1-1'), await r.queue.deleteDead('1-2'), await r.f.run('XLEN q:dead')], [true, true, 0])
  },
}

async function asUser(r: OptionRig, rules: string): Promise<JobQueue> {
  await r.start({}, 'a b c')
  await buryAll(r)
  await r.f.run(`ACL SETUSER ann reset on >secret +@connection +info ${rules}`)
  return r.open({ redis: { ...r.address, username: 'ann', password: 'secret' } })
}

const PERMISSIONS: Record<string, OptionCase> = {
  async "the manual's user can make every call"(t, r) {
    const queue = await asUser(r, '~q ~q:* +@stream')
    await queue.pause().then(() => queue.resume())
    t.same([await idsOf(queue, DEAD), await queue.remove('a'), await queue.retryMany(DEAD)], ['c b a', true, 2])
    t.same([await queue.removeMany({ state: 'waiting' }), await queue.counts()], [2, NONE])
  },
  async 'a reader can only look'(t, r) {
    const queue = await asUser(r, '%R~q* +@stream')
    await Promise.all(
      [queue.remove('a'), queue.removeMany(DEAD), queue.retryMany(DEAD), queue.pause()].map(call =>
        t.rejects(call, /NOPERM/),
      ),
    )
    t.same([await idsOf(queue, DEAD), await queue.counts()], ['c b a', { ...NONE, dead: 3 }])
  },
  async 'dead jobs need access to their letters'(t, r) {
    const queue = await asUser(r, '~q +@stream')
    await r.f.run('XTRIM q MAXLEN 0')
    await Promise.all(
      [idsOf(queue, DEAD), queue.remove('a'), queue.removeMany(DEAD), queue.retry('a')].map(call =>
        t.rejects(call, /NOPERM/),
      ),
    )
    t.equal(await r.f.run('XLEN q:dead'), 3)
  },
}

t.test('an application can look after its queue', async t =>
  runCases(t, await TimerFixture.start(t), { ...READS, ...CHANGES, ...PERMISSIONS }),
)

t.test('remove takes all dead jobs of an ID that was reused very often', SLOW, async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  const queue = r.open({ unique: 'unfinished' })
  for (let i = 0; i < 1010; i++) await queue.add(i, { id: 'a' }).then(() => buryAll(r))
  t.same([(await queue.counts()).dead, await queue.remove('a'), await queue.counts()], [1010, true, NONE])
})
