import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { MemoryBackend, MemoryHub, MessageStorage } from '../../src/queue/index.js'
import { SLOW } from '../../../test/support/slow.js'
import { queueContract } from './contract.js'

t.test('the contract on memory', SLOW, async t => {
  const hub = new MemoryHub()
  const cases = await queueContract(t, { backend: () => new MemoryBackend(hub) })
  t.ok(cases >= 27, `${cases} cases`)
})

t.test('times are those of the clock that was handed in', async t => {
  const clock = new FakeClock(1_000)
  const storage = await MessageStorage.open('s', new MemoryBackend(new MemoryHub(clock)))
  t.equal((await storage.publish('a')).publishedUs, 1_000_000)
  t.equal((await storage.publish('b')).publishedUs, 1_000_001, 'a clock that stands still gives no time twice')
  clock.step(-500)
  t.equal((await storage.publish('c')).publishedUs, 1_000_002, 'one that steps back neither')
})

t.test('time goes on after a step back', async t => {
  const clock = new FakeClock(10_000_000)
  const storage = await MessageStorage.open('s', new MemoryBackend(new MemoryHub(clock)))
  await storage.publish('a')
  clock.step(-3_600_000)
  const { publishedUs } = await storage.publish('b')
  clock.advance(5000)
  t.equal((await storage.publish('c')).publishedUs, publishedUs + 5_000_000)
  clock.step(3_600_000 + 1000)
  t.equal((await storage.publish('d')).publishedUs, clock.nowUs(), 'and is that of the clock once that is right')
})
