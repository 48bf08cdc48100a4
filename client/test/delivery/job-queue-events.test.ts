// The events of a JobQueue agree with the job's record, whatever happens between a handler's start and its reply.

import t from 'tap'
import { until } from '../../../test/support/until.js'
import { manualHandler, network } from './job-queue-network.js'

const CASES = [
  ['succeeds', 'nothing', 'done', 'completed'],
  ['succeeds', 'a cancellation', 'cancelled', ''],
  ['succeeds', 'a death', 'dead', 'lost'],
  ['succeeds', 'a success', 'done', 'lost'],
  ['fails', 'nothing', 'waiting', 'failed'],
  ['fails', 'a cancellation', 'cancelled', ''],
  ['fails', 'a success', 'done', 'lost'],
  ['fails for good', 'nothing', 'dead', 'failed dead'],
  ['fails for good', 'a cancellation', 'cancelled', ''],
  ['fails for good', 'a success', 'done', 'lost'],
] as const

for (const loss of [undefined, 'request', 'reply'] as const) {
  t.test(`with the loss of: ${loss ?? 'nothing'}`, async t => {
    const { proxy, proxied, admin, open, hurried } = await network(t)
    for (const [outcome, interference, state, expected] of CASES) {
      const name = `${outcome} after ${interference}`
      const policy = { maxDeliver: outcome === 'fails' ? 2 : 1, ackWaitMs: 1e6, backoff: { minMs: 1e6, maxMs: 1e6 } }
      const queue = open({ redis: proxied, ...policy }, name)
      const events: string[] = []
      for (const event of ['completed', 'failed', 'dead', 'lost'] as const) queue.on(event, () => events.push(event))
      const { handler, started } = manualHandler()
      await queue.add(1, { id: 'a' })
      const worker = await queue.work(handler, { extendMs: Infinity })
      const run = await started()
      const [[id]] = await admin.xrange(name, '-', '+')
      if (interference === 'a cancellation') await queue.cancel('a')
      if (interference === 'a death') await admin.call('XNACK', name, 'workers', 'FATAL', 'IDS', 1, id)
      if (interference === 'a success') await admin.call('XJOBDONE', name, 'workers', id, '"theirs"', '')
      const lost = loss && proxy.lose(loss, outcome === 'succeeds' ? 'XJOBDONE' : 'XNACK')
      if (outcome === 'succeeds') run.finish('ours')
      else run.fail(new Error('boom'))
      await lost?.then(reset => reset())
      await hurried(worker.stop())
      t.strictSame([(await queue.get('a'))?.state, events.join(' ')], [state, expected], name)
    }
  })
}

t.test('jobs that share a request have their own events, also without a record', async t => {
  const { admin, open } = await network(t)
  const queue = open()
  const completed: unknown[] = []
  queue.on('completed', ({ job }) => completed.push(job.data))
  await queue.addMany(Array.from({ length: 300 }, (_, data) => ({ id: `${data}`, data })))
  await admin.xadd('q', '*', 'data', 300)
  const { runs, handler, started } = manualHandler()
  await queue.work(handler, { concurrency: 301, extendMs: Infinity })
  await started(301)
  await queue.cancel('7')
  for (const run of runs) run.finish()
  await until(() => completed.length >= 300)
  t.strictSame(new Set(completed), new Set(runs.map(({ job }) => job.data).filter(data => data !== 7)))
})

t.test('a result that a rewind has produced is not reported as stored', async t => {
  const { admin, open } = await network(t)
  const queue = open({}, 'q')
  const events: string[] = []
  for (const event of ['completed', 'lost'] as const) queue.on(event, () => events.push(event))
  await queue.add(1, { id: 'a' })
  for (const run of [1, 2]) {
    const worker = await queue.work(() => run)
    await until(() => events.length === run)
    await worker.stop()
    await admin.xgroup('SETID', 'q', 'workers', '0')
  }
  t.same([events, await queue.result('a')], [['completed', 'lost'], 1])
})

t.test('a retried job that is cancelled does not report its former error as a new failure', async t => {
  const queue = (await network(t)).open({ maxDeliver: 1, ackWaitMs: 1e6 }, 'q')
  let [runs, failures] = [0, 0]
  queue.on('failed', () => failures++)
  await queue.add(1, { id: 'a' })
  const handler = async () => {
    if (++runs === 2) await queue.cancel('a')
    throw new Error('boom')
  }
  const worker = await queue.work(handler, { extendMs: Infinity })
  await until(() => failures === 1)
  await queue.retry('a')
  await until(() => runs === 2)
  await worker.stop()
  t.same([(await queue.get('a'))?.state, failures], ['cancelled', 1])
})
