// A worker with a backlog in many streams: combined answers, shaped reads, and a user who may not send them.

import t from 'tap'
import { RoundTripProbe, sliceMsFor } from '../../src/delivery/time-slice.js'
import { until } from '../../../test/support/until.js'
import { queue, relay } from './queue.js'

const [STREAMS, DEPTH] = [40, 20]
const PREFIX = { key: undefined, prefix: 'q' }

for (const server of ['allows the commands', 'denies the commands']) {
  t.test(`each job gets its outcome from a server that ${server}`, async t => {
    const { f, start, calls, letters } = await queue(t, 'MAXDELIVER 3')
    for (let n = 0; n < DEPTH; n++) await f.repeat(STREAMS, `XADD app:q# * n ${n}`)
    const link = await relay(t, f.server.tcpPort)
    const sent = new Set<string>()
    link.edit = text => (text.match(/XMN?ACK|TIMESLICE/g)?.forEach(word => sent.add(word)), text)
    const isDenied = server.startsWith('denies')
    if (isDenied) await f.run('ACL SETUSER default -xmack -xmnack')
    const [errors, counts] = [[] as Error[], { runs: 0, dead: 0 }]
    const worker = await start({
      ...PREFIX,
      redis: link.options,
      handler({ fields: { n }, attempt }) {
        counts.runs++
        if (n === '9' || (n === '0' && attempt === 1)) throw new Error(`échec ${attempt}`)
      },
    })
    worker.on('error', error => errors.push(error))
    worker.on('dead', () => counts.dead++)
    const isEmpty = async () => String(await f.run('XPREFIXGET app:q GROUP g')).includes('backlog,0')
    await until('all have ended', async () => counts.dead === STREAMS && (await isEmpty()))
    const remedies = new Set(errors.map(({ message }) => /grant the user (\S+)/.exec(message)?.[1] ?? message))
    t.same([counts.runs, [...remedies].sort()], [STREAMS * (DEPTH + 3), isDenied ? ['+xmack', '+xmnack'] : []])
    t.same(
      (await letters()).map(letter => letter['dead.error']),
      Array(STREAMS).fill('échec 3'),
    )
    t.ok(['XMACK', 'XMNACK', 'TIMESLICE'].every(word => sent.has(word)))
    t.equal((await calls('xmack')) > 0 && (await calls('xmnack')) > 0, !isDenied)
  })
}

t.test('a stream that refuses its answer holds up no other stream', async t => {
  const { f, startBatches } = await queue(t)
  await f.repeat(3, 'XADD app:q# * n #')
  const worker = await startBatches({ ...PREFIX, batch: { size: 3 }, handler: () => f.run('SET app:q2 text') })
  t.match(await new Promise(resolve => worker.on('error', resolve)), { message: /^WRONGTYPE/ })
  await until('the others are done', async () => String(await f.run('XPREFIXGET app:q GROUP g')).includes('backlog,0'))
})

t.test('without prefetch, the streams take turns of one entry', async t => {
  const { f, start } = await queue(t)
  for (let n = 0; n < 5; n++) await f.repeat(STREAMS, `XADD app:q# * n ${n}`)
  const seen: string[] = []
  await start({ ...PREFIX, prefetch: 0, handler: ({ fields }) => seen.push(fields.n) })
  await until('all have run', () => seen.length === 5 * STREAMS)
  t.same(seen, seen.toSorted())
})

t.test('a slice is 2 ms on a quick link, and grows with the round trip', async t => {
  t.same([0.2, 1.5, 3, 21, 500, Infinity].map(sliceMsFor), [2, 2, 8, 80, 1000, 2])
})

t.test('a probe shortens the slice of a link that only seemed slow, and is rare on a slow link', async t => {
  const time = { nowMs: 0, tripMs: 20 }
  t.capture(performance, 'now', () => time.nowMs)
  const link = { quickestMs: 50 }
  const probe = new RoundTripProbe(async () => (time.nowMs += time.tripMs), link)
  t.same([probe.isDue(16), probe.isDue(500)], [false, true])
  await probe.send()
  t.same([link.quickestMs, probe.isDue(500)], [20, false])
  Object.assign(time, { nowMs: 1000, tripMs: 0.5 })
  t.ok(probe.isDue(500))
  await probe.send()
  time.nowMs += 60_000
  t.same([sliceMsFor(link.quickestMs), probe.isDue(500)], [2, false])
})
