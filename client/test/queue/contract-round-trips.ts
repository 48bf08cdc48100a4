// Cases of the queue contract about requests that do two steps: a store that enqueues, and a fetch that confirms.

import type { Test } from 'tap'
import { MessageStorage, StorageFailure } from '../../src/queue/index.js'
import type { Distribution, DistributionOptions, MessageQueue } from '../../src/queue/index.js'
import { reaches, startWork } from './contract-work.js'
import type { Case, Cases } from './contract.js'
import { eventually, fill, texts } from './contract.js'

const LONG_MS = 600_000
/** Only notifications wake these loops. */
const NO_POLLS = { pollMs: LONG_MS, upkeepMs: LONG_MS }

const numbers = (count: number, first = 1): string[] => Array.from({ length: count }, (_, i) => String(first + i))
const lostReply = (): Error => new StorageFailure('unreachable', 'test', new Error('the reply was lost'))

/** Returns once the distribution knows the queues, and has enqueued a first message, '0', in `queue`. */
export async function distributing(
  storage: MessageStorage,
  queue: MessageQueue,
  options?: DistributionOptions,
): Promise<Distribution> {
  const distribution = await storage.distribute({ ...NO_POLLS, ...options })
  await storage.publish('0')
  await queue.confirm(await queue.fetch(1, { waitMs: LONG_MS }))
  return distribution
}

/** Holds back the reply of the next call for which `when` is true. */
function holdReply(t: Test, { backend }: Case, method: 'store' | 'fetch', when?: (...args: unknown[]) => boolean) {
  const original = backend[method].bind(backend) as (...args: unknown[]) => Promise<unknown>
  return new Promise<(failure?: Error) => void>(held => {
    let isUsed = false
    t.capture(backend, method, async (...args: unknown[]) => {
      const result = await original(...args)
      if (isUsed || when?.(...args) === false) return result
      isUsed = true
      return new Promise((resolve, reject) => held(failure => (failure ? reject(failure) : resolve(result))))
    })
  })
}

const carriesConfirms = (...args: unknown[]): boolean => (args[3] as unknown[]).length > 0

const storeCases: Cases = {
  'a process that distributes enqueues what it stores in the same request': async (t, { backend, storage }) => {
    const [a, b] = [await storage.declareQueue('a'), await storage.declareQueue('b')]
    const reported: string[] = []
    await distributing(storage, a, {
      onEnqueued: (queue, messages) => queue === 'b' && reported.push(...messages.map(({ body }) => String(body))),
    })
    await reaches(b, 'total', 1)
    const [enqueues, reads] = [t.capture(backend, 'enqueue', backend.enqueue), t.capture(backend, 'read', backend.read)]
    for (const body of numbers(5)) (await storage.publish(body)).body.fill('x')
    const [, last] = await storage.publishMany(['6', '7'])
    const deliveries = await a.fetch(9)
    t.same([texts(deliveries), texts(await b.fetch(9)), reported], [numbers(7), numbers(8, 0), numbers(8, 0)])
    t.match(deliveries[6].message, { uid: 8, storageUid: last.uid, publishedUs: last.publishedUs })
    const times = [last.publishedUs, ...deliveries.slice(5).map(({ message }) => message.enqueuedUs)]
    t.ok(times[0] < times[1] && times[1] < times[2] && times[2] < deliveries[6].receiptUs, 'no time repeats')
    t.same([enqueues.calls.length, reads.calls.length], [0, 0])
  },
  'a route never overtakes a message that is not distributed yet': async (t, { backend, name, storage }) => {
    const queue = await storage.declareQueue('q')
    await storage.publish('waits')
    const { enqueued } = await backend.store(name, 'p', 1, [Buffer.from('x')], [{ queue: 'q' }, { queue: 'none' }])
    t.same(enqueued, [{ moved: false, watermark: 0 }, undefined])
    t.same([await storage.messageCount(), (await queue.counts()).total], [2, 0])
  },
  'a publisher that never pauses catches up after the message of another': async (t, at) => {
    const queue = await at.storage.declareQueue('q')
    await distributing(at.storage, queue)
    await (await MessageStorage.open(at.name, at.place.backend())).publish('1')
    const stores = t.capture(at.backend, 'store', at.backend.store)
    let count = 1
    const wasRouted = async (): Promise<boolean> => {
      await at.storage.publish(String(++count))
      const [{ returned }] = stores() as unknown as { returned: ReturnType<typeof at.backend.store> }[]
      return (await returned).enqueued?.[0]?.moved === true
    }
    while (!(await wasRouted()) && count < 900);
    t.same([await wasRouted(), await wasRouted()], [true, true])
    t.same(texts(await queue.fetch(1000)), numbers(count))
  },
  'other distributors are notified unless every queue was served': async (t, { backend, name, storage }) => {
    await storage.declareQueue('a')
    const heard: unknown[] = []
    await backend.subscribe(name, undefined, wake => wake.kind === 'stored' && wake.lastUid && heard.push(wake.lastUid))
    await backend.store(name, 'p', 1, [Buffer.from('x')], [{ queue: 'a' }])
    await storage.declareQueue('b')
    await backend.store(name, 'p', 2, [Buffer.from('x')], [{ queue: 'a' }])
    await eventually('a notification arrives', async () => heard.length > 0)
    t.same(heard, [2])
  },
  'a body filter routes before the store, and holds only its queue when it throws': async (t, { storage }) => {
    const [even, odd] = [await storage.declareQueue('even'), await storage.declareQueue('odd')]
    await t.rejects(storage.distribute({ filter: Boolean, bodyFilter: Boolean }), { name: 'UsageError' })
    let isBroken = false
    const bodyFilter = (body: Buffer, queue: string): boolean => {
      if (isBroken && queue === 'odd') throw new Error('no idea')
      const isEven = Number(body) % 2 === 0
      body.fill('x')
      return isEven === (queue === 'even')
    }
    await distributing(storage, even, { bodyFilter })
    await storage.publishMany(numbers(4))
    t.same(
      [texts(await even.fetch(9)), texts(await odd.fetch(9))],
      [
        ['2', '4'],
        ['1', '3'],
      ],
    )
    const failed = new Promise(resolve => storage.on('filterError', resolve))
    isBroken = true
    await storage.publishMany(['5', '6'])
    t.same(texts(await even.fetch(9)), ['6'])
    t.match(await failed, { queue: 'odd', message: { uid: 6 } })
    isBroken = false
    await storage.publish('7')
    await reaches(odd, 'idle', 2)
    t.same(texts(await odd.fetch(9)), ['5', '7'])
  },
  'a store whose reply was lost enqueues once': async (t, at) => {
    const queue = await at.storage.declareQueue('q')
    await distributing(at.storage, queue)
    const held = holdReply(t, at, 'store')
    const published = at.storage.publish('1')
    ;(await held)(lostReply())
    t.equal((await published).uid, 2)
    await at.storage.publish('2')
    await reaches(queue, 'total', 3)
    t.same(texts(await queue.fetch(9)), ['1', '2'])
  },
  'stop waits for a store that enqueues, and later stores enqueue nothing': async (t, at) => {
    const queue = await at.storage.declareQueue('q')
    const distribution = await distributing(at.storage, queue)
    const events: string[] = []
    const held = holdReply(t, at, 'store')
    const published = at.storage.publish('1')
    const release = await held
    at.storage.on('enqueued', () => events.push('enqueued'))
    const stopped = distribution.stop().then(() => events.push('stopped'))
    await queue.counts()
    release()
    await Promise.all([stopped, published, at.storage.publish('2')])
    t.same([events, texts(await queue.fetch(9))], [['enqueued', 'stopped'], ['1']])
  },
}

const fetchCases: Cases = {
  'a busy work loop needs one request for each message, and no subscription': async (t, at) => {
    const { backend, storage } = at
    const queue = await storage.declareQueue('q')
    await fill(at, 'q', 10)
    const spies = (['fetch', 'settle', 'subscribe'] as const).map(method => t.capture(backend, method, backend[method]))
    const stop = new AbortController()
    const ran: string[] = []
    await queue.work(
      async delivery => {
        await new Promise(resolve => setImmediate(resolve))
        if (ran.push(delivery.text()) === 10) stop.abort()
      },
      { signal: stop.signal },
    )
    t.same([ran, spies.map(({ calls }) => calls.length)], [numbers(10), [10, 1, 0]])
    t.match(await queue.counts(), { confirmed: 10 })
    t.match(storage.metrics().find(({ name }) => name.includes('settled'))?.samples, [{ value: 10 }])
  },
  'a handler starts only after the last message of its slot is confirmed': async (t, at) => {
    const queue = await at.storage.declareQueue('q')
    await fill(at, 'q', 7)
    const confirmed: number[] = []
    const stop = startWork(t, queue, async () => confirmed.push((await queue.counts()).confirmed), { prefetch: 3 })
    await reaches(queue, 'confirmed', 7)
    await stop()
    t.same(confirmed, [0, 1, 2, 3, 4, 5, 6])
  },
  'a lost reply of a confirm and fetch repeats no handler and loses no message': async (t, at) => {
    const queue = await at.storage.declareQueue('q', { leaseMs: LONG_MS })
    await fill(at, 'q', 3)
    const held = holdReply(t, at, 'fetch', carriesConfirms)
    const refused = new Promise(resolve => at.storage.on('refused', resolve))
    const ran: string[] = []
    const stop = startWork(t, queue, delivery => ran.push(delivery.text()), { pollMs: LONG_MS })
    ;(await held)(lostReply())
    t.match(await refused, { step: 'confirm', refusals: [{ uid: 1, found: 'confirmed' }] })
    await reaches(queue, 'confirmed', 2)
    await stop()
    await at.storage.declareQueue('q', { leaseMs: 1 })
    const again = await eventually('the lease passes', async () => (await queue.fetch())[0])
    t.same([ran, again.text(), again.deliveryCount], [['1', '3'], '2', 2])
  },
  'a stop during a confirm and fetch keeps the confirm and gives the message back': async (t, at) => {
    const queue = await at.storage.declareQueue('q')
    await fill(at, 'q', 2)
    const held = holdReply(t, at, 'fetch', carriesConfirms)
    let runs = 0
    const stop = startWork(t, queue, () => runs++)
    const release = await held
    const stopped = stop()
    release()
    await stopped
    t.match([runs, await queue.counts(), await queue.fetch()], [1, { confirmed: 1, idle: 1 }, [{ deliveryCount: 1 }]])
  },
  'a message that arrives just as the loop turns idle is fetched': async (t, at) => {
    const queue = await at.storage.declareQueue('q')
    const fetch = at.backend.fetch.bind(at.backend)
    let added = 0
    // The first of these messages arrives before the subscription, and the others under it.
    at.backend.fetch = async (...args) => {
      const result = await fetch(...args)
      if (result.messages.length === 0 && added < 5) await fill(at, 'q', 1, ++added)
      return result
    }
    const ran: string[] = []
    const stop = startWork(t, queue, delivery => ran.push(delivery.text()), { pollMs: LONG_MS })
    await reaches(queue, 'confirmed', 5)
    await stop()
    t.same(ran, numbers(5))
  },
  'a loop that stays busy stops being notified, and is woken again once idle': async (t, at) => {
    const { backend, storage } = at
    const queue = await storage.declareQueue('q')
    await storage.distribute(NO_POLLS)
    const subscribe = backend.subscribe.bind(backend)
    let subscriptions = 0
    backend.subscribe = async (...args) => {
      const end = await subscribe(...args)
      subscriptions++
      return () => (subscriptions--, end())
    }
    let finish: ((value?: unknown) => void) | undefined
    const stop = startWork(t, queue, ({ uid }) => uid > 1 || new Promise(resolve => (finish = resolve)), {
      pollMs: LONG_MS,
    })
    await eventually('the idle loop subscribes', async () => subscriptions === 1)
    let count = 0
    await eventually('the busy loop unsubscribes', async () => {
      count = (await storage.publish('x')).uid
      return finish !== undefined && subscriptions === 0
    })
    finish!()
    await eventually('it subscribes again', async () => subscriptions === 1)
    await storage.publish('x')
    await reaches(queue, 'confirmed', count + 1)
    await stop()
    t.equal((await queue.counts()).total, count + 1)
  },
}

export const roundTripCases: Cases = { ...storeCases, ...fetchCases }
