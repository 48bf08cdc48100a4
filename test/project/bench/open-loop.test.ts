import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { percentiles } from '../../../bench/harness/figures.js'
import { OpenLoopClient } from '../../../bench/harness/open-loop.js'
import { Peer } from '../../../bench/harness/peer.js'

t.test('a request is answered by its last reply, and an unexpected reply is an error', async t => {
  await new Peer('redis', 'no').use(async ({ port }) => {
    const answered: number[] = []
    const client = await OpenLoopClient.connect(port, dueMs => answered.push(dueMs), ['+PONG', ':'])
    for (const dueMs of [10, 20]) client.send(Buffer.from('PING\r\nINCR n\r\n'), dueMs)
    client.send(Buffer.from('PING\r\nGET n\r\n'), 30)
    while (client.isWaiting) await sleep(5)
    t.same(answered, [10, 20])
    t.throws(() => client.close(), /the server answered: \$1/)
  })
})

t.test('unanswered requests count in the percentiles', async t => {
  const values = [Infinity, ...Array.from({ length: 99 }, (_, i) => 99 - i)]
  t.same(percentiles(values), { p50Ms: 50, p99Ms: 99, p999Ms: Infinity, maxMs: Infinity })
})
