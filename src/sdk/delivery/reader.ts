// Reads a group of one stream, or a prefix group from every primary. Each primary has its own connection and holds at
// most one batch, and the batches take turns, so a busy or failed shard does not hold up the others.

import { randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { hostname } from 'node:os'
import { UsageError } from '../../base/errors.js'
import type { Connection } from '../client/connection.js'
import { asError, Events } from '../client/events.js'
import type { RedisTarget } from '../client/redis-client.js'
import { Bell, doubledMs, pause } from '../client/waiting.js'
import { checkWhole } from './arguments.js'
import { Entry } from './entry.js'
import type { EntryOrigin } from './entry.js'
import { findPrimaries, refuseClusterNode, RenewedConnection } from './primaries.js'

export interface ReaderOptions {
  /** The reader opens its own connections with these settings. */
  readonly redis: RedisTarget
  readonly prefix: string
  readonly group: string
  /** Unique among the group's living consumers; made up when left out. */
  readonly consumer?: string
  /** The most entries to fetch ahead, shared among the primaries with at least one each (16). ACKWAIT runs for them. */
  readonly count?: number
  /** How often to look for new primaries in a cluster (2,000). A failed read also causes a look. */
  readonly refreshMs?: number
}

/** One stream, or all streams under a prefix. */
export type Source =
  { readonly key: string; readonly prefix?: never } | { readonly prefix: string; readonly key?: never }

type SourceOptions = Omit<ReaderOptions, 'prefix'> & Source

export interface ReaderEvents {
  /** A request failed. The reader goes on. */
  error: Error
}

type ReadReply = [key: Buffer, entries: [id: Buffer, fields: Buffer[] | null][]][] | null

interface Batch {
  /** The next one is last. */
  readonly entries: Entry[]
  readonly taken: () => void
}

export const COUNT_MAX = 10_000
export const REFRESH_MS = 2000
/** Bounds the time that close() waits for a read. */
const BLOCK_MS = 1000
const CLOSE_MS = 5000
const RETRY_FIRST_MS = 50
const RETRY_MAX_MS = 1000
const REFRESH_GAP_MS = 250
const REFRESH_MAX_MS = 3_600_000

/** @throws UsageError */
export function checkSource({ redis, key, prefix, group, consumer = '' }: SourceOptions): void {
  if (redis === undefined) throw new UsageError('redis is required')
  if ((key === undefined) === (prefix === undefined)) throw new UsageError('expected either a key or a prefix')
  if ([key ?? prefix, group, consumer].some(name => typeof name !== 'string')) {
    throw new UsageError('the prefix or key, group and consumer must be strings')
  }
}

export class Reader extends Events<ReaderEvents> implements AsyncIterable<Entry> {
  readonly consumer: string
  readonly #options: SourceOptions
  readonly #holdMs: number
  readonly #count: number
  readonly #origin: EntryOrigin
  readonly #stopping = new AbortController()
  readonly #closed = new AbortController()
  readonly #suspicion = new Bell()
  readonly #demand = new Bell()
  /** By address. A loop ends once the slot map no longer lists its node. */
  readonly #loops = new Map<string, { readonly connection: RenewedConnection; readonly ended: Promise<void> }>()
  #primaries: ReadonlyMap<string, RedisTarget> = new Map()
  readonly #batches: Batch[] = []
  readonly #takers: ((entry: Entry | undefined) => void)[] = []
  #isStarted = false
  #stopped: Promise<void> | undefined

  /**
   * It reads from the first call of next().
   * @param holdMs unless it is Infinity, the reader fetches only for calls that wait, and after so long gives back what
   * none of them took
   * @throws UsageError
   */
  constructor(options: SourceOptions, holdMs: number) {
    super()
    const { redis, group, count = 16, refreshMs = REFRESH_MS } = options
    const { consumer = `${hostname()}-${process.pid}-${randomUUID().slice(0, 8)}` } = options
    checkSource(options)
    checkWhole('count', count, COUNT_MAX)
    checkWhole('refreshMs', refreshMs, REFRESH_MAX_MS)
    setMaxListeners(0, this.#stopping.signal, this.#closed.signal)
    this.consumer = consumer
    this.#options = { ...options, refreshMs }
    this.#count = count
    this.#holdMs = holdMs
    this.#origin = { commands: new RenewedConnection(redis), group, consumer, closed: this.#closed.signal }
  }

  /** The one on which entries are acknowledged. */
  get connection(): Connection {
    return this.#origin.commands.current
  }

  /** Waits for an entry. Undefined once the reader is stopped. Calls may overlap. */
  next(): Promise<Entry | undefined> {
    if (this.#stopping.signal.aborted) return Promise.resolve(undefined)
    if (!this.#isStarted) this.#start()
    return new Promise(resolve => {
      this.#takers.push(resolve)
      this.#handOut()
      if (this.#takers.length > 0) this.#demand.ring()
    })
  }

  /** Leaving the loop does not close the reader. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Entry, void> {
    for (let entry = await this.next(); entry !== undefined; entry = await this.next()) yield entry
  }

  /** Ends reading, and gives back what was fetched ahead. Entries that were handed out can still be acknowledged. */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop())
  }

  /** As stop(), and closes the connections. */
  async close(): Promise<void> {
    await this.stop()
    this.#closed.abort()
    this.#origin.commands.close()
  }

  async #stop(): Promise<void> {
    this.#stopping.abort()
    for (const take of this.#takers.splice(0)) take(undefined)
    for (const { taken } of this.#batches.splice(0)) taken()
    const loops = [...this.#loops.values()]
    const ended = new AbortController()
    await Promise.race([Promise.all(loops.map(loop => loop.ended)), pause(CLOSE_MS, ended.signal)])
    ended.abort()
    for (const { connection } of loops) connection.close()
  }

  #start(): void {
    this.#isStarted = true
    // A cluster client finds the node of one key by itself.
    if (this.#origin.commands.current.isCluster && this.#options.key === undefined) void this.#followCluster()
    else this.#follow(new Map([['', this.#options.redis]]))
  }

  async #followCluster(): Promise<void> {
    const { signal } = this.#stopping
    while (!signal.aborted) {
      try {
        this.#follow(await findPrimaries(this.#origin.commands.current))
        await this.#suspicion.wait(this.#options.refreshMs! - REFRESH_GAP_MS, signal)
      } catch (error) {
        if (!signal.aborted) this.emit('error', asError(error))
      }
      await pause(REFRESH_GAP_MS, signal)
    }
  }

  #follow(primaries: ReadonlyMap<string, RedisTarget>): void {
    if (this.#stopping.signal.aborted) return
    this.#primaries = primaries
    for (const [address, target] of primaries) {
      if (this.#loops.has(address)) continue
      const connection = new RenewedConnection(target, BLOCK_MS)
      const ended = this.#readFrom(address, connection).finally(() => {
        this.#loops.delete(address)
        connection.close()
      })
      this.#loops.set(address, { connection, ended })
    }
  }

  async #readFrom(address: string, connection: RenewedConnection): Promise<void> {
    const { signal } = this.#stopping
    let isSuitable = this.#origin.commands.current.isCluster || this.#options.key !== undefined
    for (let failures = 0; !signal.aborted && this.#primaries.has(address);) {
      try {
        if (!isSuitable) await connection.request(refuseClusterNode)
        isSuitable = true
        if (this.#wanted === 0) await this.#demand.wait(BLOCK_MS, signal)
        else await this.#offer(await this.#read(connection))
        failures = 0
      } catch (error) {
        if (signal.aborted) return
        this.emit('error', asError(error))
        this.#suspicion.ring()
        await pause(doubledMs(++failures, RETRY_FIRST_MS, RETRY_MAX_MS), signal)
      }
    }
  }

  /** How many entries to ask the primaries for. */
  get #wanted(): number {
    return this.#holdMs === Infinity ? this.#count : Math.min(this.#count, this.#takers.length)
  }

  async #read(connection: RenewedConnection): Promise<Entry[]> {
    const origin = this.#origin
    const { key, prefix } = this.#options
    const names = [origin.group, origin.consumer]
    const limits = ['COUNT', Math.ceil(this.#wanted / this.#primaries.size), 'BLOCK', BLOCK_MS]
    const reply = await connection.request(node =>
      key === undefined
        ? node.send<ReadReply>('XREADPREFIX', origin.commands.current.keyPrefix + prefix, names, limits)
        : node.send<ReadReply>('XREADGROUP', 'GROUP', names, limits, 'STREAMS', key, '>'),
    )
    return (reply ?? []).flatMap(([key, entries]) =>
      entries.map(([id, fields]) => new Entry(origin, key, id.toString(), fields ?? [])),
    )
  }

  /** Resolves when all entries are handed out or given back. */
  async #offer(entries: Entry[]): Promise<void> {
    entries.reverse()
    if (entries.length > 0 && !this.#stopping.signal.aborted) {
      let timer: NodeJS.Timeout | undefined
      await new Promise<void>(taken => {
        const batch = { entries, taken }
        this.#batches.push(batch)
        this.#handOut()
        if (entries.length > 0 && this.#holdMs < Infinity) timer = setTimeout(() => this.#withdraw(batch), this.#holdMs)
      })
      clearTimeout(timer)
    }
    const report = (error: unknown): void => this.emit('error', asError(error))
    await Promise.all(entries.reverse().map(entry => entry.nack({ mode: 'silent', delayMs: 0 }).catch(report)))
  }

  #withdraw(batch: Batch): void {
    const at = this.#batches.indexOf(batch)
    if (at >= 0) this.#batches.splice(at, 1)
    batch.taken()
  }

  #handOut(): void {
    while (this.#takers.length > 0 && this.#batches.length > 0) {
      const batch = this.#batches.shift()!
      this.#takers.shift()!(batch.entries.pop())
      if (batch.entries.length > 0) this.#batches.push(batch)
      else batch.taken()
    }
  }
}

export class PrefixReader extends Reader {
  /** It reads from the first call of next(). @throws UsageError */
  constructor(options: ReaderOptions) {
    super(options, Infinity)
  }
}
