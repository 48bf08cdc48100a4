// The queue under the client options, ACL rules, damaged keys and limits that a deployment may bring.

import type { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { destroyStorage, listStorages, MessageStorage, RedisBackend } from '../../src/queue/index.js'
import type { Delivery, MessageQueue } from '../../src/queue/index.js'
import { queueKeys, storageKeys } from '../../src/queue/queue-keys.js'
import { onEachDeployment } from '../../../test/support/deployments.js'
import type { Deployment } from '../../../test/support/deployments.js'
import { textOf } from '../../../test/support/sources.js'
import { COVERING_VARIANTS } from '../common/client-variants.js'
import { distributing } from './contract-round-trips.js'
import { reaches, startWork } from './contract-work.js'
import { eventually, texts } from './contract.js'

interface Opened {
  readonly backend: RedisBackend
  readonly storage: MessageStorage
  readonly queue: MessageQueue
}

async function open(t: Test, client: Redis, name: string): Promise<Opened> {
  const backend = new RedisBackend(client)
  t.teardown(() => backend.dispose())
  const storage = await MessageStorage.open(name, backend)
  t.teardown(() => storage.dispose())
  return { backend, storage, queue: await storage.declareQueue('q', { leaseMs: 600_000 }) }
}

async function user(deployment: Deployment, username: string, rules: readonly string[]): Promise<Redis> {
  await deployment.onEveryNode('ACL', 'SETUSER', username, 'on', '>secret', ...rules)
  return deployment.client({ username, password: 'secret' })
}

async function useEveryStep(t: Test, { backend, storage, queue }: Opened): Promise<void> {
  const failures: string[] = []
  storage.on('failure', ({ message }) => failures.push(message))
  await storage.publishMany(['a', 'b'])
  const distribution = await storage.distribute({ pollMs: 20 })
  await reaches(queue, 'total', 2)
  const listed = (await queue.list('idle')).map(({ uid }) => uid)
  await queue.release(await queue.fetch(2))
  const ran: unknown[] = []
  const stop = startWork(t, queue, delivery => ran.push(delivery.text(), delivery.deliveryCount))
  await reaches(queue, 'confirmed', 2)
  await Promise.all([stop(), distribution.stop()])
  await storage.setPolicy({ kind: 'last', count: 0 })
  t.strictSame(
    [listed, ran, await storage.expire(), failures],
    [[1, 2], ['a', 2, 'b', 2], { stored: 2, queued: 2 }, []],
  )
  t.ok((await listStorages(backend)).includes(storage.name))
  t.strictSame([await storage.destroyQueue('q'), await destroyStorage(backend, storage.name)], [true, true])
}

async function enqueue({ backend, storage }: Opened, from: number, count: number): Promise<void> {
  const { messages, through } = await backend.read(storage.name, from, count)
  await backend.enqueue(storage.name, [{ queue: 'q', from, to: through, accepted: messages }])
}

async function callsOf(deployment: Deployment, command: string): Promise<number> {
  const texts = await deployment.onEveryNode('INFO', 'commandstats')
  const calls = String(texts).matchAll(new RegExp(`cmdstat_${command}:calls=(\\d+)`, 'g'))
  return [...calls].reduce((sum, [, count]) => sum + Number(count), 0)
}

/** Of scripts, and of the commands that stand for them. */
async function stepsOf(deployment: Deployment): Promise<number> {
  return callsOf(deployment, '(?:evalsha|mqstore|mqfetch)')
}

const SNAPSHOT = `
  local reads = { hash = { 'HGETALL' }, zset = { 'ZRANGE', 0, -1, 'WITHSCORES' }, string = { 'GET' } }
  local values = {}
  for i, key in ipairs(KEYS) do
    local read = reads[redis.call('TYPE', key).ok] or { 'TYPE' }
    values[i] = redis.call(read[1], key, unpack(read, 2))
  end
  return values`

const KEYS = [storageKeys('whole'), queueKeys('whole', 'q')].flatMap(keys =>
  Object.values(keys).filter(key => key !== keys.channel),
)

const STEPS: Record<string, (at: Opened, held: Delivery[]) => Promise<unknown>> = {
  publish: at => at.storage.publish('x'),
  enqueue: at => enqueue(at, 6, 1),
  fetch: at => at.queue.fetch(),
  confirmAndFetch: (at, held) => at.backend.fetch('whole', 'q', 1, [held[4]]),
  confirm: (_, held) => held[0].confirm(),
  drop: (_, held) => held[1].drop(),
  release: (_, held) => held[2].release(),
  extend: (_, held) => held[3].extend(),
  shortenLease: at => at.storage.declareQueue('q', { leaseMs: 1 }),
  declare: at => at.storage.declareQueue('other'),
  expireQueue: at => at.backend.expireQueue('whole', 'q', { kind: 'last', count: 0 }, 0, 9),
  expireStorage: at => at.backend.expireStorage('whole', { kind: 'last', count: 0 }, 9),
  returnExpired: at => at.backend.returnExpired('whole', 'q', 9),
  destroyQueue: at => at.storage.destroyQueue('q'),
}

/** Runs every step after `damage`. @returns the codes of those that failed, and the steps that failed halfway */
async function runDamaged(at: Opened, admin: Redis, damage: () => Promise<unknown>): Promise<object> {
  await admin.del(KEYS)
  await at.backend.declareStorage('whole')
  await at.storage.declareQueue('q', { leaseMs: 600_000 })
  await at.storage.publishMany([...'1234567'])
  await enqueue(at, 0, 6)
  const held = await at.queue.fetch(5)
  await damage()
  const snapshot = async (): Promise<string> => JSON.stringify(await admin.eval(SNAPSHOT, KEYS.length, ...KEYS))
  const codes = new Set<string>()
  const halfway: string[] = []
  for (const [name, step] of Object.entries(STEPS)) {
    const before = await snapshot()
    await step(at, held).catch(async ({ code }: { code: string }) => {
      codes.add(code)
      if ((await snapshot()) !== before) halfway.push(name)
    })
  }
  return { codes: [...codes], halfway }
}

const CASES: Record<string, (t: Test, deployment: Deployment) => Promise<void>> = {
  'every client variant': async (t, deployment) => {
    for (const variant of COVERING_VARIANTS) {
      await t.test(JSON.stringify(variant), async t => useEveryStep(t, await open(t, deployment.client(variant), 's')))
    }
  },
  'the documented rights suffice, also without channels': async (t, deployment) => {
    const rules = /SETUSER app on >secret([^`]+)/.exec(textOf('docs/guides/queue-library.md'))![1].trim().split(/\s+/)
    if (deployment.name.endsWith('cluster')) rules.push('+eval', '+cluster|slots', '+cluster|info')
    await deployment.onEveryNode('SCRIPT', 'FLUSH')
    const variants = [[], ['resetchannels'], ['-@pubsub']]
    if (deployment.name.startsWith('millrace')) variants.push(['+mqstore', '+mqfetch'])
    for (const [i, fewer] of variants.entries()) {
      await useEveryStep(t, await open(t, await user(deployment, `user${i}`, [...rules, ...fewer]), 's'))
    }
  },
  'a step that fails has changed nothing': async (t, deployment) => {
    const admin = deployment.client()
    const at = await open(t, await user(deployment, 'limited', ['~*', '&*', '+@all']), 'whole')
    const grant = (rule: string): Promise<unknown> => deployment.onEveryNode('ACL', 'SETUSER', 'limited', rule)
    for (const command of 'hset hdel hget hmget hvals zadd zrem incrby unlink type'.split(' ')) {
      t.same(await runDamaged(at, admin, () => grant(`-${command}`)), { codes: ['denied'], halfway: [] }, command)
      await grant('+@all')
    }
    const { consuming, confirmed, idle, msgs } = queueKeys('whole', 'q')
    const { meta, byTime } = storageKeys('whole')
    for (const [command, keys] of Object.entries({ zadd: [byTime, idle, consuming, confirmed], hset: [meta, msgs] })) {
      for (const key of keys) {
        const others = KEYS.filter(other => other !== key).map(other => `~${other}`)
        const limit = () => grant(`-${command}`).then(() => grant(`(+${command} ${others.join(' ')})`))
        t.same(await runDamaged(at, admin, limit), { codes: ['denied'], halfway: [] }, `${command} on all but ${key}`)
        await grant('clearselectors').then(() => grant('+@all'))
      }
    }
    for (const key of KEYS) {
      const replace = (): Promise<unknown> => admin.del(key).then(() => admin.rpush(key, 'x'))
      t.same(await runDamaged(at, admin, replace), { codes: ['other'], halfway: [] }, key)
    }
  },
  'a damaged queue does not hold up the others': async (t, deployment) => {
    const client = deployment.client()
    const { storage, queue } = await open(t, client, 'damaged')
    await storage.declareQueue('bad')
    await client.mset('{mq:damaged}:q:bad:idle', 'x', '{mq:damaged}:q:bad:consuming', 'x')
    await storage.publish('a')
    await storage.distribute({ upkeepMs: 1 })
    t.same(texts(await queue.fetch(1, { waitMs: 60_000 })), ['a'])
  },
  'a message takes two calls, and nobody is notified': async (t, deployment) => {
    const [producer, consumer] = [await open(t, deployment.client(), 'two'), await open(t, deployment.client(), 'two')]
    await distributing(producer.storage, producer.queue)
    await consumer.queue.fetch()
    // Nothing else shows when the distribution has answered the notification of the first message.
    await eventually('the producer is quiet', async () => {
      await deployment.onEveryNode('CONFIG', 'RESETSTAT')
      await producer.storage.publish('first')
      return (await stepsOf(deployment)) === 1
    })
    await deployment.onEveryNode('CONFIG', 'RESETSTAT')
    const before = (await consumer.queue.counts()).idle
    const stop = new AbortController()
    let left = 20
    const handler = async (): Promise<unknown> => (left-- > 0 ? producer.storage.publish('next') : stop.abort())
    await consumer.queue.work(handler, { signal: stop.signal })
    // Besides the 20 messages: the counts, the first fetch, and the last confirm.
    t.same([await stepsOf(deployment), await callsOf(deployment, 'subscribe')], [2 * 20 + 3, 0])
    const hasCommands = deployment.name.startsWith('millrace')
    if (hasCommands) t.equal(await callsOf(deployment, 'evalsha'), 1, 'only the counts need a script')
    else t.equal(await callsOf(deployment, 'publish'), 20, "only the queue's channel is told, for idle consumers")
    t.match(await consumer.queue.counts(), { confirmed: 22, consuming: 0, idle: before - 1 })
  },
  "only the messages that a route enqueues advance the storage's clock": async (t, deployment) => {
    const client = deployment.client()
    const { backend, storage } = await open(t, client, 'times')
    await storage.publish('waits in q')
    await storage.declareQueue('none', { from: 'end' })
    const one = await storage.declareQueue('one', { from: 'end' })
    const bodies = [...'abc'].map(text => Buffer.from(text))
    const { publishedUs } = await backend.store('times', 'p', 1, bodies, [
      { queue: 'q' },
      { queue: 'none', verdicts: [false, false, false] },
      { queue: 'one', verdicts: [false, true, false] },
    ])
    const clockUs = Number(await client.hget(storageKeys('times').meta, 'clock'))
    const [{ enqueuedUs }] = await one.list('idle')
    t.same([enqueuedUs - publishedUs, clockUs - publishedUs], [3, 3])
  },
  'a queue that cannot take a message fails no publish': async (t, deployment) => {
    const admin = deployment.client()
    const damages = {
      type: () => admin.set('{mq:type}:q:bad:idle', 'x'),
      counter: () => admin.set('{mq:counter}:q:bad:counter', 'x'),
      rights: () => deployment.onEveryNode('ACL', 'SETUSER', 'rights', 'resetkeys', '~*}:[mq][esu]*', '~*:q:q:*'),
    }
    for (const [name, damage] of Object.entries(damages)) {
      const { storage, queue } = await open(t, await user(deployment, name, ['~*', '&*', '+@all']), name)
      const bad = await storage.declareQueue('bad')
      await distributing(storage, queue)
      await reaches(bad, 'total', 1)
      await damage()
      const failed = new Promise(resolve => storage.on('failure', resolve))
      for (const body of 'ab') await storage.publish(body)
      t.match(await failed, { operation: 'enqueue' }, name)
      await reaches(queue, 'idle', 2)
      const marks = (await storage.queues()).map(({ watermark }) => watermark)
      t.same([texts(await queue.fetch(9)), marks, await admin.hlen(`{mq:${name}}:q:bad:msgs`)], [['a', 'b'], [1, 3], 1])
    }
  },
  'a confirm and the fetch that carries it fail separately': async (t, deployment) => {
    const client = deployment.client()
    const opened = await open(t, client, 'halves')
    const { storage, queue } = opened
    const { confirmed, idle } = queueKeys('halves', 'q')
    await storage.publishMany(['a', 'b'])
    await enqueue(opened, 0, 2)
    const failures: string[] = []
    storage.on('failure', ({ operation }) => failures.push(operation))
    const work = queue.work(({ uid }) =>
      uid === 1 ? client.set(confirmed, 'x') : Promise.all([client.del(confirmed), client.set(idle, 'x')]),
    )
    await t.rejects(work, /WRONGTYPE/)
    t.same([failures, await client.zrange(confirmed, '0', '-1')], [['settle', 'fetch'], ['2']])
  },
  'notifications of a namesake cause no endless reading': async (t, deployment) => {
    const client = deployment.client()
    const { backend, storage, queue } = await open(t, client, 'twin')
    const other = await open(t, deployment.client({ keyPrefix: 'other:' }), 'twin')
    const reads = t.capture(backend, 'read', backend.read)
    await storage.distribute({ pollMs: 600_000, upkeepMs: 600_000 })
    for (const body of 'abc') await other.storage.publish(body)
    t.equal(reads.calls.length, 0, 'another prefix has its own channel')
    // Another database shares the channel.
    await eventually('a notification is heard', async () => {
      await client.publish('{mq:twin}:stored', '99')
      return reads.calls.length > 0
    })
    await eventually('reading ends', async () => {
      reads()
      for (let i = 0; i < 30; i++) await queue.counts()
      return reads.calls.length === 0
    })
  },
  'a corrupt record is reported and holds up no other message': async (t, deployment) => {
    const client = deployment.client()
    const { storage, queue } = await open(t, client, 'corrupt')
    const errors = new Set<string>()
    storage.on('error', ({ message }) => errors.add(message.split(' does')[0]))
    const [stored, { msgs, consuming }] = [storageKeys('corrupt').msgs, queueKeys('corrupt', 'q')]
    await storage.publishMany([...'abcdef'])
    await client.hset(stored, 2, 'junk')
    await storage.distribute()
    await reaches(queue, 'idle', 5)
    await client.hset(msgs, 1, '', 4, '1 x\ne')
    t.equal((await queue.list('idle')).length, 3)
    t.same([texts(await queue.fetch(1)), texts(await queue.fetch(9))], [['c'], ['d', 'f']])
    await client.hset(msgs, 2, 'corrupted under a lease')
    await client.zadd(consuming, 0, 2)
    t.same(await queue.fetch(), [])
    t.same(await queue.counts(), { total: 5, idle: 0, consuming: 2, confirmed: 0, dropped: 3 })
    t.same([...errors], [`message 2 of ${stored}`, ...[1, 4, 2].map(uid => `message ${uid} of ${msgs}`)])
    let replayed = ''
    for await (const { body } of storage.messages()) replayed += body
    t.equal(replayed, 'acdef')
  },
  'a damaged queue does not stop expiration elsewhere': async (t, deployment) => {
    const client = deployment.client()
    const opened = await open(t, client, 'expiring')
    const { storage, queue } = opened
    await storage.declareQueue('damaged')
    await client.hset(queueKeys('expiring', 'damaged').counter, 'wrong', 'type')
    await storage.publish('a')
    await enqueue(opened, 0, 1)
    await storage.setPolicy({ kind: 'last', count: 0 })
    await t.rejects(storage.expire(), /WRONGTYPE/)
    t.same([(await queue.counts()).total, await storage.messageCount()], [0, 0])
  },
  'keys written by version 0.1.0 keep working': async (t, deployment) => {
    const client = deployment.client()
    for (const line of textOf('client/test/queue/keys-0.1.0.jsonl').trim().split('\n')) {
      await client.call(...(JSON.parse(line) as [string, ...string[]]))
    }
    const { storage } = await open(t, client, 'old')
    const queue = await storage.queue('mails')
    t.same(await queue.counts(), { total: 4, idle: 1, consuming: 1, confirmed: 1, dropped: 1 })
    await storage.publish('new')
    await storage.distribute()
    await reaches(queue, 'idle', 4)
    const deliveries = await queue.fetch(9)
    t.same(
      deliveries.map(one => `${one.text()} ${one.deliveryCount}`),
      ['consuming 2', 'idle 1', 'stored 1', 'new 1'],
    )
  },
  'a consumer starts and drains a full server': async (t, deployment) => {
    const producer = await open(t, deployment.client(), 'full')
    await producer.storage.publish('a')
    await enqueue(producer, 0, 1)
    await deployment.onEveryNode(
      'CONFIG',
      'SET',
      deployment.name.startsWith('millrace') ? 'max-disk-bytes' : 'maxmemory',
      1,
    )
    await eventually('publishing is refused', () =>
      producer.storage.publish('b').then(
        () => false,
        () => true,
      ),
    )
    const { storage, queue } = await open(t, deployment.client(), 'full')
    await queue.confirm(await queue.fetch())
    t.match(await queue.counts(), { confirmed: 1 })
    await storage.setPolicy({ kind: 'last', count: 0 })
    t.match(await storage.expire(), { queued: 1 })
  },
}

await onEachDeployment(t, 'the queue', async (t, deployment) => {
  for (const [title, run] of Object.entries(CASES)) await t.test(title, t => run(t, deployment))
})
