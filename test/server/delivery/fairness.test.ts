// No stream starves another, and background work grows no faster than its input.

import t from 'tap'
import { Consumer } from '../../../src/types/stream/groups/consumer.js'
import { SLOW } from '../../support/slow.js'
import { TimerFixture } from './timer-fixture.js'

for (const limits of [
  ['NONE', '1'],
  ['1', 'NONE'],
  ['1', '1', '1'],
  ['1', 'NONE', '1', '5', '1'],
]) {
  t.test(`one read takes turns among streams with MAXDELIVER ${limits.join(', ')}, whoever reads`, async t => {
    const f = await TimerFixture.start(t)
    const keys = limits.map((_, i) => `s${i}`)
    for (const [i, key] of keys.entries()) {
      await f.run(`XGROUP CREATE ${key} g 0 MKSTREAM; XCFGSET ${key} GROUP g MAXDELIVER ${limits[i]}`)
      await f.repeat(50, `XADD ${key} * k v`)
    }
    for (let round = 0; round < 3; round++) {
      const served = new Set<string>()
      for (let i = 0; i < 2 * keys.length; i++) {
        const line = `XREADGROUP GROUP g run${round}-${i} COUNT 1 STREAMS ${keys.join(' ')}${' >'.repeat(keys.length)}`
        const reply = ((await f.run(line)) as [string][]).map(([key]) => key)
        if (reply.some(key => limits[keys.indexOf(key)] === '1')) t.equal(reply.length, 1, 'a last attempt is alone')
        for (const key of reply) served.add(key)
      }
      t.same([...served].sort(), keys)
    }
    await f.replay()
  })
}

t.test('CONSUMERTTL looks at each consumer a fixed number of times, and spares those in use', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM')
  await f.repeat(3000, 'XGROUP CREATECONSUMER s g pod-#')
  await f.run('SAVE')
  await f.replay()
  await f.run('XCFGSET s GROUP g CONSUMERTTL 1000')
  f.clock.advance(999)
  await f.run('XREADGROUP GROUP g pod-2500 STREAMS s >')
  const seenMs = Object.getOwnPropertyDescriptor(Consumer.prototype, 'seenMs')!
  let looks = 0
  Object.defineProperty(Consumer.prototype, 'seenMs', {
    get(this: Consumer): unknown {
      looks++
      return seenMs.get!.call(this)
    },
  })
  t.teardown(() => void Object.defineProperty(Consumer.prototype, 'seenMs', seenMs))
  f.pass(1)
  t.ok(looks <= 2 * 3000, `${looks} looks`)
  t.hasStrict(await f.config('s GROUP g'), { 'consumers-expired': 2999 })
  t.match(await f.run('XINFO CONSUMERS s g'), [['name', 'pod-2500']])
})

t.test('after its policy is cleared, a group that one read names twice is served twice, as in Redis', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g ACKWAIT 1000; XADD s 1-0 k v; XADD s 2-0 k v')
  await f.run('XADD s 3-0 k v; XREADGROUP GROUP g c COUNT 1 STREAMS s >; XNACK s g FAIL IDS 1 1-0; XACK s g 1-0')
  await f.run('XCFGSET s GROUP g ACKWAIT NONE')
  t.same(await f.run('XREADGROUP GROUP g c COUNT 1 STREAMS s s > >'), [
    ['s', [['2-0', ['k', 'v']]]],
    ['s', [['3-0', ['k', 'v']]]],
  ])
})

t.test('tenants take their turns in the same order in both forms of a stream, however it was indexed', async t => {
  const orders = []
  for (const packedMaxBytes of [0, 32_768]) {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    const add = (from: number, to: number) =>
      f.run(
        Array.from({ length: to - from }, (_, i) => `XADD s ${from + i} f ${(from + i) % 7} p ${(from + i) % 3}`).join(
          '; ',
        ),
      )
    await add(1, 7)
    await f.run('XGROUP CREATE s g 0; XCFGSET s GROUP g PRIORITYBY p')
    await add(7, 257)
    await f.run('XCFGSET s GROUP g FAIRBY f')
    orders.push(await f.run('XREADGROUP GROUP g c COUNT 7 STREAMS s >'))
    await f.replay()
  }
  t.same(orders[1], orders[0])
})
