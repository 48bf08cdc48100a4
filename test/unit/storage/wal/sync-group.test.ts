import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { BLOCKING_US_MAX, LIGHT_BYTES_MAX, QUICK_US_MAX, SyncGroup } from '../../../../src/storage/wal/sync-group.js'

const HEAVY = LIGHT_BYTES_MAX + 1

t.test('the first who comes begins at once', async t => {
  const group = new SyncGroup(new FakeClock(0), () => t.fail('nobody is put off'))
  t.ok(group.complete)
  group.add(1, HEAVY)
  t.ok(group.complete)
  group.close()
})

t.test('after a sync, company is waited for: those it answered and those who came meanwhile', async t => {
  const group = new SyncGroup(new FakeClock(0), () => t.fail('the company came in time'))
  group.add(25, HEAVY)
  group.syncStarted()
  group.add(23, HEAVY)
  t.ok(group.complete, 'nothing is expected while a sync runs')
  group.syncEnded()
  t.notOk(group.complete, '48 are expected, a few less will do')
  group.add(18, HEAVY)
  t.notOk(group.complete)
  group.add(1, HEAVY)
  t.ok(group.complete)
  group.syncStarted()
  group.close()
})

t.test('one client alone never waits', async t => {
  const group = new SyncGroup(new FakeClock(0), () => t.fail('nobody is put off'))
  for (let i = 0; i < 3; i++) {
    group.add(1, HEAVY)
    t.ok(group.complete)
    group.syncStarted()
    group.syncEnded()
  }
  group.close()
})

t.test('who waits in vain begins without the others, and expects fewer from then on', async t => {
  let begun = 0
  await new Promise<void>(resolve => {
    const group = new SyncGroup(new FakeClock(0), () => {
      begun++
      t.ok(group.complete)
      group.syncStarted()
      group.syncEnded()
      group.add(2, HEAVY)
      t.ok(group.complete, 'two were there, two are expected')
      group.syncStarted()
      group.close()
      resolve()
    })
    group.add(50, HEAVY)
    group.syncStarted()
    group.syncEnded()
    group.add(2, HEAVY)
    t.notOk(group.complete)
  })
  t.equal(begun, 1)
})

t.test('nobody comes: the next one begins at once again', async t => {
  const group = new SyncGroup(new FakeClock(0), () => t.fail('nobody waits'))
  group.add(50, HEAVY)
  group.syncStarted()
  group.syncEnded()
  while (!group.complete) await new Promise(resolve => setImmediate(resolve))
  group.add(1, HEAVY)
  t.ok(group.complete)
  group.close()
})

t.test('half of them are enough once they have been waited for longer than half a sync', async t => {
  const clock = new FakeClock(0)
  const group = new SyncGroup(clock, () => t.fail('nobody is put off'))
  const completeAfter = (ms: number, clients: number) => {
    group.syncStarted()
    clock.advance(10)
    group.syncEnded()
    clock.advance(ms)
    group.add(clients, HEAVY)
    const { complete } = group
    group.add(48 - clients, HEAVY)
    return complete
  }
  group.add(48, HEAVY)
  t.same([completeAfter(5, 24), completeAfter(6, 24), completeAfter(6, 16)], [false, true, false])
  group.close()
})

function device() {
  const clock = new FakeClock(0)
  const group = new SyncGroup(clock, () => undefined)
  const sync = (times: number, tookUs: number, bytes = 100): void => {
    for (let i = 0; i < times; i++) {
      group.add(25, bytes)
      group.syncStarted()
      clock.advance(tookUs / 1000)
      group.syncEnded()
    }
  }
  return { group, sync }
}

t.test(
  'a light load waits for company only where the device is slow, and holds the loop unless it is very slow',
  async t => {
    const { group, sync } = device()
    const state = () => ({ light: group.light, gathers: !group.complete })
    sync(30, QUICK_US_MAX / 3)
    t.same(state(), { light: true, gathers: false })
    sync(2, 100 * BLOCKING_US_MAX)
    t.same(state(), { light: true, gathers: false }, 'single stalls change nothing')
    sync(30, 2 * QUICK_US_MAX)
    t.same(state(), { light: true, gathers: true })
    sync(30, 2 * BLOCKING_US_MAX)
    t.same(state(), { light: false, gathers: true })
    sync(30, QUICK_US_MAX / 3)
    t.same(state(), { light: true, gathers: false }, 'the device is quick again')
    group.close()
  },
)

t.test('a load stays heavy through its small syncs, and becomes light when there are no others', async t => {
  const { group, sync } = device()
  group.add(1, HEAVY)
  t.notOk(group.light)
  sync(1, 0, HEAVY)
  sync(3, 0)
  t.notOk(group.light)
  sync(10, 0)
  t.ok(group.light)
  group.close()
})

t.test('a background write gets its sync although no client waits for it', async t => {
  let begun = 0
  const group = new SyncGroup(new FakeClock(0), () => begun++)
  group.add(50, HEAVY)
  group.syncStarted()
  group.syncEnded()
  group.add(0, 10)
  while (!group.complete) await new Promise(resolve => setImmediate(resolve))
  t.equal(begun, 1)
  group.close()
})
