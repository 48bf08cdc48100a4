// The results and events of a JobQueue for unusual values, and where a record cannot be read.

import t from 'tap'
import type { JobQueue } from '../../src/delivery/index.js'
import { decodeValue, encodeValue } from '../../src/delivery/jobs/job-values.js'
import { until } from '../../../test/support/until.js'
import { manualHandler, network } from './job-queue-network.js'

function eventsOf(queue: JobQueue): string[] {
  const events: string[] = []
  for (const event of ['completed', 'failed', 'dead', 'lost'] as const) queue.on(event, () => events.push(event))
  return events
}

t.test('a value may fill its limit in bytes, and is JSON wherever that keeps it', async t => {
  t.equal(encodeValue('éééé', 'it', 10), '"éééé"')
  t.throws(() => encodeValue('€€€', 'it', 10), /more than 10 bytes/)
  const bare = Object.assign(Object.create(null), { a: [null, true, 1.5], b: undefined })
  t.equal(encodeValue(bare, 'it'), '{"a":[null,true,1.5]}')
  t.same(decodeValue(encodeValue([null, new Error('no')], 'it')), [null, { name: 'Error', message: 'no' }])
})

t.test('a wait outlasts CLIENT UNBLOCK, and takes no unusable result for a value', async t => {
  const { admin, open } = await network(t)
  const queue = open()
  const waitingClient = () =>
    until(async () => /^id=(\d+).* flags=b .* cmd=xjobended/m.exec(String(await admin.client('LIST')))?.[1])
  await queue.addMany(['a', 'b'].map(id => ({ id, data: 1 })))
  await admin.xreadgroup('GROUP', 'workers', 'c', 'STREAMS', 'q', '>')
  const [[a], [b]] = await admin.xrange('q', '-', '+')
  const ends = [t.rejects(queue.result('a'), /but too large/), t.rejects(queue.result('b'), /cannot be decoded/)]
  await admin.client('UNBLOCK', await waitingClient(), 'ERROR')
  await waitingClient()
  await admin.call('XJOBDONE', 'q', 'workers', a, 'unstored:too large', '', b, 'devalue:[', '')
  await Promise.all(ends)
  t.has(await queue.get('b'), { state: 'done', isResultLost: true })
})

t.test('a wait ends when its queue is deleted', async t => {
  const { admin, open } = await network(t)
  const queue = open()
  const ended = t.rejects(queue.result((await queue.add(1)).id), { name: 'JobNotFoundError' })
  await until(async () => (await admin.info('clients')).includes('blocked_clients:1'))
  await Promise.all([admin.del('q'), ended])
})

t.test('a result with a lone surrogate completes its job', async t => {
  const queue = (await network(t)).open()
  const events = eventsOf(queue)
  await queue.add(1)
  await queue.work(() => [1n, '\ud800'])
  t.equal(await until(() => events[0]), 'completed')
})

t.test('a resent failure is recognized although the server has cut its error', async t => {
  const { proxy, proxied, open } = await network(t)
  const queue = open({ redis: proxied, maxDeliver: 1 })
  const events = eventsOf(queue)
  await queue.add(1)
  void proxy.lose('reply', 'XNACK').then(reset => reset())
  await queue.work(() => Promise.reject(new Error(`long: ${'€'.repeat(2000)}`)))
  await until(() => events.includes('dead'))
  t.same(events, ['failed', 'dead'])
})

t.test('a resent failure of a job that was cancelled meanwhile has no event', async t => {
  const { proxy, proxied, open, hurried } = await network(t)
  const queue = open({ redis: proxied, backoff: { minMs: 1e6, maxMs: 1e6 } })
  const [events, lost] = [eventsOf(queue), proxy.lose('reply', 'XNACK')]
  const { id } = await queue.add(1)
  const worker = await queue.work(() => Promise.reject(new Error('boom')), { extendMs: Infinity })
  const reset = await lost
  await open().cancel(id)
  reset()
  await hurried(worker.stop())
  t.same(events, [])
})

t.test('a worker that may not read records reports that, and still has its events', async t => {
  const { admin, open } = await network(t)
  const [queue, { handler, started }] = [open({ maxDeliver: 2, backoff: null }), manualHandler()]
  const [events, reported] = [eventsOf(queue), new Promise(resolve => queue.on('error', resolve))]
  await admin.acl('SETUSER', 'default', '-xjobget')
  await queue.add(1)
  await queue.work(handler)
  for (const attempt of [1, 2]) {
    await started(attempt).then(run => run.fail(new Error('boom')))
    await until(() => events.length >= attempt)
  }
  t.same(events, ['failed', 'failed', 'dead'])
  t.match(await reported, { message: /NOPERM/ })
})

t.test('a running job that another consumer takes is reported as lost at once, and only once', async t => {
  const { admin, open, hurried } = await network(t)
  const [queue, { handler, started }] = [open(), manualHandler()]
  const lost: string[] = []
  queue.on('lost', ({ job }) => lost.push(job.id))
  await queue.add(1, { id: 'a' })
  const worker = await queue.work(handler, { extendMs: 10 })
  const run = await started()
  const [[id]] = await admin.xrange('q', '-', '+')
  await admin.xclaim('q', 'workers', 'other', 0, id)
  await until(() => lost.length > 0)
  await admin.call('XJOBDONE', 'q', 'workers', id, '"theirs"', '')
  run.finish('ours')
  await hurried(worker.stop())
  t.same(lost, ['a'])
})
