// A worker that closes while the reply to its read is lost.

import t from 'tap'
import { network } from './job-queue-network.js'

t.test('a closing worker gives a lost read back even if its first search for the entries fails', async t => {
  const { proxy, proxied, admin, open } = await network(t)
  const queue = open({ redis: proxied })
  await queue.add(1)
  const readLost = proxy.lose('reply', 'XREADGROUP')
  await queue.work(() => t.fail('the job never arrives'))
  const resetRead = await readLost
  const searchLost = proxy.lose('request', 'XPENDING')
  const closing = queue.close()
  resetRead()
  const resetSearch = await searchLost
  resetSearch()
  await closing
  const pending = (await admin.xpending('q', 'workers', '-', '+', 10)) as [string, string, number, number][]
  t.same(
    pending.map(([, owner, , deliveries]) => ({ owner, deliveries })),
    [{ owner: '', deliveries: 0 }],
  )
})
