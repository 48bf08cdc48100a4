// Background passes over the keys, on a device that fails reads for a while.

import t from 'tap'
import type { Test } from 'tap'
import { RowStatus } from '../../../src/native/row-file.js'
import type { RowFile } from '../../../src/native/row-file.js'
import { ClaimRestore } from '../../../src/recovery/claim-restore.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../../support/until.js'
import { PrefixFixture } from './prefix-fixture.js'

/** Nothing that `commands` have stored is in memory. */
async function restarted(t: Test, packedMaxBytes: number, commands: string) {
  const device = { fails: false, failures: 0 }
  const rowFile = (file: RowFile): RowFile => ({
    read: (...args) => (device.fails ? (device.failures++, RowStatus.Unreadable) : file.read(...args)),
    submit: (...args) => file.submit(...args),
    readAhead: (...args) => file.readAhead(...args),
    close: () => file.close(),
  })
  const f = new PrefixFixture(t, { packedMaxBytes }, { rowFile })
  await f.open()
  await f.run(commands)
  await f.close(true)
  await f.open()
  device.fails = true
  return { f, device }
}

t.test('open jobs claim their disk space although the first attempt to count them has failed', async t => {
  const { f, device } = await restarted(t, 0, 'XCFGSET q QUEUE; XJOBADD q 0 job a')
  device.fails = false
  await f.close(false)
  const { begin } = ClaimRestore.prototype
  t.teardown(() => void (ClaimRestore.prototype.begin = begin))
  ClaimRestore.prototype.begin = function () {
    device.fails = true
    begin.call(this)
    device.fails = false
  }
  await f.open()
  await until('the job has its claim', () => f.server.durability.figures().diskClaimedBytes > 0)
  t.ok(device.failures > 0)
})

for (const [form, packedMaxBytes] of Object.entries({ packed: 32_768, paged: 0 })) {
  const options = form === 'paged' ? SLOW : {}

  t.test(`adoption returns to a ${form} stream, less and less often, and after a restart`, options, async t => {
    for (const restarts of [false, true]) {
      const { f, device } = await restarted(t, packedMaxBytes, 'XADD h:1 1 k v')
      await f.run('XPREFIXSET h: GROUP g')
      const seconds = []
      for (let second = 1; second < 10; second++) {
        const { failures } = device
        f.pass(1000)
        if (device.failures > failures) seconds.push(second)
      }
      t.same([seconds, (await f.fields('XPREFIXGET h:')).adopting], [[1, 3, 7], 1])
      device.fails = false
      if (restarts) await f.replay()
      f.pass(6000)
      t.same([await f.read(), (await f.fields('XPREFIXGET h:')).adopting], ['h:1=v', 0])
      await f.replay()
    }
  })

  t.test(`a shorter ACKWAIT reaches a ${form} stream that was unreadable`, options, async t => {
    const setUp = 'XPREFIXSET h: GROUP g ACKWAIT 3600000; XADD h:1 1 k v; XREADPREFIX h: g ann'
    const { f, device } = await restarted(t, packedMaxBytes, setUp)
    await f.run('XPREFIXSET h: GROUP g ACKWAIT 1000')
    f.pass(0)
    t.not(device.failures, 0)
    device.fails = false
    for (let second = 0; second < 4; second++) f.pass(1000)
    t.equal(await f.read(), 'h:1=v')
  })

  t.test(`the correction of a clock step returns to a ${form} stream`, options, async t => {
    for (const stepMs of [-3_600_000, 3_600_000]) {
      const { f, device } = await restarted(t, packedMaxBytes, 'XSCHEDULE s IN 8000 k v')
      f.pass(0)
      f.clock.step(stepMs)
      f.pass(0)
      t.not(device.failures, 0)
      device.fails = false
      f.pass(2000)
      t.equal(await f.run('XLEN s'), 0)
      f.pass(14_000)
      t.equal(await f.run('XLEN s'), 1)
    }
  })
}

t.test('the fields of a hash that was unreadable when they were due still expire', async t => {
  const { f, device } = await restarted(t, 32_768, 'HSET h a 1 b 2; HPEXPIRE h 5000 FIELDS 1 a')
  f.pass(6000)
  await until('the cycle has met the error', () => device.failures > 0)
  device.fails = false
  t.same(await f.client.hkeys('h'), ['b'])
})
