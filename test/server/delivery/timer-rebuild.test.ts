// A rebuild of the timer index on a device that fails reads for a while.

import t from 'tap'
import type { Test } from 'tap'
import { CorruptionError } from '../../../src/base/errors.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { RowStatus } from '../../../src/native/row-file.js'
import type { RowFile } from '../../../src/native/row-file.js'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { unloadEverything } from '../../support/unload.js'
import { TimerFixture } from './timer-fixture.js'

/** A stream with two timers, an empty index, and nothing in memory. */
async function emptied(t: Test, packedMaxBytes: number) {
  const device = { fails: false, failures: 0 }
  const rowFile = (file: RowFile): RowFile => ({
    read: (...args) => (device.fails ? (device.failures++, RowStatus.Unreadable) : file.read(...args)),
    submit: (...args) => file.submit(...args),
    readAhead: (...args) => file.readAhead(...args),
    close: () => file.close(),
  })
  const f = await TimerFixture.start(t, { packedMaxBytes }, { rowFile })
  await f.run(`XADD s 1 k first; XGROUP CREATE s g 0; XCFGSET s GROUP g ACKWAIT 4000 MAXDELIVER 1 DEADLETTER dead;
    XREADGROUP GROUP g c STREAMS s >; XSCHEDULE s IN 5000 k later`)
  queuesOf(f.server.keyspace).timers.reset()
  await f.close(true)
  await f.open()
  return { f, device }
}

async function assertBothTimersRun(t: Test, f: TimerFixture): Promise<void> {
  t.equal(await f.info('index_rebuilding'), 1)
  for (let second = 0; second < 6; second++) f.pass(1000)
  t.same([await f.info('index_rebuilding'), await f.contents('s'), await f.run('XLEN dead')], [0, 'first later', 1])
}

for (const [form, packedMaxBytes] of Object.entries({ packed: 32_768, paged: 0 })) {
  t.test(`a ${form} stream that was unreadable gets its timers back`, async t => {
    const { f, device } = await emptied(t, packedMaxBytes)
    device.fails = true
    f.pass(0)
    device.fails = false
    await assertBothTimersRun(t, f)
  })
}

t.test('a group that was unreadable gets its timer back', async t => {
  const { f } = await emptied(t, 0)
  await f.run('XGROUP CREATE s second 0')
  await f.close(true)
  await f.open()
  const scan = t.capture(f.server.keyspace.rows, 'scan', () => {
    throw new CorruptionError('A scanned row cannot be read.')
  })
  f.pass(0)
  t.not(scan().length, 0)
  scan.restore()
  await assertBothTimersRun(t, f)
})

t.test('a stream that stays unreadable is tried less and less, until it is deleted', async t => {
  const { f, device } = await emptied(t, 0)
  device.fails = true
  const seconds = []
  for (let second = 0; second < 20; second++) {
    const { failures } = device
    f.pass(second === 0 ? 0 : 1000)
    if (device.failures > failures) seconds.push(second)
  }
  t.same(seconds, [0, 1, 3, 7, 15])
  device.fails = false
  await f.run('DEL s')
  f.pass(16_000)
  t.equal(await f.info('index_rebuilding'), 0)
})

t.test('a timer that moves without another change is stored, since a rebuild reads it from there', async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  await f.run('XADD s 1 k v; XCFGSET s MAXLEN 10')
  f.pass(60_000)
  await unloadEverything(f.server)
  const policy = () => policyOf(f.server.keyspace.database(0).peek('s')!.value)!
  t.notOk(policy().hasTimer)
  policy().wakeAt(f.clock.nowMs() + 5000)
  await unloadEverything(f.server)
  t.ok(policy().hasTimer)
})
