import t from 'tap'
import { FakeClock } from '../../src/base/clock.js'
import { SyncGroup } from '../../src/store/sync-group.js'

t.test('the first who comes begins at once', async t => {
  const group = new SyncGroup(new FakeClock(0), () => t.fail('nobody is put off'))
  t.ok(group.complete)
  group.add(1)
  t.ok(group.complete)
  group.close()
})

t.test('after a sync, company is waited for: those it answered and those who came meanwhile', async t => {
  const group = new SyncGroup(new FakeClock(0), () => t.fail('the company came in time'))
  group.add(25)
  group.syncStarted()
  group.add(23)
  t.ok(group.complete, 'nothing is expected while a sync runs')
  group.syncEnded()
  t.notOk(group.complete, '48 are expected, a few less will do')
  group.add(18)
  t.notOk(group.complete)
  group.add(1)
  t.ok(group.complete)
  group.syncStarted()
  group.close()
})

t.test('one client alone never waits', async t => {
  const group = new SyncGroup(new FakeClock(0), () => t.fail('nobody is put off'))
  for (let i = 0; i < 3; i++) {
    group.add(1)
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
      group.add(2)
      t.ok(group.complete, 'two were there, two are expected')
      group.syncStarted()
      group.close()
      resolve()
    })
    group.add(50)
    group.syncStarted()
    group.syncEnded()
    group.add(2)
    t.notOk(group.complete)
  })
  t.equal(begun, 1)
})

t.test('nobody comes: the next one begins at once again', async t => {
  const group = new SyncGroup(new FakeClock(0), () => t.fail('nobody waits'))
  group.add(50)
  group.syncStarted()
  group.syncEnded()
  while (!group.complete) await new Promise(resolve => setImmediate(resolve))
  group.add(1)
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
    group.add(clients)
    const { complete } = group
    group.add(48 - clients)
    return complete
  }
  group.add(48)
  t.same([completeAfter(5, 24), completeAfter(6, 24), completeAfter(6, 16)], [false, true, false])
  group.close()
})
