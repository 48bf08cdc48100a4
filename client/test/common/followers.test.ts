// The followers of a server that does not answer delay no others.

import t from 'tap'
import { Followers } from '../../src/common/followers.js'
import { afterMicrotasks } from '../../src/common/waiting.js'

t.test('each queue has its own pulls, also for followers that were queued before their server was known', async t => {
  const all = Array.from({ length: 400 }, (_, i) => ({ server: i % 2 === 0 ? 'dead' : 'live', isClosed: false }))
  const pulled = { dead: 0, live: 0 } as Record<string, number>
  const slotMap = { isKnown: false, arrival: Promise.resolve() }
  const followers = new Followers<(typeof all)[number]>({
    async pull(follower) {
      if (!slotMap.isKnown) return slotMap.arrival.then(() => followers.pullLater(follower))
      pulled[follower.server]++
      if (follower.server === 'dead') await new Promise(() => {})
    },
    queueOf: ({ server }) => (slotMap.isKnown ? server : ''),
    onEnded() {},
    onFailed: (_, error) => t.error(error),
  })
  for (const follower of all) followers.pullLater(follower)
  followers.end(all[399])
  slotMap.isKnown = true
  await afterMicrotasks()
  t.same(pulled, { dead: 64, live: 199 })
})
