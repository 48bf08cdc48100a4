// Workers empty queues that fill a real quota, whose reserve is too small for their delivery state.

import { createCipheriv } from 'node:crypto'
import t from 'tap'
import type { Test } from 'tap'
import { DiskLevel } from '../../../src/base/disk-headroom.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../replication/harness.js'
import { TimerFixture } from './timer-fixture.js'

t.setTimeout(300_000)
const QUOTA = 768 << 10
const RESERVE = 128 << 10
const LETTERS_BYTES = 256 << 10
const LIMITS = { maxDiskBytes: QUOTA, diskReserveBytes: RESERVE, shutdownTimeout: 0 }
const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16))

class FullQueue {
  /** How many entries the quota took. */
  count = 0

  private constructor(
    readonly t: Test,
    readonly f: TimerFixture,
  ) {}

  /** @param add in which `#` counts, and to which a random value is appended */
  static async fill(t: Test, policy: string, add = 'XADD s * v', fixture?: TimerFixture): Promise<FullQueue> {
    const queue = new FullQueue(t, fixture ?? (await TimerFixture.start(t, LIMITS)))
    const { f } = queue
    await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s MAXLEN 0')
    if (policy !== '') await f.run(`XCFGSET s GROUP g ${policy}`)
    while ((await queue.settled()) < DiskLevel.Full) {
      const lines = Array.from({ length: 100 }, (_, i) => {
        return `${add.replace('#', String(i))} ${noise.update(Buffer.alloc(240)).toString('base64')}`
      })
      const results = await Promise.allSettled(lines.map(line => f.run(line)))
      queue.count += results.filter(({ status }) => status === 'fulfilled').length
    }
    return queue
  }

  /** The level of the disk after a checkpoint. */
  async settled() {
    const { durability } = this.f.server
    await durability.checkpoint()
    return durability.disk.headroom.level
  }

  /** Uses up the reserve with a key that no worker frees. */
  async overfill(level: DiskLevel): Promise<void> {
    const script = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])"
    while ((await this.settled()) < level)
      await this.f.client.eval(script, 1, 'filler', noise.update(Buffer.alloc(16_000)))
  }

  async read(consumer: string, key = 's', count = 2000): Promise<string[]> {
    const reply = await this.f.run(`XREADGROUP GROUP g ${consumer} COUNT ${count} STREAMS ${key} >`)
    return (reply as [string, [string][]][] | null)?.[0][1].map(([id]) => id) ?? []
  }

  /** Reads, and does `finish` with each batch, until no entry comes any more. */
  async work(finish: (ids: string[]) => Promise<unknown>, passMs = 0, key = 's'): Promise<number> {
    const seen = new Set<string>()
    for (let idle = 0; idle < 3;) {
      this.f.pass(passMs)
      const ids = await this.read('worker', key)
      idle = ids.length === 0 ? idle + 1 : 0
      for (const id of ids) seen.add(id)
      if (ids.length > 0) await finish(ids)
      await this.settled()
      const { diskUsedBytes } = this.f.server.durability.figures()
      if (diskUsedBytes > QUOTA + 2 * RESERVE + LETTERS_BYTES) throw new Error(`${diskUsedBytes} bytes are in use`)
    }
    return seen.size
  }

  async drains(key = 's'): Promise<void> {
    const { t, f } = this
    t.equal(await this.work(ids => f.client.xack(key, 'g', ...ids), 1000, key), this.count, 'every entry is delivered')
    t.same([await f.run('XLEN s'), await this.settled()], [0, DiskLevel.Ample], 'and its space is free')
  }

  nack(mode: string): Promise<number> {
    return this.work(ids => this.f.run(`XNACK s g ${mode} IDS ${ids.length} ${ids.join(' ')}`))
  }
}

t.test('scheduled entries', SLOW, async t => {
  const queue = await FullQueue.fill(t, '', 'XSCHEDULE s IN 500 v')
  await queue.overfill(DiskLevel.Overdrawn)
  await queue.drains()
})

t.test('scheduled entries pass the repeating ones, which wait for space', SLOW, async t => {
  const f = await TimerFixture.start(t, LIMITS)
  await f.run('XSCHEDULE small NAME a EVERY 100 n a; XSCHEDULE small IN 200 n once')
  await f.repeat(300, 'XSCHEDULE s NAME # EVERY 400 n #')
  const queue = await FullQueue.fill(t, '', 'XSCHEDULE s IN 500 v', f)
  await queue.overfill(DiskLevel.Overdrawn)
  f.pass(500)
  const added = await f.contents('s')
  t.ok(added.length > 0 && added.split(' ').every(value => value.length > 300), 'only entries that do not repeat')
  t.equal(await f.contents('small'), 'once')
  await f.run('DEL filler; DEL s')
  await until('there is space', async () => (await queue.settled()) === DiskLevel.Ample)
  f.pass(1000)
  t.equal(await f.contents('small'), 'once a')
})

t.test('scheduled entries with idempotent IDs, which are forgotten', SLOW, async t => {
  const f = await TimerFixture.start(t, LIMITS)
  await f.run('XSCHEDULE s IN 0 n 1; XCFGSET s IDMP-DURATION 1; XUNSCHEDULE s 1800000000000-1')
  for (let batch = 0; f.server.durability.disk.headroom.level < DiskLevel.Full; batch++) {
    const lines = Array.from({ length: 500 }, (_, i) => `XSCHEDULE s IDMP p ${batch}-${i} IN 0 n 1`)
    await Promise.allSettled(lines.map(line => f.run(line)))
    await f.run('XTRIM s MAXLEN 0')
    f.pass(0)
    await f.server.durability.checkpoint()
  }
  f.pass(2000)
  await f.server.durability.checkpoint()
  t.ok(f.server.durability.figures().diskUsedBytes <= QUOTA + 2 * RESERVE)
  await f.server.durability.checkpoint()
  t.match(await f.run('XSCHEDULE s IDMP p 0-0 IN 0 n 1'), /^1800000002000-/)
})

t.test('an overdrawn reserve takes a window of cancellations, and the queue still drains', SLOW, async t => {
  const queue = await FullQueue.fill(t, 'ACKWAIT 500')
  await queue.overfill(DiskLevel.Overdrawn)
  const ids = (await queue.f.client.xrange('s', '-', '+', 'COUNT', 258)).slice(1).map(([id]) => id)
  const cancel = (some: string[]) => queue.f.run(`XCANCEL s g IDS ${some.length} ${some.join(' ')}`)
  await t.rejects(cancel(ids), /MISCONF/)
  t.same(await cancel(ids.slice(1)), Array(256).fill(1))
  queue.count -= 256
  await queue.drains()
})

t.test('an owner extends and fails its deliveries on an overdrawn reserve', SLOW, async t => {
  const queue = await FullQueue.fill(t, 'ACKWAIT 500')
  await queue.overfill(DiskLevel.Overdrawn)
  const [id] = await queue.read('worker', 's', 1)
  t.same(await queue.f.run(`XEXTEND s g worker IDS 1 ${id}`), [1])
  t.equal(await queue.f.run(`XNACK s g FAIL IDS 1 ${id} OWNER worker`), 1)
  await queue.drains()
})

t.test('an ORDERBY backlog', SLOW, async t => {
  const queue = await FullQueue.fill(t, 'ORDERBY k', 'XADD s * k user-# v')
  await queue.overfill(DiskLevel.Exhausted)
  await queue.read('worker')
  t.hasStrict(await queue.f.config('s GROUP g'), { 'in-flight': 100, 'lookahead-used': 0 })
  await queue.read('worker')
  t.hasStrict(await queue.f.config('s GROUP g'), { 'in-flight': 100, 'lookahead-used': 256 })
  await queue.f.run('XCFGSET s GROUP g ACKWAIT 500')
  await queue.drains()
})

for (const policy of ['FAIRBY k MAXPENDINGPER 2 RATEPER 5 1000', 'PRIORITYBY k ORDERBY k']) {
  t.test(`an indexed backlog: ${policy}`, SLOW, async t => {
    const queue = await FullQueue.fill(t, policy, 'XADD s * k user-# v')
    await queue.overfill(DiskLevel.Overdrawn)
    await queue.drains()
  })
}

t.test('an index that begins on a full disk holds a window', SLOW, async t => {
  const queue = await FullQueue.fill(t, '', 'XADD s * k user-# v')
  await queue.overfill(DiskLevel.Overdrawn)
  await queue.f.run('XCFGSET s GROUP g FAIRBY k')
  queue.f.pass(1000)
  t.hasStrict(await queue.f.config('s GROUP g'), { indexed: 256 })
  await queue.drains()
})

t.test('retries wait on an overdrawn reserve; a restart grants no other, and the replica follows', SLOW, async t => {
  const [primary, replica] = await Promise.all([0, 1].map(() => TimerFixture.start(t, LIMITS)))
  await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
  const queue = await FullQueue.fill(t, 'BACKOFF 500 500', undefined, primary)
  await queue.overfill(DiskLevel.Overdrawn)
  t.equal(await queue.nack('FAIL'), 256, 'first deliveries stop')
  await t.rejects(primary.run('XGROUP CREATE s g 0'), /BUSYGROUP/, 'a worker can start')
  await t.rejects(primary.run('XGROUP CREATE s h 0'), /MISCONF/)
  await primary.replay()
  await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
  t.equal(await queue.nack('FAIL'), 0)
  await queue.drains()
  await until('the replica is empty', async () => (await replica.run('XLEN s').catch(String)) === 0)
})

for (const policy of ['ACKWAIT 500 BACKOFF 200 200', 'CONSUMERTTL 500']) {
  t.test(`a crashed worker has taken all that it could, and then comes ${policy}`, SLOW, async t => {
    const queue = await FullQueue.fill(t, '')
    t.equal((await queue.read('crashed', 's', 1000)).length, 1000)
    await queue.overfill(DiskLevel.Exhausted)
    await t.rejects(queue.read('crashed'), /MISCONF .*acknowledge pending entries/)
    t.equal((await queue.read('other')).length, 256)
    await queue.f.run(`XCFGSET s GROUP g ${policy}`)
    queue.f.pass(1000)
    t.hasStrict(await queue.f.config('s GROUP g'), { retrying: 256 }, 'retries are stored as readers need them')
    await queue.drains()
  })
}

t.test('dead letters wait for the consumers of their stream', SLOW, async t => {
  const queue = await FullQueue.fill(t, 'DEADLETTER dead')
  const { f } = queue
  await f.run('XGROUP CREATE dead g 0 MKSTREAM; XCFGSET dead MAXLEN 0')
  await queue.overfill(DiskLevel.Overdrawn)
  let letters = 0
  for (let before = -1; letters > before;) {
    before = letters
    await queue.nack('FATAL')
    letters += await queue.work(ids => f.client.xack('dead', 'g', ...ids), 1000, 'dead')
  }
  t.same([letters, await f.run('XLEN s')], [queue.count, 0])
})

t.test('new consumer names do not grow the disk without end', SLOW, async t => {
  const queue = await FullQueue.fill(t, 'MAXPENDING 1')
  const { f } = queue
  await queue.overfill(DiskLevel.Overdrawn)
  await f.repeat(256, 'XREADGROUP GROUP g pod-# STREAMS s >')
  for (const line of [
    'XREADGROUP GROUP g new STREAMS s >',
    'XAUTOCLAIM s g new 0 0',
    'XGROUP CREATECONSUMER s g new',
  ]) {
    await t.rejects(f.run(line), /MISCONF .*one new consumer a second/)
  }
  f.pass(1000)
  const [cursor, claimed, deleted] = (await f.run('XAUTOCLAIM s g new 0 0 JUSTID')) as unknown[]
  t.match(claimed, [String])
  t.same([cursor, deleted], ['0-0', []])
})
