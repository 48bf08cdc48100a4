// After a start or a promotion, workers get time to reconnect before their deliveries time out.

import t from 'tap'
import type { Test } from 'tap'
import { startInProcess } from '../../support/in-process.js'
import { until } from '../../support/until.js'
import { TimerFixture } from './timer-fixture.js'

const HOUR_MS = 3_600_000
const KEYS = ['own', 'p:1']
const READS = ['XREADGROUP GROUP g # STREAMS own >', 'XREADPREFIX p: g #']

/** Ann holds two entries of a stream with its own policy, and two of a stream under a prefix. */
async function withDeliveries(t: Test, policy: string, values: TimerFixture['values'] = {}): Promise<TimerFixture> {
  const f = await TimerFixture.start(t, values)
  await f.run(`XGROUP CREATE own g 0 MKSTREAM; XCFGSET own GROUP g ${policy}; XPREFIXSET p: GROUP g ${policy}`)
  for (const id of [1, 2]) {
    for (const key of KEYS) await f.run(`XADD ${key} ${id} k v`)
    await read(f, 'ann')
  }
  return f
}

function read(f: TimerFixture, consumer: string): Promise<unknown[]> {
  return Promise.all(READS.map(line => f.run(line.replace('#', consumer))))
}

async function restart(f: TimerFixture, downMs: number, save = false): Promise<void> {
  await f.close(save)
  f.clock.advance(downMs)
  await f.open()
  f.pass(0)
}

function heldByAnn(f: TimerFixture): Promise<number[]> {
  return Promise.all(KEYS.map(async key => (await f.client.xpending(key, 'g', '-', '+', 9, 'ann')).length))
}

async function expectFailuresIn(f: TimerFixture, ms: number): Promise<void> {
  f.pass(ms - 1)
  f.t.same(await read(f, 'bob'), [null, null], 'a read takes nothing over')
  f.t.same(await heldByAnn(f), [2, 2])
  f.pass(1)
  f.t.same(await heldByAnn(f), [0, 0])
}

for (const [form, values] of Object.entries({ packed: {}, paged: { packedMaxBytes: 0 } })) {
  for (const [policy, graceMs, save] of [
    ['ACKWAIT 30000', 10_000, true],
    ['ACKWAIT 3000', 3000, false],
    ['ACKWAIT 30000 CONSUMERTTL 700', 10_000, false],
  ] as const) {
    t.test(`${form}: under ${policy}, overdue deliveries fail ${graceMs} ms after a start`, async t => {
      const f = await withDeliveries(t, policy, values)
      await restart(f, HOUR_MS, save)
      await expectFailuresIn(f, graceMs)
    })
  }

  t.test(`${form}: a clock step neither shortens nor lengthens the grace period`, async t => {
    for (const stepMs of [30_000, -30_000]) {
      const f = await withDeliveries(t, 'ACKWAIT 30000', values)
      await restart(f, HOUR_MS)
      f.pass(4000)
      f.clock.step(stepMs)
      f.pass(0)
      await expectFailuresIn(f, 6000)
    }
  })
}

t.test('answers count during the grace period, and the timers rest', async t => {
  const f = await withDeliveries(t, 'ACKWAIT 30000 MAXDELIVER 1 DEADLETTER dead')
  await restart(f, HOUR_MS)
  const runs = await f.info('timer_runs')
  for (let i = 0; i < 9; i++) f.pass(1000)
  t.equal(await f.info('timer_runs'), runs)
  await f.run('XACK own g 1; XEXTEND own g ann IDS 1 2; XNACK p:1 g FAIL IDS 1 1')
  t.equal(await f.run('XLEN dead'), 1)
  f.pass(1000)
  t.same([await heldByAnn(f), await f.run('XLEN dead')], [[1, 0], 2])
})

t.test('restarts do not add up, and do not move a later deadline', async t => {
  for (const [ackWait, leftMs] of [
    [20_000, 10_000],
    [60_000, 30_000],
  ]) {
    const f = await withDeliveries(t, `ACKWAIT ${ackWait}`)
    for (const save of [true, false, true]) {
      f.pass(9000)
      await restart(f, 1000, save)
    }
    await expectFailuresIn(f, leftMs)
  }
})

for (const policy of ['ACKWAIT 5000', 'CONSUMERTTL 5000']) {
  t.test(`under ${policy}, a long recovery and a pause use up none of the time`, async t => {
    const f = await withDeliveries(t, policy)
    await f.close(false)
    const loadSlowly = ({ timers }: TimerFixture['server']): void => {
      timers.manual = true
      f.clock.advance(HOUR_MS)
    }
    f.server = (await startInProcess(t, f.dir, {}, loadSlowly, { clock: f.clock })).server
    f.client = f.connect()
    f.pass(1000)
    await f.run('CLIENT PAUSE 1000000 WRITE')
    f.pass(60_000)
    await f.run('CLIENT UNPAUSE')
    await expectFailuresIn(f, 4000)
  })
}

t.test('a promoted replica gives the grace period too', async t => {
  const primary = await withDeliveries(t, 'ACKWAIT 30000')
  const replica = await TimerFixture.start(t)
  replica.pass(HOUR_MS)
  await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
  await until('the sync', async () => (await replica.client.info('replication')).includes('master_link_status:up'))
  replica.pass(20_000)
  await replica.run('REPLICAOF NO ONE')
  await expectFailuresIn(replica, 10_000)
})

t.test('a server that starts without data waits for nobody', async t => {
  const f = await withDeliveries(t, 'ACKWAIT 30000')
  await f.run('XCLAIM own g ann 0 1 IDLE 30000 JUSTID')
  f.pass(0)
  t.same(await heldByAnn(f), [1, 2])
})
