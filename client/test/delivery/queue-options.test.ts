// The effect of each option of JobQueue's constructor, and of the defaults. An option without a case does not compile.

import t from 'tap'
import { isBacklogError } from '../../src/delivery/index.js'
import type { JobQueueOptions } from '../../src/delivery/index.js'
import { systemFiles } from '../../../src/storage/wal/journal-segment.js'
import type { JournalFiles } from '../../../src/storage/wal/journal-segment.js'
import { TimerFixture } from '../../../test/server/delivery/timer-fixture.js'
import { OptionRig, runCases } from './queue-option-rig.js'
import type { OptionCase } from './queue-option-rig.js'

const DAY_MS = 86_400_000

const OPTIONS: Record<Exclude<keyof JobQueueOptions, 'fsync'>, OptionCase> = {
  async redis(t, r) {
    await r.start({ redis: `redis://127.0.0.1:${r.address.port}` }, 'url')
    await r.start({ redis: r.f.client }, 'client')
    await r.queue.close()
    await r.start({ redis: { ...r.address, keyPrefix: 'é:' } }, 'prefixed')
    t.strictSame([await r.take(), await r.f.contents('é:q')], ['url client', 'prefixed'])
    t.has(await r.f.config('é:q GROUP workers'), { deadletter: 'é:q:dead' })
    await r.start({ redis: { ...r.address, keyPrefix: 'é:' }, deadLetter: 'd' }, 'prefixed')
    t.has(await r.f.config('é:q GROUP workers'), { deadletter: 'é:d' })
  },
  async group(t, r) {
    await r.start({ group: 'senders' }, 'a')
    await r.start({}, 'b')
    t.strictSame([await r.take(0, 'senders'), await r.state('b')], ['a b', 'running'])
    await t.rejects(r.open({ group: 'other' }).add(1), { name: 'UsageError', message: /'q' belongs to .*'senders'/ })
  },
  async unique(t, r) {
    await r.start({ unique: 'unfinished' }, 'a')
    await r.finish(await r.take())
    t.has(await r.queue.add(1, { id: 'a', tenant: 'a', unique: 'recorded' }), { isNew: false })
    t.has(await r.queue.addMany([{ id: 'a', tenant: 'a', data: 1 }]), [{ isNew: true }])
  },
  async encoding(t, r) {
    const [queue, data] = [r.open({ encoding: 'json' }), { at: new Date(0), ratio: NaN }]
    await Promise.all([queue.add(data), queue.addMany([{ data }]), queue.setSchedule('s', { inMs: 1 }, data)])
    for (const bad of [1n, () => 1]) await t.rejects(queue.add(bad), { name: 'UsageError' })
    r.f.pass(1)
    t.strictSame(
      (await r.f.client.xrange('q', '-', '+')).map(([, words]) => words[3]),
      Array(3).fill(JSON.stringify(data)),
    )
  },
  async keepDeadMs(t, r) {
    await r.start({ keepDeadMs: 5000 }, 'a')
    await r.fail(await r.take(), 'FATAL')
    t.strictSame(
      [await r.state('a', 4000), await r.state('a', 3000), await r.f.run('XLEN q:dead')],
      ['dead', undefined, 0],
    )
    await r.start({ keepDeadMs: null }, 'b')
    await r.fail(await r.take(), 'FATAL')
    t.equal(await r.state('b', 9000), 'dead')
  },
  async keepMs(t, r) {
    await r.start({}, 'a')
    await r.start({ keepMs: 5000 }, 'b')
    await r.finish(await r.take())
    t.strictSame([await r.stored(4000), await r.state('a')], ['a b', 'done'])
    t.strictSame([await r.stored(2000), await r.state('a')], ['', undefined])
    await r.start({ keepMs: null as never }, 'c')
    await r.finish(await r.take())
    t.strictSame([await r.stored(DAY_MS - 1000), await r.state('c')], ['c', 'done'])
  },
  async ackWaitMs(t, r) {
    await r.start({ ackWaitMs: 2000 }, 'a')
    t.strictSame([await r.take(), await r.state('a', 1900), await r.state('a', 200)], ['a', 'running', 'waiting'])
  },
  async maxDeliver(t, r) {
    await r.start({ maxDeliver: 2 }, 'a')
    for (const state of ['waiting', 'dead']) {
      await r.fail(await r.take(2000))
      t.equal(await r.state('a'), state)
    }
  },
  async backoff(t, r) {
    await r.start({ backoff: { minMs: 5000, maxMs: 5000 } }, 'a')
    await r.fail(await r.take())
    t.strictSame([await r.take(4999), await r.take(1)], ['', 'a'])
  },
  async deadLetter(t, r) {
    for (const deadLetter of ['failed', null]) {
      await r.start({ deadLetter }, String(deadLetter))
      await r.fail(await r.take(), 'FATAL')
      t.equal(await r.f.run(`XLEN ${deadLetter ?? 'q:dead'}`), 1)
    }
  },
  async exhausted(t, r) {
    await r.start({ exhausted: 'discard' }, 'a')
    await r.fail(await r.take(), 'FATAL')
    t.strictSame([await r.state('a'), await r.f.run('DBSIZE')], ['dead', 1])
  },
  async maxPending(t, r) {
    await r.start({ maxPending: 2 }, 'a1 a2 a3')
    t.equal(await r.take(), 'a1 a2')
    await r.finish('a1')
    t.equal(await r.take(), 'a3')
  },
  async consumerTtlMs(t, r) {
    await r.start({ consumerTtlMs: 4000 }, 'a')
    await r.finish(await r.take())
    for (const count of [1, 0]) {
      r.f.pass(3500)
      t.equal(((await r.f.run('XINFO CONSUMERS q workers')) as unknown[]).length, count)
    }
  },
  async orderBy(t, r) {
    await r.start({ orderBy: 'account' }, 'a', { orderKey: 'k' })
    await r.f.run('XJOBADD q 0 job b account k')
    t.equal(await r.take(), 'a')
  },
  async fairBy(t, r) {
    await r.start({ fairBy: 'customer' }, 'a1')
    await r.f.run('XJOBADD q 0 job a2 customer a; XJOBADD q 0 job b1 customer b')
    t.equal(await r.take(), 'a1 b1 a2')
  },
  async priorityBy(t, r) {
    await r.start({ priorityBy: 'level' }, 'middle', { priority: 2 })
    await r.f.run('XJOBADD q 0 job low level 1; XJOBADD q 0 job high level 3')
    t.equal(await r.take(), 'high middle low')
  },
  async weights(t, r) {
    await r.start({ weights: { a: 2 } }, 'a1 a2 a3 b1 b2')
    t.equal(await r.take(), 'a1 a2 b1 a3 b2')
  },
  async maxPendingPer(t, r) {
    await r.start({ maxPendingPer: 1 }, 'a1 a2 b1')
    t.equal(await r.take(), 'a1 b1')
  },
  async rate(t, r) {
    await r.start({ rate: { count: 2, periodMs: 1000 } }, 'a1 a2 a3 a4')
    t.strictSame([await r.take(), await r.take(500)], ['a1 a2', 'a3'])
  },
  async ratePer(t, r) {
    await r.start({ ratePer: { count: 1, periodMs: 1000 } }, 'a1 a2 b1')
    t.strictSame([await r.take(), await r.take(1000)], ['a1 b1', 'a2'])
  },
  async filter(t, r) {
    await r.start({ filter: { field: 'tenant', values: ['b'] } }, 'a b')
    t.strictSame([await r.take(), await r.state('a')], ['b', 'cancelled'])
  },
  async maxBacklogPer(t, r) {
    await r.start({ maxBacklogPer: 1 }, 'a b')
    t.equal(await r.queue.add(1, { tenant: 'a' }).catch(isBacklogError), true)
  },
  async maxBacklog(t, r) {
    await r.start({ maxBacklog: 2 }, 'a b')
    t.equal(await r.queue.add(1).catch(isBacklogError), true)
    await r.finish(await r.take())
    t.has(await r.queue.add(1), { isNew: true })
  },
  async maxAgeMs(t, r) {
    await r.start({ maxAgeMs: 3000 }, 'a')
    await r.finish(await r.take())
    t.strictSame([await r.stored(2000), await r.stored(2000), await r.state('a')], ['a', '', 'done'])
  },
  async maxLen(t, r) {
    await r.start({ maxLen: 1 }, 'a b c')
    t.equal(await r.stored(1000), 'a b c')
    await r.finish(await r.take())
    t.equal(await r.stored(1000), 'c')
  },
  async maxBytes(t, r) {
    await r.open({ maxBytes: '1k' }).add('x'.repeat(1000), { id: 'large' })
    await r.queue.add(1, { id: 'small' })
    await r.finish(await r.take())
    t.strictSame([await r.stored(1000), await r.stored(DAY_MS)], ['small', 'small'])
  },
  async drop(t, r) {
    await r.start({ drop: 'any', maxLen: 1 }, 'a b')
    t.strictSame([await r.stored(1000), await r.state('a'), await r.stored(2 * DAY_MS)], ['b', 'cancelled', 'b'])
  },
}

const DEFAULTS: Record<string, OptionCase> = {
  async 'by default a finished job lasts for a day, and a waiting one stays'(t, r) {
    await r.start({}, 'done')
    await r.finish(await r.take())
    await r.queue.add(1, { id: 'waits' })
    t.strictSame([await r.stored(DAY_MS - 1000), await r.state('done')], ['done waits', 'done'])
    t.strictSame([await r.stored(2000), await r.state('done')], ['waits', undefined])
  },
  async 'by default a job has five attempts of 30 seconds, and then a dead letter'(t, r) {
    await r.start({}, 'a')
    for (let attempt = 1; attempt <= 5; attempt++) {
      t.strictSame([await r.take(60_000), await r.state('a', 29_900), await r.take(1000)], ['a', 'running', ''])
    }
    t.strictSame([await r.state('a'), await r.f.run('XLEN q:dead')], ['dead', 1])
  },
  async 'options that do not combine create nothing'(t, r) {
    await t.rejects(r.open({ fairBy: null, maxPendingPer: 1 }).add(1), /MAXPENDINGPER needs FAIRBY/)
    t.equal(await r.f.run('DBSIZE'), 0)
  },
  async 'a user who may not set a queue up can use one that has its options'(t, r) {
    const as = (username: string) => ({ redis: { ...r.address, username, password: 'any' } })
    const common = 'on nopass ~q +@connection +info +xjobinfo +xcfgget +xjobadd'
    await r.f.run(`ACL SETUSER adds ${common}; ACL SETUSER owns ${common} ~q:* +xgroup|create +xcfgset +xjobset`)
    await t.rejects(r.open(as('adds')).add(1), /NOPERM/)
    await r.start(as('owns'), 'a', { orderKey: 'k' })
    await r.start(as('adds'), 'b', { orderKey: 'k' })
    await r.start({ ...as('adds'), maxDeliver: 5, backoff: { minMs: 1000, maxMs: 60_000 }, keepDeadMs: null }, 'c')
    for (const other of [{ maxDeliver: 2 }, { maxLen: 9 }, { keepMs: 5000 }, { keepDeadMs: 5000 }, { group: 'g' }])
      await t.rejects(r.open({ ...as('adds'), ...other }).add(1), /NOPERM.*grant the user \+xcfgset/)
    t.strictSame([await r.stored(0), await r.take()], ['a b c', 'a c'])
  },
}

t.test('each option of a queue has its effect', async t => {
  await runCases(t, await TimerFixture.start(t), { ...OPTIONS, ...DEFAULTS })
})

t.test('with fsync, a call waits for the disk, also one that repeats a write', async t => {
  let held: (() => void)[] | undefined
  const journalFiles: JournalFiles = {
    ...systemFiles,
    sync: (_fd, done) => void (held === undefined ? setImmediate(done, null) : held.push(() => done(null))),
  }
  const r = new OptionRig(t, await TimerFixture.start(t, { appendfsync: 'no' }, { journalFiles }))
  const waitsForSync = async (call: () => Promise<unknown>): Promise<boolean> => {
    await r.f.run('INCR unsynced')
    const syncs: (() => void)[] = (held = [])
    const reply = { hasArrived: false }
    const sent = call().finally(() => (reply.hasArrived = true))
    while (syncs.length === 0 && !reply.hasArrived) await r.f.run('PING')
    await r.f.run('PING')
    const waits = !reply.hasArrived
    held = undefined
    for (const done of syncs) done()
    return sent.then(() => waits)
  }
  const setSchedule = () => r.queue.setSchedule('n', { everyMs: 1000 }, 1)
  for (const fsync of ['always', null] as const) {
    r.open({ fsync })
    await setSchedule()
    for (const call of [() => r.queue.add(1), setSchedule]) t.equal(await waitsForSync(call), fsync !== null)
  }
})
