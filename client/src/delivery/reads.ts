// Reads a group of one stream, or a prefix group from every primary. Each primary has its own connection and loop, so
// a busy or failed shard does not hold up the others.

import { setMaxListeners } from 'node:events'
import type { Argument, Connection } from '../common/connection.js'
import type { RedisTarget } from '../common/redis-client.js'
import { requireMillrace } from '../common/server-check.js'
import { Bell, doubledMs, pause, waitAtMost } from '../common/waiting.js'
import type { Answers } from './answers.js'
import { Unconfirmed } from './delivery.js'
import type { Delivery, Stream } from './delivery.js'
import { isRefusal } from './error-kinds.js'
import { Intake } from './intake.js'
import type { ReadReply } from './intake.js'
import type { Leases } from './leases.js'
import { clientOfPrimary, findPrimaries, reachPrimary } from './primaries.js'
import { RenewedConnection } from './renewed-connection.js'
import { RoundTripProbe, sliceMsFor } from './time-slice.js'
import { REFRESH_MS } from './worker-options.js'
import type { AnyWorkerOptions } from './worker-options.js'

/** Decides how much is read, and receives the deliveries. */
export interface Sink {
  /** How many entries to request from all primaries together. After 0, the reads wait for wake(). */
  wanted(): number
  /** The QUANTUM of a prefix read. */
  quantum(): number
  /** How many last attempts could start at once. */
  lastAttempts(): number
  /** @param sentMs when the read was sent */
  take(deliveries: Delivery[], sentMs: number): void
}

/** Bounds the time that stop() waits for a read. */
export const BLOCK_MS = 1000
const BRIEF_BLOCK_MS = 20
const STOP_MS = 5000
const RETRY_FIRST_MS = 50
const RETRY_MAX_MS = 1000
/** ioredis takes several milliseconds to store a slot map, and a reader of one key misses no job without a new one. */
const KEY_REFRESH_MS = 10_000
const REFRESH_GAP_MS = 250
/** The MAXSIZE of a read. The server limits XREADPREFIX to half of this by itself. */
const READ_BYTES_MAX = 16 << 20
/** A primary is not read while so many of its outcomes, or outcomes of this size, are unconfirmed. */
const UNCONFIRMED_MAX = 1000
const UNCONFIRMED_BYTES_MAX = 32 << 20

export class Reads {
  readonly #options: AnyWorkerOptions
  readonly #answers: Answers
  readonly #sink: Sink
  readonly #intake: Intake
  readonly #confirmation = new Bell()
  readonly #stopping = new AbortController()
  readonly #suspicion = new Bell()
  readonly #demand = new Bell()
  /** By address. A loop ends once the slot map no longer lists its node. */
  readonly #loops = new Map<string, { readonly connection: RenewedConnection; readonly ended: Promise<void> }>()
  readonly #inFlight = new Set<Promise<unknown>>()
  #primaries: ReadonlyMap<string, RedisTarget> = new Map()
  #briefUntilMs = 0

  constructor(options: AnyWorkerOptions, answers: Answers, leases: Leases, sink: Sink) {
    this.#intake = new Intake(answers, leases, options.key !== undefined)
    this.#options = options
    this.#answers = answers
    this.#sink = sink
    setMaxListeners(0, this.#stopping.signal)
  }

  get isStopped(): boolean {
    return this.#stopping.signal.aborted
  }

  start(): void {
    const { isCluster } = this.#commands.current
    // A cluster client finds the node of one key by itself.
    if (!isCluster || this.#options.key !== undefined) this.#follow(new Map([['', this.#options.redis]]))
    if (isCluster) void this.#followCluster()
  }

  wake(): void {
    this.#demand.ring()
  }

  /** Lets the reads go on that wait for the confirmation of outcomes. */
  confirmed(): void {
    this.#confirmation.ring()
  }

  /** Resolves when the reads in flight have ended. The next reads block only briefly, so that another call is quick. */
  async settled(): Promise<void> {
    this.#briefUntilMs = Infinity
    await Promise.allSettled(this.#inFlight)
  }

  /** Reads one entry of the given stream for the sink, without blocking. */
  async readOne({ key, unconfirmed }: Stream): Promise<void> {
    if (isBehind(unconfirmed)) return
    const { group, consumer, hasJobOptions } = this.#answers.commands
    const before = [
      'GROUP',
      group,
      consumer,
      'COUNT',
      1,
      'WITHDELIVERY',
      ...(hasJobOptions ? ['WITHADDED'] : []),
      'STREAMS',
    ]
    return this.#receive(this.#commands, unconfirmed, node => node.sendAround('XREADGROUP', before, key, '>'))
  }

  /** The sink still gets the results of the reads in flight. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    const loops = [...this.#loops.values()]
    const ended = Promise.allSettled([...loops.map(loop => loop.ended), ...this.#inFlight])
    const returnOrphans = (): Promise<void> => this.#intake.returnOrphans()
    // The fault that lost a read may have silenced the commands' connection too, which a failed request replaces.
    await waitAtMost(ended.then(returnOrphans).catch(returnOrphans), STOP_MS)
    for (const { connection } of loops) connection.close()
  }

  get #commands(): RenewedConnection {
    return this.#answers.commands.connection
  }

  /** A reader of one key needs the slot map too, so that it knows other nodes when its primary fails. */
  async #followCluster(): Promise<void> {
    const { signal } = this.#stopping
    const { key, refreshMs = key === undefined ? REFRESH_MS : KEY_REFRESH_MS } = this.#options
    while (!signal.aborted) {
      try {
        const primaries = await findPrimaries(this.#commands.current)
        if (key === undefined) this.#follow(primaries)
        await this.#suspicion.wait(refreshMs - REFRESH_GAP_MS, signal)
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
      const connection = new RenewedConnection(target, () => this.#commands.patienceMs, BLOCK_MS)
      const ended = this.#readFrom(address, connection).finally(() => {
        this.#loops.delete(address)
        connection.close()
      })
      this.#loops.set(address, { connection, ended })
    }
  }

  async #readFrom(address: string, connection: RenewedConnection): Promise<void> {
    const { signal } = this.#stopping
    const { key } = this.#options
    const unconfirmed = new Unconfirmed()
    // The start has heard from only one shard of a prefix.
    let isChecked = !this.#commands.current.isCluster || key !== undefined
    const probe = new RoundTripProbe(() => connection.request(node => reachPrimary(node, key, address)), unconfirmed)
    for (let failures = 0; !signal.aborted && this.#primaries.has(address);) {
      const shape = this.#shapeArguments(unconfirmed)
      try {
        if (!isChecked) await connection.request(node => requireMillrace(node, '', 'Worker'))
        isChecked = true
        // A handshake takes several iterations of the event loop, which handlers could delay beyond ACKWAIT.
        if (clientOfPrimary(this.#commands.current, key, address)?.status !== 'ready') {
          await this.#commands.request(current => reachPrimary(current, key, address))
        }
        if (this.#intake.isSearchDue) await this.#intake.returnOrphans()
        if (shape.length > 0 && probe.isDue(this.#sink.wanted())) await probe.send()
        const count = signal.aborted ? 0 : Math.ceil(this.#sink.wanted() / this.#primaries.size)
        if (count === 0) await this.#demand.wait(BLOCK_MS, signal)
        else if (isBehind(unconfirmed)) await this.#confirmation.wait(BLOCK_MS, signal)
        else await this.#receive(connection, unconfirmed, node => this.#read(node, count, shape))
        failures = 0
      } catch (error) {
        if (signal.aborted) return
        unconfirmed.quickestMs = Infinity
        this.#answers.report(error)
        this.#suspicion.ring()
        await pause(doubledMs(++failures, RETRY_FIRST_MS, RETRY_MAX_MS), signal)
      }
    }
  }

  #shapeArguments({ quickestMs }: Unconfirmed): Argument[] {
    const quantum = this.#sink.quantum()
    const turns = quantum > 1 && this.#options.key === undefined ? ['QUANTUM', quantum] : []
    // A slice would keep a batch from filling.
    return this.#options.batch === undefined ? [...turns, 'TIMESLICE', sliceMsFor(quickestMs)] : turns
  }

  #read(node: Connection, count: number, shape: readonly Argument[]): Promise<ReadReply> {
    const { group, consumer, hasJobOptions } = this.#answers.commands
    const nowMs = performance.now()
    const { key, prefix } = this.#options
    if (this.#briefUntilMs === Infinity) this.#briefUntilMs = nowMs + BLOCK_MS
    const blockMs = nowMs < this.#briefUntilMs ? BRIEF_BLOCK_MS : BLOCK_MS
    const args: Argument[] = [group, consumer, 'COUNT', count, 'BLOCK', blockMs, 'WITHDELIVERY', ...shape]
    if (key === undefined) return node.send('XREADPREFIX', this.#commands.current.keyPrefix + prefix, args)
    if (hasJobOptions) args.push('WITHADDED', 'LASTATTEMPTS', this.#sink.lastAttempts())
    return node.send('XREADGROUP', 'GROUP', args, 'MAXSIZE', READ_BYTES_MAX, 'STREAMS', key, '>')
  }

  /** Sends one read, and hands its deliveries to the sink. */
  async #receive(
    connection: RenewedConnection,
    unconfirmed: Unconfirmed,
    send: (node: Connection) => Promise<ReadReply>,
  ): Promise<void> {
    const { key } = this.#options
    const sentMs = performance.now()
    const read = connection.request(send, late => this.#intake.returnLate(late, unconfirmed))
    const admitted = read.then(reply => this.#intake.admit(reply, unconfirmed, sentMs))
    this.#inFlight.add(admitted)
    let deliveries: Delivery[]
    try {
      deliveries = await admitted
    } catch (error) {
      // The server may keep a blocked read until its timeout, and deliver to it even after the failure.
      if (key !== undefined && !isRefusal(error as Error)) this.#intake.lost(key, unconfirmed, sentMs, BLOCK_MS)
      throw error
    } finally {
      this.#inFlight.delete(admitted)
    }
    this.#sink.take(deliveries, sentMs)
  }
}

/** A consumer that cannot acknowledge stops reading, because each further job might run twice. */
function isBehind({ count, bytes, overdue }: Unconfirmed): boolean {
  return overdue > 0 || count >= UNCONFIRMED_MAX || bytes >= UNCONFIRMED_BYTES_MAX
}
