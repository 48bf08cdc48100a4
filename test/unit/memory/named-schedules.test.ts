// Named schedules stay within memory-budget, seen from outside. NAMED_SCHEDULES sets their number.

import t from 'tap'
import { setTimeout as sleep } from 'node:timers/promises'
import { RespClient } from '../../support/resp-client.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'

const COUNT = Number(process.env.NAMED_SCHEDULES ?? sized(2000, 4000))
const BUDGET_MIB = 512
const BATCH = 1000
t.setTimeout(120_000 + 5 * COUNT)

for (const [shape, keyOf] of Object.entries({ 'one stream': () => 's', 'a stream each': (i: number) => `s:${i}` })) {
  t.test(`${COUNT} named schedules on ${shape} are set and repeat within ${BUDGET_MIB}mb`, SLOW, async t => {
    const server = await startServer({ args: ['--bind', '127.0.0.1', '--memory-budget', `${BUDGET_MIB}mb`] })
    t.teardown(() => server.stop())
    const client = await RespClient.connect(server.port)
    t.teardown(() => client.close())
    const info = async (name: string) =>
      Number(new RegExp(`\n${name}:(\\d+)`).exec(await client.text('INFO', 'all'))![1])
    let peakBytes = 0
    const refusals: string[] = []
    for (let from = 0; from < COUNT; from += BATCH) {
      // Each is due at once, in an order that is not that of the names, and then in a day.
      const lines = Array.from({ length: BATCH }, (_, i) => from + i).map(
        i => `XCFGRESTORE ${keyOf(i)} NAMED 1-${COUNT + i} report:${(i * 7919) % COUNT} "EVERY 86400000" customer ${i}`,
      )
      const creations = lines.map(
        (line, i) => `XSCHEDULE ${keyOf(from + i)} NAME ${line.split(' ')[4]} EVERY 9999999 a b`,
      )
      const replies = await client.lines(creations.flatMap((line, i) => [line, lines[i]]))
      for (const reply of replies) if (reply.startsWith('-')) refusals.push(reply)
      peakBytes = Math.max(peakBytes, server.residentBytes())
    }
    t.same(refusals.slice(0, 3), [])
    while (refusals.length === 0 && (await info('delivery_scheduled_added')) < COUNT) {
      peakBytes = Math.max(peakBytes, server.residentBytes())
      await sleep(100)
    }
    t.match(await client.text('XSCHEDULED', keyOf(0), 'NAME', 'report:0'), ':86400000')
    t.ok(peakBytes < BUDGET_MIB << 20, `${peakBytes >> 20} MiB at most`)
  })
}
