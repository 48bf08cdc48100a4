// Reads a group of one stream, or a prefix group from every primary. Each primary has its own connection and loop, so
// a busy or failed shard does not hold up the others.

import { randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { hostname } from 'node:os'
import { UsageError } from '../../base/errors.js'
import type { Argument, Connection } from '../client/connection.js'
import type { RedisTarget } from '../client/redis-client.js'
import { Bell, doubledMs, pause, waitAtMost } from '../client/waiting.js'
import type { Answers } from './answers.js'
import { checkWhole } from './arguments.js'
import { Delivery } from './entry.js'
import type { Stream } from './entry.js'
import { findPrimaries, refuseClusterNode, RenewedConnection } from './primaries.js'

export interface ReaderOptions {
  /** The reader opens its own connections with these settings. */
  readonly redis: RedisTarget
  readonly prefix: string
  readonly group: string
  /** Unique among the group's living consumers; made up when left out. */
  readonly consumer?: string
  /** The most entries in one read, shared among the primaries with at least one each. ACKWAIT runs for them. */
  readonly count?: number
  /** How often to look for new primaries in a cluster (2,000). A failed read also causes a look. */
  readonly refreshMs?: number
}

/** One stream, or all streams under a prefix. */
export type Source =
  { readonly key: string; readonly prefix?: never } | { readonly prefix: string; readonly key?: never }

export type SourceOptions = Omit<ReaderOptions, 'prefix'> & Source

/** What the reads are for. */
export interface Sink {
  /** How many entries to ask all primaries for. After 0, the reads wait for wake(). */
  wanted(): number
  /** The next read of that primary waits for the result. @param sentMs when the read was sent */
  take(deliveries: Delivery[], sentMs: number): Promise<void> | void
}

type ReadReply = [key: Buffer, entries: [id: Buffer, fields: Buffer[] | null, number?: number, flags?: number][]][]

export const COUNT_MAX = 10_000
export const REFRESH_MS = 2000
/** Bounds the time that stop() waits for a read. */
export const BLOCK_MS = 1000
const BRIEF_BLOCK_MS = 20
const STOP_MS = 5000
const RETRY_FIRST_MS = 50
const RETRY_MAX_MS = 1000
const REFRESH_GAP_MS = 250
const REFRESH_MAX_MS = 3_600_000
/** How long a primary that does not know WITHDELIVERY is read without that option. */
const PLAIN_MS = 10_000

/** @throws UsageError */
export function checkSource(options: SourceOptions): void {
  const { redis, key, prefix, group, consumer = '', count = 1, refreshMs = REFRESH_MS } = options
  if (redis === undefined) throw new UsageError('redis is required')
  if ((key === undefined) === (prefix === undefined)) throw new UsageError('expected either a key or a prefix')
  if ([key ?? prefix, group, consumer].some(name => typeof name !== 'string')) {
    throw new UsageError('the prefix or key, group and consumer must be strings')
  }
  checkWhole('count', count, COUNT_MAX)
  checkWhole('refreshMs', refreshMs, REFRESH_MAX_MS)
}

export function newConsumerName(): string {
  return `${hostname()}-${process.pid}-${randomUUID().slice(0, 8)}`
}

export class Reads {
  readonly #options: SourceOptions
  readonly #answers: Answers
  readonly #sink: Sink
  readonly #stopping = new AbortController()
  readonly #suspicion = new Bell()
  readonly #demand = new Bell()
  /** By address. A loop ends once the slot map no longer lists its node. */
  readonly #loops = new Map<string, { readonly connection: RenewedConnection; readonly ended: Promise<void> }>()
  readonly #inFlight = new Set<Promise<unknown>>()
  #primaries: ReadonlyMap<string, RedisTarget> = new Map()
  #briefUntilMs = 0

  constructor(options: SourceOptions, answers: Answers, sink: Sink) {
    this.#options = options
    this.#answers = answers
    this.#sink = sink
    setMaxListeners(0, this.#stopping.signal)
  }

  get isStopped(): boolean {
    return this.#stopping.signal.aborted
  }

  start(): void {
    // A cluster client finds the node of one key by itself.
    if (this.#answers.commands.current.isCluster && this.#options.key === undefined) void this.#followCluster()
    else this.#follow(new Map([['', this.#options.redis]]))
  }

  wake(): void {
    this.#demand.ring()
  }

  /** Resolves when the reads in flight have ended. The next ones block only briefly, for the sake of a further call. */
  async settled(): Promise<void> {
    this.#briefUntilMs = Infinity
    await Promise.allSettled(this.#inFlight)
  }

  /** Reads one entry of that stream for the sink, without blocking. */
  async readOne({ key }: Stream): Promise<void> {
    const { commands, group, consumer } = this.#answers
    const before = ['GROUP', group, consumer, 'COUNT', 1, 'WITHDELIVERY', 'STREAMS']
    const sentMs = performance.now()
    const reply = await this.#watch(
      commands.request(node => node.sendAround<ReadReply>('XREADGROUP', before, key, '>')),
    )
    await this.#sink.take(this.#deliveriesOf(reply), sentMs)
  }

  /** The sink still gets what the reads in flight bring. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    const loops = [...this.#loops.values()]
    await waitAtMost(Promise.allSettled([...loops.map(loop => loop.ended), ...this.#inFlight]), STOP_MS)
    for (const { connection } of loops) connection.close()
  }

  async #followCluster(): Promise<void> {
    const { signal } = this.#stopping
    while (!signal.aborted) {
      try {
        this.#follow(await findPrimaries(this.#answers.commands.current))
        await this.#suspicion.wait((this.#options.refreshMs ?? REFRESH_MS) - REFRESH_GAP_MS, signal)
      } catch (error) {
        if (!signal.aborted) this.#answers.report(error)
      }
      await pause(REFRESH_GAP_MS, signal)
    }
  }

  #follow(primaries: ReadonlyMap<string, RedisTarget>): void {
    if (this.isStopped) return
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
    let isSuitable = this.#answers.commands.current.isCluster || this.#options.key !== undefined
    let plainUntilMs = 0
    for (let failures = 0; !signal.aborted && this.#primaries.has(address);) {
      const sentMs = performance.now()
      const isPlain = sentMs < plainUntilMs
      try {
        if (!isSuitable) await connection.request(refuseClusterNode)
        isSuitable = true
        const count = Math.ceil(this.#sink.wanted() / this.#primaries.size)
        if (count === 0) await this.#demand.wait(BLOCK_MS, signal)
        else {
          const reply = await this.#watch(connection.request(node => this.#read(node, count, isPlain, sentMs)))
          await this.#sink.take(this.#deliveriesOf(reply), sentMs)
        }
        failures = 0
      } catch (error) {
        if (signal.aborted) return
        const lacksOption = !isPlain && (error as Error).message.startsWith('ERR syntax')
        // After any other failure, the server may come back upgraded.
        plainUntilMs = lacksOption ? performance.now() + PLAIN_MS : 0
        if (lacksOption) continue
        this.#answers.report(error)
        this.#suspicion.ring()
        await pause(doubledMs(++failures, RETRY_FIRST_MS, RETRY_MAX_MS), signal)
      }
    }
  }

  #read(node: Connection, count: number, isPlain: boolean, nowMs: number): Promise<ReadReply | null> {
    const { commands, group, consumer } = this.#answers
    const { key, prefix } = this.#options
    if (this.#briefUntilMs === Infinity) this.#briefUntilMs = nowMs + BLOCK_MS
    const blockMs = nowMs < this.#briefUntilMs ? BRIEF_BLOCK_MS : BLOCK_MS
    const args: Argument[] = [group, consumer, 'COUNT', count, 'BLOCK', blockMs, ...(isPlain ? [] : ['WITHDELIVERY'])]
    if (key === undefined) return node.send('XREADPREFIX', commands.current.keyPrefix + prefix, args)
    return node.send('XREADGROUP', 'GROUP', args, 'STREAMS', key, '>')
  }

  #watch<Reply>(read: Promise<Reply>): Promise<Reply> {
    const watched = read.finally(() => this.#inFlight.delete(watched))
    this.#inFlight.add(watched)
    return watched
  }

  #deliveriesOf(reply: ReadReply | null): Delivery[] {
    const answers = this.#answers
    const prefixBytes = Buffer.byteLength(answers.commands.current.keyPrefix)
    const nowMs = performance.now()
    const deliveries: Delivery[] = []
    for (const [key, entries] of reply ?? []) {
      const stream = { key, identity: key.toString('latin1'), name: key.toString('utf8', prefixBytes) }
      for (const [id, fields, number = 0, flags = 0] of entries) {
        deliveries.push(new Delivery(answers, stream, id.toString('latin1'), fields ?? [], number, flags, nowMs))
      }
    }
    return deliveries
  }
}
