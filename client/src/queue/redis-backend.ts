// Storages on a server that speaks Redis' protocol.
// Every step is one script of lua/queue; this file only knows which keys and arguments it takes and how its answer
// reads. Millrace has commands for the common cases of two scripts, and those are tried first.
//
// A command connection of its own: a request that was on the way when the connection broke fails at once (its caller
// decides what to repeat), and while the server is away requests fail after a few attempts instead of queuing up.

import { Connection } from '../common/connection.js'
import type { Argument } from '../common/connection.js'
import { warnOfDenial } from '../common/denials.js'
import { LuaScripts } from '../common/lua-scripts.js'
import type { ScriptCall } from '../common/lua-scripts.js'
import { openClient } from '../common/open-client.js'
import { checkTarget } from '../common/redis-client.js'
import type { RedisTarget } from '../common/redis-client.js'
import { pairsOf } from '../common/replies.js'
import { checkServer } from '../common/server-check.js'
import type { ExpirationPolicy } from './expiration.js'
import { NEVER, policyFrom, policyText } from './expiration.js'
import { queuedRecord, storedRecord } from './message-record.js'
import type {
  CorruptRecord,
  DeliveredMessage,
  EnqueueBatch,
  EnqueueResult,
  FetchResult,
  QueueBackend,
  QueueCounts,
  QueueExpiry,
  QueueInfo,
  QueueSettings,
  ReadResult,
  Receipt,
  Route,
  SettleOutcome,
  SettleStep,
  StorageExpiry,
  StoreResult,
  StoredMessage,
  Wake,
} from './queue-backend.js'
import type { FoundState, MessageState } from './queue-errors.js'
import { storageError, StorageFailure } from './queue-errors.js'
import { queueKeys, STORAGES_KEY, storageKeys } from './queue-keys.js'
import { WakeChannels } from './wake-channels.js'

type QueueScript =
  | 'counts'
  | 'declare'
  | 'declare-queue'
  | 'destroy'
  | 'destroy-queue'
  | 'enqueue'
  | 'expire-queue'
  | 'expire-storage'
  | 'fetch'
  | 'policy'
  | 'register'
  | 'return'
  | 'settle'
  | 'store'

type QueueCommand = 'MQSTORE' | 'MQFETCH'

type FetchAnswer = [time: Buffer, returned: number, leaseMs: number, dueInMs: number, ...(Buffer | null)[]]

const SCRIPTS = LuaScripts.from<QueueScript>(new URL('../../lua/queue/', import.meta.url))
const RECORDS_PER_CALL = 1000
/** A longer body goes straight to the script, since MQSTORE may decline it. */
const COMMAND_BODY_BYTES_MAX = 4 * 1024 * 1024
/** After a failover or a change of rights, a command may no longer be there. */
const UNAVAILABLE = /^(ERR unknown command|NOPERM .* command)/
const COMMANDS_DENIED = 'NOPERM for its commands; grant the user +mqstore +mqfetch with ACL SETUSER'
const SLOWER = 'the queue library runs its slower scripts'

export class RedisBackend implements QueueBackend {
  readonly kind = 'redis'
  readonly #where: RedisTarget
  #connection: Connection | undefined
  readonly #channels: WakeChannels
  /** Those that the server offered when a storage was last declared. */
  #commands = new Set<string>()
  #isDisposed = false

  /** @param where a client to take the address and the rights from (it stays the caller's), ioredis options or a URL */
  constructor(where: RedisTarget) {
    checkTarget(where ?? {})
    this.#where = where
    this.#channels = new WakeChannels(() => openClient(this.#redis.client))
  }

  /** Connects at the first call, in the database that the application's client has selected by then. */
  get #redis(): Connection {
    return (this.#connection ??= Connection.open(this.#where, { lazyConnect: true }))
  }

  async declareStorage(storage: string): Promise<boolean> {
    const { meta } = storageKeys(storage)
    const kind = await this.#call('declareStorage', redis => checkServer(redis, meta))
    // The name first: a crash in between leaves a listed storage that the next declaration completes.
    await this.#run('declareStorage', 'register', [STORAGES_KEY], [storage])
    const [made, ...commands] = (await this.#run('declareStorage', 'declare', [meta], [policyText(NEVER)])) as unknown[]
    this.#commands = new Set(commands.map(String))
    if (kind === 'millrace' && commands.length < 2) warnOfDenial(this, new Error(COMMANDS_DENIED), SLOWER)
    return made === 1
  }

  async listStorages(): Promise<string[]> {
    return (await this.#call('listStorages', redis => redis.text<string[]>('SMEMBERS', STORAGES_KEY))).sort()
  }

  async destroyStorage(storage: string): Promise<boolean> {
    const { meta, msgs, counter, byTime, queues, watermark } = storageKeys(storage)
    for (;;) {
      const names = await this.#call('destroyStorage', redis => redis.text<string[]>('HKEYS', queues))
      const ofQueues = names.flatMap(name => ownKeys(storage, name))
      const keys = [queues, meta, msgs, counter, byTime, watermark, ...ofQueues]
      const removed = Number(await this.#run('destroyStorage', 'destroy', keys, names))
      if (removed < 0) continue
      const listed = await this.#call('destroyStorage', redis => redis.text<number>('SREM', STORAGES_KEY, storage))
      return removed > 0 || listed === 1
    }
  }

  async policy(storage: string): Promise<ExpirationPolicy> {
    const { meta } = storageKeys(storage)
    const text = await this.#call('policy', redis => redis.text<string | null>('HGET', meta, 'expirationPolicy'))
    if (text === null) throw new StorageFailure('gone', 'policy', new Error(`there is no storage '${storage}'`))
    return policyFrom(text)
  }

  async setPolicy(storage: string, policy: ExpirationPolicy): Promise<void> {
    await this.#run('setPolicy', 'policy', [storageKeys(storage).meta], [policyText(policy)])
  }

  async store(
    storage: string,
    producer: string,
    sequence: number,
    bodies: readonly Buffer[],
    routes: readonly Route[] = [],
  ): Promise<StoreResult> {
    const send = (served: readonly Route[]): Promise<(number | Buffer)[]> =>
      this.#store(storage, [producer, sequence], bodies, served)
    const [firstUid, publishedUs, ...marks] = await send(routes).catch((error: unknown) => {
      // A server can refuse a whole script for one queue's keys: by ACL, in quarantine, or while their slot moves.
      if (routes.length === 0 || !(error instanceof StorageFailure) || error.uncertain) throw error
      return send([])
    })
    const enqueued = routes.map((_, i) => {
      const mark = String(marks[2 * i + 1] ?? '')
      return /^\d+$/.test(mark) ? { moved: marks[2 * i] === 1, watermark: Number(mark) } : undefined
    })
    return { firstUid: Number(firstUid), publishedUs: Number(publishedUs), enqueued }
  }

  async #store(
    storage: string,
    batchId: readonly Argument[],
    bodies: readonly Buffer[],
    routes: readonly Route[],
  ): Promise<(number | Buffer)[]> {
    const { meta, msgs, counter, byTime, queues, watermark, channel } = storageKeys(storage)
    const keys = [meta, msgs, counter, byTime]
    const args: Argument[] = [this.#channel(channel), ...batchId, routes.length]
    if (routes.length > 0) keys.push(queues, watermark)
    for (const { queue, verdicts = [] } of routes) {
      const own = queueKeys(storage, queue)
      keys.push(own.msgs, own.counter, own.idle)
      args.push(queue, this.#channel(own.channel), verdicts.map(Number).join(''))
    }
    const words = args.concat(bodies)
    const hasCommand = this.#commands.has('MQSTORE') && !(bodies[0]?.length > COMMAND_BODY_BYTES_MAX)
    const answer = hasCommand ? await this.#try('store', 'MQSTORE', keys, words) : null
    return (answer ?? (await this.#run('store', 'store', keys, words))) as (Buffer | number)[]
  }

  async forgetProducer(storage: string, producer: string): Promise<void> {
    await this.#call('forgetProducer', redis => redis.text<number>('HDEL', storageKeys(storage).meta, `p:${producer}`))
  }

  async read(storage: string, after: number, limit: number): Promise<ReadResult> {
    const { msgs, byTime } = storageKeys(storage)
    const last = await this.lastUid(storage)
    const through = Math.min(last, after + limit)
    if (through <= after) return { messages: [], through: after }
    const uids = Array.from({ length: through - after }, (_, i) => after + 1 + i)
    const records = await this.#call('read', redis => recordsOf(redis, msgs, uids.map(String)))
    const messages: StoredMessage[] = []
    const corrupt: CorruptRecord[] = []
    records.forEach((record, i) => {
      if (record === null) return
      try {
        messages.push({ uid: uids[i], ...storedRecord(`message ${uids[i]} of ${msgs}`, record) })
      } catch (error) {
        corrupt.push({ uid: uids[i], error: error as Error })
      }
    })
    if (corrupt.length > 0) return { messages, through, corrupt }
    if (messages.length > 0) return { messages, through }
    // A slice of nothing but expired messages: go on where the oldest one is, however far that lies.
    const [oldest] = await this.#call('read', redis => redis.text<string[]>('ZRANGE', byTime, '0', '0'))
    if (oldest === undefined) return { messages, through: last }
    return Number(oldest) > through + 1 ? this.read(storage, Number(oldest) - 1, limit) : { messages, through }
  }

  async lastUid(storage: string): Promise<number> {
    return Number(
      (await this.#call('lastUid', redis => redis.text<string | null>('GET', storageKeys(storage).counter))) ?? 0,
    )
  }

  async messageCount(storage: string): Promise<number> {
    return this.#call('messageCount', redis => redis.text<number>('HLEN', storageKeys(storage).msgs))
  }

  async declareQueue(storage: string, queue: string, settings: QueueSettings, from: 'start' | 'end'): Promise<boolean> {
    const { meta, queues, watermark, counter, channel } = storageKeys(storage)
    const keys = [meta, queues, watermark, counter]
    const args = [queue, JSON.stringify(settings), from, this.#channel(channel)]
    return (await this.#run('declareQueue', 'declare-queue', keys, args)) === 1
  }

  async destroyQueue(storage: string, queue: string): Promise<boolean> {
    const { meta, queues, watermark, channel } = storageKeys(storage)
    const keys = [meta, queues, watermark, ...ownKeys(storage, queue)]
    return (await this.#run('destroyQueue', 'destroy-queue', keys, [queue, this.#channel(channel)])) === 1
  }

  async listQueues(storage: string): Promise<QueueInfo[]> {
    const { queues, watermark } = storageKeys(storage)
    const [settings, marks] = await this.#call('listQueues', redis =>
      Promise.all([redis.text<string[]>('HGETALL', queues), redis.text<string[]>('HGETALL', watermark)]),
    )
    const watermarks = new Map(pairsOf(marks))
    return pairsOf(settings)
      .map(([name, text]) => ({
        name,
        settings: JSON.parse(text) as QueueSettings,
        watermark: Number(watermarks.get(name) ?? 0),
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  async enqueue(storage: string, batches: readonly EnqueueBatch[]): Promise<(EnqueueResult | undefined)[]> {
    const { meta, queues, watermark, counter: lastUid, byTime } = storageKeys(storage)
    const calls = batches.map(({ queue, from, to, accepted, offered = [] }): ScriptCall<QueueScript> => {
      const { msgs, counter, idle, channel } = queueKeys(storage, queue)
      const args: Argument[] = [queue, from, to, this.#channel(channel), samplesOf(offered)]
      for (const { uid, publishedUs, body } of accepted) args.push(uid, publishedUs, body)
      return { script: 'enqueue', keys: [meta, queues, watermark, msgs, counter, idle, lastUid, byTime], args }
    })
    const outcomes = await this.#call('enqueue', redis => SCRIPTS.runAll(redis, calls))
    if (outcomes.length > 0 && outcomes.every(({ error }) => error)) throw storageError('enqueue', outcomes[0].error!)
    return outcomes.map(({ reply, error }, i) => {
      if (error !== undefined)
        return { moved: false, watermark: batches[i].from, error: storageError('enqueue', error) }
      const [moved, mark] = reply as [number, Buffer]
      return moved < 0 ? undefined : { moved: moved === 1, watermark: Number(mark) }
    })
  }

  async fetch(storage: string, queue: string, count: number, confirms: readonly Receipt[] = []): Promise<FetchResult> {
    const { msgs, idle, consuming, deliveries } = queueKeys(storage, queue)
    let answer: FetchAnswer | null
    try {
      answer = this.#hasFetchFor(confirms) ? await this.#tryFetch(storage, queue, count, confirms) : null
    } catch (error) {
      if (confirms.length === 0 || !isCorruption(error)) throw error
      // The caller sends the confirms alone, and then meets the error with its next fetch.
      return { messages: [], returned: 0, dueInMs: 0 }
    }
    if (answer !== null) {
      return { ...fetchResult(msgs, answer), ...(confirms.length > 0 && { confirmed: allDone(confirms, answer) }) }
    }
    if (confirms.length === 0) {
      const { meta, queues } = storageKeys(storage)
      const keys = [meta, queues, msgs, idle, consuming, deliveries]
      return fetchResult(msgs, (await this.#run('fetch', 'fetch', keys, [queue, count])) as FetchAnswer)
    }
    const [settled, fetched] = await this.#settle(storage, queue, 'confirm', confirms, count)
    const confirmed = settleOutcomes(settled)
    // The fetch has failed. The caller tries again at once, and then gets the error.
    if (fetched === undefined) return { messages: [], returned: 0, dueInMs: 0, confirmed }
    return { ...fetchResult(msgs, fetched), confirmed }
  }

  async settle(
    storage: string,
    queue: string,
    step: SettleStep,
    receipts: readonly Receipt[],
  ): Promise<SettleOutcome[]> {
    const hasCommand = step === 'confirm' && this.#hasFetchFor(receipts)
    const answer = hasCommand ? await this.#tryFetch(storage, queue, 0, receipts) : null
    if (answer !== null) return allDone(receipts, answer)
    return settleOutcomes((await this.#settle(storage, queue, step, receipts, 0))[0])
  }

  #hasFetchFor(confirms: readonly Receipt[]): boolean {
    return this.#commands.has('MQFETCH') && confirms.every(({ fallbackCount }) => !fallbackCount)
  }

  #tryFetch(storage: string, queue: string, count: number, confirms: readonly Receipt[]): Promise<FetchAnswer | null> {
    const { meta, queues } = storageKeys(storage)
    const { msgs, idle, consuming, confirmed, deliveries } = queueKeys(storage, queue)
    const args: Argument[] = [queue, count]
    for (const { uid, receiptUs } of confirms) args.push(uid, receiptUs)
    const keys = [meta, queues, msgs, idle, consuming, confirmed, deliveries]
    return this.#try(confirms.length > 0 ? 'settle' : 'fetch', 'MQFETCH', keys, args) as Promise<FetchAnswer | null>
  }

  #settle(
    storage: string,
    queue: string,
    step: SettleStep,
    receipts: readonly Receipt[],
    fetchCount: number,
  ): Promise<[Buffer[], FetchAnswer?]> {
    const { meta, queues } = storageKeys(storage)
    const { msgs, idle, consuming, confirmed, dropped, deliveries, channel } = queueKeys(storage, queue)
    const args: Argument[] = [step, queue, this.#channel(channel), fetchCount]
    for (const receipt of receipts) args.push(receipt.uid, receiptText(receipt))
    const keys = [meta, queues, msgs, idle, consuming, confirmed, dropped, deliveries]
    return this.#run('settle', 'settle', keys, args) as Promise<[Buffer[], FetchAnswer?]>
  }

  async returnExpired(storage: string, queue: string, limit: number): Promise<number> {
    const { meta, queues } = storageKeys(storage)
    const { msgs, idle, consuming, deliveries, channel } = queueKeys(storage, queue)
    const keys = [meta, queues, msgs, idle, consuming, deliveries]
    return Number(await this.#run('returnExpired', 'return', keys, [queue, limit, this.#channel(channel)]))
  }

  async expireStorage(storage: string, policy: ExpirationPolicy, limit: number): Promise<StorageExpiry> {
    if (policy.kind === 'never') return { removed: 0, undistributed: 0 }
    const { meta, msgs, byTime, watermark } = storageKeys(storage)
    const args = [...policyWords(policy), limit]
    const answer = await this.#run('expireStorage', 'expire-storage', [meta, msgs, byTime, watermark], args)
    const [removed, undistributed] = answer as number[]
    return { removed, undistributed }
  }

  async expireQueue(
    storage: string,
    queue: string,
    policy: ExpirationPolicy,
    cursor: number,
    limit: number,
  ): Promise<QueueExpiry> {
    if (policy.kind === 'never') return { removed: 0, next: undefined }
    const keys = [storageKeys(storage).meta, ...ownKeys(storage, queue)]
    const args = [queue, ...policyWords(policy), cursor, limit]
    const [removed, next] = (await this.#run('expireQueue', 'expire-queue', keys, args)) as [number, Buffer]
    return { removed, next: Number(next) < 0 ? undefined : Number(next) }
  }

  async counts(storage: string, queue: string): Promise<QueueCounts> {
    const { msgs, idle, consuming, confirmed, dropped } = queueKeys(storage, queue)
    const keys = [msgs, idle, consuming, confirmed, dropped]
    const [total, ...states] = (await this.#run('counts', 'counts', keys, [])) as number[]
    return { total, idle: states[0], consuming: states[1], confirmed: states[2], dropped: states[3] }
  }

  async list(storage: string, queue: string, state: MessageState, limit: number): Promise<DeliveredMessage[]> {
    const keys = queueKeys(storage, queue)
    const members = await this.#call('list', redis =>
      redis.text<string[]>('ZRANGE', keys[state], '0', String(limit - 1), 'WITHSCORES'),
    )
    const uids = members.filter((_, i) => i % 2 === 0)
    const records = await this.#call('list', redis => recordsOf(redis, keys.msgs, uids))
    const earlier = await this.#call('list', redis => recordsOf(redis, keys.deliveries, uids))
    const current = state === 'idle' ? 0 : 1
    return records.flatMap((record, i) => {
      if (record === null) return []
      try {
        return [delivered(keys.msgs, Number(uids[i]), Number(members[2 * i + 1]), record, Number(earlier[i]) + current)]
      } catch {
        // A corrupt record is reported when it is fetched.
        return []
      }
    })
  }

  async subscribe(
    storage: string,
    queue: string | undefined,
    wake: (wake: Wake) => void,
  ): Promise<() => Promise<void>> {
    const { channel } = queue === undefined ? storageKeys(storage) : queueKeys(storage, queue)
    return this.#call('subscribe', () =>
      this.#channels.listen(this.#channel(channel), text => {
        if (queue !== undefined) wake({ kind: 'enqueued', queue })
        else if (text === 'queues') wake({ kind: 'queues' })
        else wake({ kind: 'stored', lastUid: /^\d+$/.test(text) ? Number(text) : undefined })
      }),
    )
  }

  async dispose(): Promise<void> {
    this.#channels.close()
    this.#connection?.close()
    this.#isDisposed = true
  }

  /** ioredis prefixes keys but not channels. */
  #channel(name: string): string {
    return this.#redis.keyPrefix + name
  }

  /**
   * Null if the script must decide. That also holds for a refusal: a script may still consume on a full server. A
   * corrupt page is final, because only the command reads all its pages before it writes.
   */
  async #try(
    operation: string,
    command: QueueCommand,
    keys: readonly string[],
    args: readonly Argument[],
  ): Promise<unknown> {
    try {
      return await this.#call(operation, redis => redis.sendWithCountedKeys(command, keys, args))
    } catch (error) {
      if (!(error instanceof StorageFailure) || error.uncertain || error.code === 'loading') throw error
      if (isCorruption(error)) throw error
      if (!UNAVAILABLE.test(error.cause.message)) return null
      this.#commands.delete(command)
      warnOfDenial(this, error.cause, SLOWER)
      return null
    }
  }

  #run(operation: string, script: QueueScript, keys: readonly string[], args: readonly Argument[]): Promise<unknown> {
    return this.#call(operation, redis => SCRIPTS.run(redis, script, keys, args))
  }

  async #call<T>(operation: string, request: (redis: Connection) => Promise<T>): Promise<T> {
    if (this.#isDisposed) throw new StorageFailure('other', operation, new Error('the backend was disposed of'))
    try {
      return await request(this.#redis)
    } catch (error) {
      throw storageError(operation, error as Error)
    }
  }
}

function isCorruption(error: unknown): boolean {
  return error instanceof StorageFailure && error.cause.message.startsWith('CORRUPT ')
}

/** In slices: one request for any number would hold the server, and has more arguments than a call may have. */
async function recordsOf(redis: Connection, key: string, uids: readonly string[]): Promise<(Buffer | null)[]> {
  const slices: Promise<(Buffer | null)[]>[] = []
  for (let from = 0; from < uids.length; from += RECORDS_PER_CALL) {
    slices.push(redis.send('HMGET', key, uids.slice(from, from + RECORDS_PER_CALL)))
  }
  return (await Promise.all(slices)).flat()
}

function ownKeys(storage: string, queue: string): string[] {
  const { msgs, counter, idle, consuming, confirmed, dropped, deliveries } = queueKeys(storage, queue)
  return [msgs, counter, idle, consuming, confirmed, dropped, deliveries]
}

function policyWords(policy: Exclude<ExpirationPolicy, { kind: 'never' }>): Argument[] {
  return policy.kind === 'after' ? ['after', Math.round(policy.seconds * 1e6)] : ['last', policy.count]
}

/** @param key the key of the queue's message bodies */
function fetchResult(key: string, [time, returned, leaseMs, dueInMs, ...rest]: FetchAnswer): FetchResult {
  const receiptUs = Number(time)
  const messages: DeliveredMessage[] = []
  const corrupt: (CorruptRecord & Receipt)[] = []
  for (let i = 0; i < rest.length; i += 3) {
    const record = rest[i + 1]
    if (record === null) continue
    try {
      messages.push(delivered(key, Number(rest[i]), receiptUs, record, (Number(rest[i + 2]) || 0) + 1))
    } catch (error) {
      corrupt.push({ uid: Number(rest[i]), receiptUs, error: error as Error })
    }
  }
  return { messages, corrupt, returned, leaseMs, dueInMs: dueInMs < 0 ? undefined : dueInMs }
}

function settleOutcomes([time, ...found]: Buffer[]): SettleOutcome[] {
  return found.map(bytes => {
    const text = bytes.toString()
    return text === 'done' ? { done: true, receiptUs: Number(time) } : { done: false, found: text as FoundState }
  })
}

function allDone(receipts: readonly Receipt[], [time]: FetchAnswer): SettleOutcome[] {
  const receiptUs = Number(time)
  return receipts.map(() => ({ done: true, receiptUs }))
}

function delivered(
  key: string,
  uid: number,
  receiptUs: number,
  record: Buffer,
  deliveryCount: number,
): DeliveredMessage {
  return { uid, receiptUs, deliveryCount, ...queuedRecord(`message ${uid} of ${key}`, record) }
}

function receiptText({ receiptUs, fallbackCount = 0, delayMs = 0, isUnseen = false }: Receipt): string {
  const isPlain = fallbackCount === 0 && delayMs === 0 && !isUnseen
  return isPlain ? String(receiptUs) : `${receiptUs} ${fallbackCount} ${delayMs} ${isUnseen ? 0 : 1}`
}

/** Messages stored together lie a microsecond apart, so the last of each such run stands for all of it. */
function samplesOf(messages: readonly StoredMessage[]): string {
  return messages
    .filter(({ publishedUs }, i) => messages[i + 1]?.publishedUs !== publishedUs + 1)
    .map(({ uid, publishedUs }) => `${uid}:${publishedUs}`)
    .join(' ')
}
