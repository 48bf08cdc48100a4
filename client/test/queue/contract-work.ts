// Cases of the queue contract about work loops: healthy work runs once, and failing work holds up nothing else.

import type { Test } from 'tap'
import { StorageFailure } from '../../src/queue/index.js'
import type { Delivery, MessageHandler, MessageQueue, QueueCounts, WorkOptions } from '../../src/queue/index.js'
import type { Case, Cases } from './contract.js'
import { eventually, fill, texts } from './contract.js'

const LONG_MS = 600_000

async function filled(at: Case, count: number, leaseMs = LONG_MS): Promise<MessageQueue> {
  const queue = await at.storage.declareQueue('q', { leaseMs })
  await fill(at, 'q', count)
  return queue
}

export function reaches(queue: MessageQueue, state: keyof QueueCounts, count: number): Promise<unknown> {
  return eventually(`${count} ${state}`, async () => (await queue.counts())[state] === count)
}

/** @returns what stops the loop and waits for it */
export function startWork(
  t: Test,
  queue: MessageQueue,
  handler: MessageHandler,
  options?: WorkOptions,
): () => Promise<void> {
  const stop = new AbortController()
  const work = queue.work(handler, { signal: stop.signal, ...options })
  t.teardown(() => stop.abort())
  return () => (stop.abort(), work)
}

/** The loops believe in a short lease while the backend keeps a long one, so a slow machine loses none. */
function reportShortLease({ backend }: Case): void {
  const fetch = backend.fetch.bind(backend)
  backend.fetch = async (...args) => ({ ...(await fetch(...args)), leaseMs: 6 })
}

export const workCases: Cases = {
  'work leases no more messages than it has free handlers': async (t, at) => {
    const queue = await filled(at, 4)
    const finish: (() => void)[] = []
    const stop = startWork(t, queue, ({ uid }) => uid === 1 || new Promise<void>(done => finish.push(done)), {
      concurrency: 2,
    })
    await eventually('two slow handlers run', async () => finish.length === 2)
    t.match(await queue.counts(), { confirmed: 1, consuming: 2, idle: 1 })
    for (const done of finish) done()
    await stop()
  },
  'a stalled loop gives back what it prefetched, uncounted': async (t, at) => {
    const queue = await filled(at, 3)
    reportShortLease(at)
    const loop = queue.consume()
    await loop.next()
    await reaches(queue, 'idle', 2)
    t.match(await queue.fetch(), [{ uid: 2, deliveryCount: 1 }])
    t.match((await loop.next()).value, { uid: 3, deliveryCount: 1 })
    await loop.return()
  },
  'every step succeeds while extensions are under way': async (t, at) => {
    const queue = await filled(at, 3)
    for (const step of ['confirm', 'drop', 'release'] as const) {
      const [delivery] = await queue.fetch()
      await Promise.all([delivery.extend(), delivery.extend(), delivery[step]()])
    }
    t.match(await queue.counts(), { confirmed: 1, dropped: 1, idle: 1 })
  },
  'heartbeats make no confirm fail': async (t, at) => {
    const queue = await filled(at, 200)
    reportShortLease(at)
    let runs = 0
    const stop = startWork(t, queue, () => new Promise(done => setTimeout(done, runs++ % 7)), { concurrency: 32 })
    await reaches(queue, 'confirmed', 200)
    await stop()
    t.equal(runs, 200)
  },
  'a delivery survives the lost reply of an extension, but not a redelivery': async (t, at) => {
    const queue = await filled(at, 2)
    const [kept, lost] = await queue.fetch(2)
    const settle = at.backend.settle.bind(at.backend)
    at.backend.settle = async (...args) => {
      await settle(...args)
      throw new StorageFailure('unreachable', 'settle', new Error('the reply was lost'))
    }
    await t.rejects(queue.extend([kept, lost]), { uncertain: true })
    at.backend.settle = settle
    await kept.confirm()
    await settle(at.name, 'q', 'release', await queue.list('consuming'))
    await queue.fetch()
    await t.rejects(lost.confirm(), { refused: [{ uid: 2, found: 'redelivered' }] })
    t.same([kept.signal.aborted, lost.signal.aborted], [false, true])
  },
  'a message that always fails lets the others pass': async (t, at) => {
    const queue = await filled(at, 5)
    const ran: number[] = []
    const stop = startWork(t, queue, ({ uid }) => {
      ran.push(uid)
      if (uid === 1) throw Object.create(null)
    })
    await reaches(queue, 'confirmed', 4)
    await stop()
    t.same(ran.slice(0, 5), [1, 2, 3, 4, 5])
  },
  'a delayed message is idle but not fetched': async (t, at) => {
    const queue = await filled(at, 1)
    const [delivery] = await queue.fetch()
    await t.rejects(delivery.release({ delayMs: NaN }), { name: 'UsageError' })
    await delivery.release({ delayMs: LONG_MS })
    await fill(at, 'q', 1, 2)
    t.same(texts(await queue.fetch(9)), ['2'])
    t.match(await queue.list('idle'), [{ uid: 1, deliveryCount: 1 }])
  },
  'retries follow the backoff and end at maxDeliveries': async (t, at) => {
    const queue = await filled(at, 1)
    const exhausted = new Promise(resolve => at.storage.on('exhausted', resolve))
    const reported = new Promise(resolve => at.storage.on('error', resolve))
    const seen: Delivery[] = []
    const backoffMs = (count: number): number => (count === 1 ? 20 : NaN)
    const fail = (delivery: Delivery): Promise<void> => (seen.push(delivery), Promise.reject(new Error('bad')))
    const stop = startWork(t, queue, fail, { maxDeliveries: 3, backoffMs, pollMs: LONG_MS })
    t.match(await exhausted, { queue: 'q' })
    await stop()
    t.same(
      seen.map(({ deliveryCount }) => deliveryCount),
      [1, 2, 3],
    )
    t.ok(seen[1].receiptUs - seen[0].receiptUs >= 20_000)
    t.match(await reported, { message: /backoffMs must be/ })
    t.match(await queue.list('dropped'), [{ deliveryCount: 3 }])
  },
  'deliveries to consumers that died count': async (t, at) => {
    const queue = await filled(at, 1, 1)
    await queue.fetch()
    await eventually('the lease expires', async () => (await at.backend.returnExpired(at.name, 'q', 9)) === 1)
    let runs = 0
    const stop = startWork(t, queue, () => runs++, { maxDeliveries: 1 })
    await reaches(queue, 'dropped', 1)
    await stop()
    t.equal(runs, 0)
  },
  'a hung handler times out and frees its slot': async (t, at) => {
    const queue = await filled(at, 2)
    const failed = new Promise<{ delivery: Delivery }>(resolve => at.storage.on('handlerError', resolve))
    const stop = startWork(t, queue, ({ uid }) => uid === 2 || new Promise(() => {}), { handlerTimeoutMs: 5 })
    await reaches(queue, 'confirmed', 1)
    await stop()
    const { delivery } = await failed
    t.match(delivery.signal.reason, { name: 'HandlerTimeoutError' })
    await t.rejects(delivery.confirm(), { name: 'MessageStateError' })
  },
  'work refuses bad options, and ends when its queue is gone': async (t, at) => {
    const queue = await filled(at, 1)
    for (const name of [
      'concurrency',
      'prefetch',
      'pollMs',
      'handlerTimeoutMs',
      'maxDeliveries',
      'backoffMs',
      'onError',
    ]) {
      await t.rejects(
        queue.work(() => {}, { [name]: NaN }),
        { name: 'UsageError', message: new RegExp(name) },
      )
    }
    await t.rejects(
      queue.work(() => at.storage.destroyQueue('q')),
      { name: 'QueueMissingError' },
    )
  },
}
