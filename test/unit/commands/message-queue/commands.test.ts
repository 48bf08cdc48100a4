// MQSTORE and MQFETCH against the scripts that they stand for, and where they meet rights, replicas and corruption.

import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import type { Test } from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { CorruptionError } from '../../../../src/base/errors.js'
import type { ConfigValues } from '../../../../src/config/config.js'
import { MessageStorage, RedisBackend } from '../../../../client/src/queue/index.js'
import type { FetchResult, Receipt } from '../../../../client/src/queue/queue-backend.js'
import { queueKeys, storageKeys } from '../../../../client/src/queue/queue-keys.js'
import { ZsetValue } from '../../../../src/types/zset/zset-value.js'
import { caughtUp, startNode, until, words } from '../../../server/replication/harness.js'
import { startInProcess } from '../../../support/in-process.js'
import type { InProcess } from '../../../support/in-process.js'
import type { RespClient } from '../../../support/resp-client.js'
import { SEED, Seeded, sized } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { tempDir } from '../../../support/temp-dir.js'
import { unloadEverything } from '../../../support/unload.js'

const QUEUES = ['a', 'b']
const LEASE_MS = 1000
const KEYS = [storageKeys('s'), ...QUEUES.map(queue => queueKeys('s', queue))].flatMap(keys =>
  Object.values(keys).filter(key => key !== keys.channel),
)

interface Side extends InProcess {
  readonly client: RespClient
  readonly backend: RedisBackend
  /** What was published since the last call. */
  heard(): Promise<string[]>
}

async function listen(node: InProcess): Promise<Side['heard']> {
  const subscriber = await node.connect()
  await subscriber.text('PSUBSCRIBE', '{mq:*')
  return async () => {
    const messages = [await subscriber.text('PING')]
    while (!messages.at(-1)!.includes('pong')) messages.push(String(await subscriber.reply()))
    return messages.slice(0, -1).map(message => words(message).split(' ').slice(2).join(' '))
  }
}

async function declare(backend: RedisBackend): Promise<void> {
  await backend.declareStorage('s')
  for (const queue of QUEUES) await backend.declareQueue('s', queue, { leaseMs: LEASE_MS }, 'end')
}

async function startSide(t: Test, rules: string[], values: Partial<ConfigValues> = {}, time = { us: 1.8e15 }) {
  const clock = { ...systemClock, nowUs: () => time.us }
  const node = await startInProcess(t, tempDir(t), { shutdownTimeout: 0, ...values }, undefined, { clock })
  const client = await node.connect()
  await client.text('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '&*', '+@all', ...rules)
  const backend = new RedisBackend({ host: '127.0.0.1', port: node.port, username: 'app', password: 'secret' })
  t.teardown(() => backend.dispose())
  await declare(backend)
  return { ...node, client, backend, heard: await listen(node) } satisfies Side
}

async function callsOf({ client }: Side, command: string): Promise<number> {
  return Number(new RegExp(`cmdstat_${command}:calls=(\\d+)`).exec(await client.text('INFO', 'commandstats'))?.[1] ?? 0)
}

/** The time in the outcome of a confirm is not used. */
const withoutConfirmTimes = ({ confirmed, ...rest }: FetchResult) => ({
  ...rest,
  confirmed: confirmed?.map(outcome => outcome.done || outcome.found),
})

/** Random calls of the library, and random damage. Each step is made on both sides. */
class Steps {
  readonly #held: Record<string, Receipt[]> = { a: [], b: [] }
  #sequence = 0

  constructor(
    private readonly random: Seeded,
    private readonly time: { us: number },
  ) {}

  next(): (side: Side) => Promise<unknown> {
    const { random } = this
    this.time.us += random.chance(0.04) ? random.pick([-5e6, -5e4, 6e5, 3e6]) : random.pick([0, 1, 300])
    const queue = random.pick(QUEUES)
    const kind = random.below(100)
    if (kind < 36) return this.#store()
    if (kind < 76) return this.#fetch(queue)
    if (kind < 90) {
      const step = random.pick(['confirm', 'confirm', 'release'] as const)
      const receipts = this.#receipts(queue).map(one => ({ ...one, delayMs: random.pick([0, 500]) }))
      if (receipts.length === 0) return this.#store()
      return async ({ backend }) => (await backend.settle('s', queue, step, receipts)).map(one => one.done || one.found)
    }
    if (kind < 94) return side => unloadEverything(side.server).then(() => undefined)
    if (kind < 97) return side => side.backend.destroyQueue('s', queue).then(() => declare(side.backend))
    return this.#damage(random.pick(KEYS), random.chance(0.5) ? this.#store() : this.#fetch(queue))
  }

  #store(): (side: Side) => Promise<unknown> {
    const { random } = this
    const sequence = random.chance(0.05) ? this.#sequence : ++this.#sequence
    const bodies = Array.from({ length: random.pick([1, 1, 1, 3, 20]) }, () =>
      Buffer.alloc(random.pick([0, 9, 100, 1000, 1100]), random.below(256)),
    )
    const routes = QUEUES.filter(() => random.chance(0.99)).map(queue => ({
      queue,
      ...(random.chance(0.3) && { verdicts: bodies.map(() => random.chance(0.5)) }),
    }))
    return ({ backend }) => backend.store('s', 'p', sequence, bodies, routes)
  }

  #receipts(queue: string): Receipt[] {
    const receipts = this.#held[queue].splice(0, this.random.pick([0, 1, 5, 99]))
    if (receipts.length > 0 && this.random.chance(0.05)) receipts.push(receipts[0])
    if (this.random.chance(0.03)) receipts.push({ uid: 1, receiptUs: 7 })
    return receipts
  }

  #fetch(queue: string): (side: Side) => Promise<unknown> {
    const [count, confirms] = [this.random.pick([1, 4, 60]), this.#receipts(queue)]
    let isNoted = false
    return async ({ backend }) => {
      const result = await backend.fetch('s', queue, count, confirms)
      if (!isNoted) for (const { uid, receiptUs } of result.messages) this.#held[queue].push({ uid, receiptUs })
      isNoted = true
      return withoutConfirmTimes(result)
    }
  }

  /** The key has another type during the step. */
  #damage(key: string, step: (side: Side) => Promise<unknown>): (side: Side) => Promise<unknown> {
    return async side => {
      await side.client.lines([`RENAME ${key} aside`, `RPUSH ${key} x`])
      const outcome = await step(side).catch(({ code }: { code: string }) => code)
      await side.client.lines([`DEL ${key}`, `RENAME aside ${key}`])
      return outcome
    }
  }
}

for (const [form, values] of Object.entries({ packed: {}, paged: { packedMaxBytes: 0 } })) {
  const options = form === 'paged' ? SLOW : {}
  t.test(`the commands answer, publish and store as the scripts do, ${form} (SEED=${SEED})`, options, async t => {
    const time = { us: 1.8e15 }
    const [ours, oracle] = [
      await startSide(t, [], values, time),
      await startSide(t, ['-mqstore', '-mqfetch'], values, time),
    ]
    const steps = new Steps(new Seeded(SEED + form.length), time)
    const outcomeOn = async (side: Side, step: (side: Side) => Promise<unknown>, isLast: boolean) => [
      await step(side),
      await side.heard(),
      isLast && (await side.client.text('DEBUG', 'DIGEST')),
    ]
    for (let i = 1; i <= sized(100, 200); i++) {
      const step = steps.next()
      const [found, wanted] = [await outcomeOn(ours, step, i % 50 === 0), await outcomeOn(oracle, step, i % 50 === 0)]
      if (!isDeepStrictEqual(found, wanted)) return void t.same(found, wanted, `step ${i}`)
    }
    t.ok((await callsOf(ours, 'evalsha')) < (await callsOf(oracle, 'evalsha')) - 50, 'the commands serve many calls')
    t.notMatch(await oracle.client.text('ACL', 'LOG'), /mq(store|fetch)/, 'a user without them does not try them')
    await ours.client.text('DEBUG', 'LOADAOF')
    t.equal(await ours.client.text('DEBUG', 'DIGEST'), await oracle.client.text('DEBUG', 'DIGEST'), 'after a replay')
  })
}

const storeOne = ({ backend }: Side, sequence: number) =>
  backend.store('s', 'p', sequence, [Buffer.from(`m${sequence}`)], [{ queue: 'a' }, { queue: 'b' }])

t.test('the commands make no write that the user may not make, and a lost right costs one attempt', async t => {
  const side = await startSide(t, [])
  const grant = (...rules: string[]) => side.client.text('ACL', 'SETUSER', 'app', ...rules)
  await storeOne(side, 1)
  await side.heard()
  const digest = await side.client.text('DEBUG', 'DIGEST')
  for (const command of ['hset', 'zadd', 'incrby', 'zrem']) {
    await grant('+@all', `-${command}`)
    if (command !== 'zrem') await t.rejects(storeOne(side, 2), { code: 'denied' }, command)
    if (command !== 'incrby') await t.rejects(side.backend.fetch('s', 'a', 1), { code: 'denied' }, command)
  }
  t.equal(await side.client.text('DEBUG', 'DIGEST'), digest)
  await grant('+@all', 'resetchannels', '&*:a:*')
  const scripts = await callsOf(side, 'evalsha')
  await storeOne(side, 2)
  t.same([await side.heard(), await callsOf(side, 'evalsha')], [['{mq:s}:q:a:enqueued 1'], scripts])
  await grant('-mqstore')
  for (const sequence of [3, 4]) t.equal((await storeOne(side, sequence)).firstUid, sequence)
  t.match(await side.client.text('INFO', 'commandstats'), /cmdstat_mqstore:.*rejected_calls=1,/)
})

t.test('the commands show nothing that the user may not read', async t => {
  const { say } = await startNode(t)
  await say('HSET m clock 0', 'HSET qs q \'{"leaseMs":9}\'', 'HSET secrets token 4711', 'ZADD i 0 token')
  await say('ZADD later 4000000000000000 x')
  for (const [right, command] of [
    ['zrangebyscore', 'MQFETCH 7 m qs b later c d n q 1'],
    ['hmget', 'MQFETCH 7 m qs secrets i c d n q 1'],
    ['hget', 'MQSTORE 9 m b k t qs secrets b1 c1 i1 ch p 1 1 token ch 1 x'],
  ]) {
    await say(`ACL SETUSER default -${right}`)
    t.equal(await say(command), 'nil', `without ${right}`)
    await say(`ACL SETUSER default +${right}`)
    t.match(await say(command), /\d{16}/, `with ${right}`)
  }
})

t.test('a replica gets the writes and the notifications', async t => {
  const side = await startSide(t, [])
  const replica = await startNode(t)
  await replica.say(`REPLICAOF 127.0.0.1 ${side.port}`)
  await caughtUp(side.client, replica.client)
  const heard = await listen(replica)
  await storeOne(side, 1)
  await side.backend.settle('s', 'a', 'confirm', (await side.backend.fetch('s', 'a', 1)).messages)
  await caughtUp(side.client, replica.client)
  t.equal(await replica.client.text('DEBUG', 'DIGEST'), await side.client.text('DEBUG', 'DIGEST'))
  t.same(await until(async () => heard().then(all => all.length > 0 && all)), [
    '{mq:s}:q:a:enqueued 1',
    '{mq:s}:q:b:enqueued 1',
  ])
  t.same([await callsOf(side, 'mqstore'), await callsOf(side, 'mqfetch')], [1, 2])
})

t.test('corruption in a queue stores the message once, and quarantines only the key that was written', async t => {
  const side = await startSide(t, [])
  await storeOne(side, 1)
  const { set } = ZsetValue.prototype
  let calls = 0
  t.capture(ZsetValue.prototype, 'set', function (this: ZsetValue, ...args: Parameters<typeof set>) {
    set.apply(this, args)
    // The storage and the queue `a` come first.
    if (++calls === 3) throw new CorruptionError('a page is corrupt')
  })
  t.equal((await storeOne(side, 2)).firstUid, 2)
  const storage = await MessageStorage.open('s', side.backend)
  t.same([await storage.messageCount(), (await side.backend.fetch('s', 'a', 9)).messages.length], [2, 2])
  const types = await side.client.lines(KEYS.map(key => `DUMP ${key}`))
  t.same(
    KEYS.filter((_, i) => types[i].startsWith('-')),
    [queueKeys('s', 'b').idle],
  )
})

t.test('bad arguments are refused, and change nothing', async t => {
  const { say } = await startNode(t)
  await say('HSET m clock 0', 'HSET qs q \'{"leaseMs":9}\'')
  const digest = await say('DEBUG DIGEST')
  const fetch = 'MQFETCH 7 m qs b i c d n q'
  const refusals = {
    'MQSTORE 3 m b c t ch p 1 0 x': /numkeys must be between 4 and 102/,
    'MQSTORE 99 m b c t ch p 1 0 x': /syntax error/,
    'MQSTORE 4 m b c b ch p 1 0 x': /a key is named twice/,
    'MQSTORE 4 m b c t ch p 1 1 q ch 1 x': /numkeys does not match numroutes/,
    'MQSTORE 4 m b c t ch p 1 -1 x': /numroutes must be between 0 and 32/,
    'MQSTORE 9 m b c t qs w b1 c1 i1 ch p 1 1 q ch 1': /1 to 1000 bodies/,
    'MQSTORE 12 m b c t qs w b1 c1 i1 b2 c2 i2 ch p 1 2 q ch 1 q ch 1 x': /a queue is named twice/,
    [`MQSTORE 4 m b c t ch p 1 0${' x'.repeat(1001)}`]: /1 to 1000 bodies/,
    'MQSTORE 4 m b qs t ch p 1 0 x': /WRONGTYPE/,
    'MQSTORE 4 gone b c t ch p 1 0 x': /^nil$/,
    [`${fetch} 1001`]: /count must be between 0 and 1000/,
    [`${fetch} 1 5`]: /syntax error/,
    [`${fetch} 1 5 soon`]: /not an integer/,
    [`${fetch} 1${' 5 5'.repeat(1001)}`]: /at most 1000 confirms/,
    [`${fetch} 1 5 5`]: /^nil$/,
  }
  for (const [command, reply] of Object.entries(refusals)) t.match(await say(command), reply, command.slice(0, 70))
  t.equal(await say('DEBUG DIGEST'), digest)
})
