// RUNTIME runtime-cases.mjs [CASE URL]: runs one use of JobQueue in a project that has millrace-client, or lists them.

import { deepStrictEqual as same, match, rejects } from 'node:assert'
import { Buffer } from 'node:buffer'
import { once } from 'node:events'
import { Redis } from 'ioredis'
import { CancelledError, isBacklogError, JobFailedError, JobQueue } from 'millrace-client'
import { RetryLaterError, UnrecoverableError } from 'millrace-client/delivery'

const [name, redis] = process.argv.slice(2)
const queues = []

function open(options) {
  queues.push(new JobQueue(name, { redis, backoff: { minMs: 1, maxMs: 2 }, ...options }))
  return queues.at(-1)
}

const resultOf = async (queue, data, options) => queue.result((await queue.add(data, options)).id)
const hang = (_job, signal) => once(signal, 'abort').then(() => signal.throwIfAborted())

async function listed(items, key = 'id') {
  const values = []
  for await (const item of items) values.push(item[key])
  return values
}

/** Resolves with the signal of the job `id`, whose handler runs until that signal is aborted. */
async function startHanging(queue, id) {
  await queue.add(0, { id })
  return new Promise(resolve => {
    void queue.work((job, signal) => {
      resolve(signal)
      return hang(job, signal)
    })
  })
}

const CASES = {
  async 'values, progress and events'() {
    const queue = open()
    const data = { at: new Date(5), bytes: Buffer.from([0, 255]), map: new Map([[1n, 'é😀']]) }
    const completed = new Promise(resolve => queue.on('completed', resolve))
    await queue.work(job => {
      job.progress(40)
      return [job.name, job.data]
    })
    same(await resultOf(queue, data, { id: 'a', name: 'echo' }), ['echo', data])
    same([(await completed).job.id, (await queue.get('a')).progress], ['a', 40])
    same((await queue.add(0, { id: 'a' })).isNew, false)
  },
  async 'plain JSON, and an ID that is used again'() {
    const queue = open({ encoding: 'json', unique: 'unfinished' })
    await queue.work(job => job.data)
    for (const n of [1, 2]) same(await resultOf(queue, { n }, { id: 'a' }), { n })
  },
  async 'failures and retries'() {
    const queue = open()
    const errors = { a: [new RetryLaterError(1), new Error('1st'), new Error('2nd')], b: [new UnrecoverableError('b')] }
    await queue.work(({ id }) => (errors[id].length > 0 ? Promise.reject(errors[id].shift()) : id))
    for (const id of ['a', 'b']) await rejects(resultOf(queue, 0, { id, maxDeliver: 2 }), JobFailedError)
    const { failures } = await queue.get('a', { details: true })
    same(await listed(failures, 'attempt'), [1, 2])
    match(failures[1].stack, /2nd.*cases\.mjs/s)
    same(await listed(queue.deadJobs()), ['b', 'a'])
    same([await queue.retry('a'), await queue.retryMany({ state: 'dead' })], [true, 1])
    same([await queue.result('a'), await queue.result('b')], ['a', 'b'])
  },
  async 'pausing, counting, listing and removing'() {
    const queue = open({ maxBacklog: 200 })
    const ids = Array.from({ length: 200 }, (_, i) => `job-${i}`)
    await queue.pause()
    await queue.work(job => job.data)
    await queue.addMany(ids.map((id, i) => ({ id, data: i, tenant: i < 50 ? 'kept' : 'dropped' })))
    await rejects(queue.add(0), isBacklogError)
    same(await listed(queue.jobs({ state: 'waiting' })), ids)
    same([await queue.removeMany({ state: 'waiting', tenant: 'dropped' }), await queue.remove(ids[0])], [150, true])
    same(await queue.counts(), {
      scheduled: 0,
      waiting: 49,
      running: 0,
      done: 0,
      dead: 0,
      cancelled: 0,
      isPaused: true,
    })
    await queue.resume()
    same(await queue.result(ids[49]), 49)
  },
  async 'delays and schedules'() {
    const queue = open()
    await queue.work(job => job.data)
    same(await resultOf(queue, 'later', { delayMs: 20 }), 'later')
    const ticked = new Promise(resolve => queue.on('completed', ({ job }) => job.data === 'tick' && resolve(job.id)))
    await queue.setSchedule('often', { everyMs: 1000 }, 'tick', { overlap: 'skip' })
    match(await ticked, /^often@\d+$/)
    same([await listed(queue.schedules(), 'overlap'), await queue.deleteSchedule('often')], [['skip'], true])
  },
  async 'a timeout'() {
    const queue = open({ maxDeliver: 1 })
    await queue.work(hang, { timeoutMs: 20 })
    await rejects(resultOf(queue, 0), JobFailedError)
  },
  async 'cancelling a running job'() {
    const queue = open()
    const aborted = once(await startHanging(queue, 'a'), 'abort')
    same(await queue.cancel('a'), true)
    await rejects(queue.result('a'), CancelledError)
    await aborted
  },
  async 'closing gives a running job back'() {
    const [first, second] = [open(), open()]
    await startHanging(first, 'a')
    await first.close({ graceMs: 500 })
    await second.work(job => job.attempt)
    same(await second.result('a'), 1)
  },
  async 'lost connections'() {
    const [queue, admin] = [open(), new Redis(redis)]
    queue.on('error', () => undefined)
    await queue.work(job => admin.client('KILL', 'TYPE', 'normal').then(killed => [killed > 0, job.data]))
    for (const n of [1, 2]) same(await resultOf(queue, n), [true, n])
    admin.disconnect()
  },
}

if (name === undefined) console.log(Object.keys(CASES).join('\n'))
else {
  await CASES[name]()
  await Promise.all(queues.map(queue => queue.close()))
  console.log('passed')
}
