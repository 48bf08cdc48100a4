// Cases of the queue contract about isolation: of payloads from their buffers, of queues from each other's callbacks,
// and of a storage from an earlier one of its name.

import { destroyStorage, MessageStorage } from '../../src/queue/index.js'
import type { StoredMessage } from '../../src/queue/index.js'
import { reaches } from './contract-work.js'
import type { Cases } from './contract.js'
import { eventually, fill, texts } from './contract.js'

export const isolationCases: Cases = {
  'every kind of bytes is stored as bytes, and anything else is refused': async (t, at) => {
    const queue = await at.storage.declareQueue('q')
    const { buffer } = Uint8Array.from(Buffer.from('abcd'))
    await at.storage.publishMany([
      buffer,
      new Uint8Array(buffer, 1, 2),
      new Uint16Array(buffer),
      new DataView(buffer, 3),
    ])
    for (const body of [undefined, null, 7, {}, ['a', 'b']]) {
      await t.rejects(at.storage.publishMany(['good', body as never]), { name: 'UsageError' })
    }
    await fill(at, 'q', 0)
    t.same(texts(await queue.fetch(9)), ['abcd', 'bc', 'abcd', 'd'])
  },
  'an unknown option, or a filter that is undefined, is refused': async (t, { storage }) => {
    const queue = await storage.declareQueue('q')
    const options = { delay: 5 } as never
    const calls = [
      storage.publish('a', options),
      storage.publishMany(['a'], options),
      storage.declareQueue('r', options),
      storage.distribute(options),
      storage.distribute({ filter: undefined }),
      storage.setPolicy({ kind: 'last', count: 1, seconds: 5 } as never),
      queue.fetch(1, options),
      queue.work(String, options),
    ]
    await Promise.all(calls.map(call => t.rejects(call, { name: 'UsageError' })))
    t.equal(await storage.messageCount(), 0)
  },
  'changing a buffer changes no message': async (t, { storage }) => {
    const queues = [await storage.declareQueue('a'), await storage.declareQueue('b')]
    const overwrite = ({ body }: StoredMessage): Buffer => body.fill('x')
    await storage.distribute({ filter: overwrite, onEnqueued: (_, messages) => messages.forEach(overwrite) })
    const body = Buffer.alloc(1)
    await Promise.all([...'abc'].map(letter => storage.publish(body.fill(letter)).then(overwrite)))
    for await (const message of storage.messages()) overwrite(message)
    for (const queue of [...queues, await storage.declareQueue('late')]) {
      await reaches(queue, 'total', 3)
      t.same(texts(await queue.fetch(9)), [...'abc'])
    }
  },
  'a falsy answer of a filter means no': async (t, { storage }) => {
    const queue = await storage.declareQueue('q')
    const answers = [undefined, null, 0, Promise.resolve(undefined), 'yes']
    await storage.distribute({ filter: () => answers.shift() })
    await storage.publishMany([...'abcde'])
    await reaches(queue, 'total', 1)
    t.same(texts(await queue.fetch(9)), ['e'])
  },
  'a hung filter and rejecting callbacks hold up neither other queues nor stop': async (t, { storage }) => {
    const [hung, other] = [await storage.declareQueue('a'), await storage.declareQueue('b')]
    const errors: string[] = []
    storage.on('error', ({ message }) => errors.push(message))
    storage.on('enqueued', () => Promise.reject(new Error('listener')))
    const distribution = await storage.distribute({
      filter: (_, queue) => queue === 'b' || new Promise(() => {}),
      onEnqueued: () => Promise.reject(new Error('callback')),
    })
    await storage.publish('x')
    await reaches(other, 'total', 1)
    await distribution.stop()
    t.same([(await hung.counts()).total, errors], [0, ['listener', 'callback']])
  },
  'a message whose filter times out can be skipped': async (t, { storage }) => {
    const queue = await storage.declareQueue('q')
    const failed = new Promise(resolve => storage.on('filterError', resolve))
    await storage.distribute({
      filter: ({ uid }) => uid > 1 || new Promise(() => {}),
      filterTimeoutMs: 5,
      onFilterError: 'skip',
    })
    await storage.publishMany(['a', 'b'])
    await reaches(queue, 'total', 1)
    t.match(await failed, { message: { uid: 1 }, error: { name: 'HandlerTimeoutError' } })
  },
  'distribution follows a queue and a storage that were recreated': async (t, { backend, name, storage }) => {
    const queue = await storage.declareQueue('q')
    await storage.distribute({ pollMs: 20 })
    await storage.publishMany([...'12345'])
    await reaches(queue, 'total', 5)
    await Promise.all([storage.destroyQueue('q'), storage.declareQueue('q')])
    await reaches(await storage.declareQueue('q'), 'total', 5)
    await destroyStorage(backend, name)
    const again = await MessageStorage.open(name, backend)
    await again.publishMany(['a', 'b'])
    await reaches(await again.declareQueue('q'), 'total', 2)
    t.same(texts(await queue.fetch(9)), ['a', 'b'])
  },
  'messages of a destroyed storage never reach its successor': async (t, { backend, name, storage }) => {
    const queue = await storage.declareQueue('q')
    let accept: ((yes: boolean) => void) | undefined
    await storage.publish('old')
    await storage.distribute({ pollMs: 20, filter: () => accept ?? new Promise(resolve => (accept = resolve)) })
    await eventually('the filter is asked', async () => accept)
    await destroyStorage(backend, name)
    const again = await MessageStorage.open(name, backend)
    await again.publish('new')
    await again.declareQueue('q')
    accept!(true)
    await reaches(queue, 'total', 1)
    t.same(texts(await queue.fetch(9)), ['new'])
  },
}
