// Sends the XADDs of one client to one stream, so that a resend after a broken connection neither repeats nor reorders
// an entry.
//
// Invariants: (1) no more idempotent entries are unconfirmed than the stream remembers; (2) on a cluster, the entries
// in flight are all on one socket, or a single entry finds the way. ioredis would retry each of them at a random node.
// (3) The client's quit() overtakes no entry.

import type { Cluster } from 'ioredis'
import assert from 'node:assert'
import type { Argument, Connection } from '../common/connection.js'
import { warnOfDenial } from '../common/denials.js'
import { asError } from '../common/events.js'
import { CLOSED } from '../common/open-client.js'
import { pairsOf } from '../common/replies.js'
import { PendingSeries, SeriesEntry } from './add-series.js'
import type { SeriesResult } from './add-series.js'
import { delayQuit } from './delayed-quit.js'
import { isRefusal } from './error-kinds.js'
import { ResendQueue } from './resend-queue.js'
import type { Resendable, Sender } from './resend-queue.js'

interface Add extends Resendable {
  /** The arguments after the key. */
  readonly args: readonly Argument[]
  /** Why its last request has failed. */
  failure?: Error
  resolve(id: string): void
  reject(error: Error): void
}

const IN_FLIGHT_MAX = 1000
/** Redis' default for IDMP-MAXSIZE, which streams from Redis and from earlier releases keep. */
const DEFAULT_WINDOW = 100
const REDIRECTED = /^(MOVED|ASK|CLUSTERDOWN|TRYAGAIN) /
const UNCONFIRMED_RETRIES = 3

const queues = new WeakMap<Connection, Map<string, AddQueue>>()

/** Sends XADD with `args` after the key, and resolves with the entry's ID. */
export function sendAdd(connection: Connection, key: string, args: Argument[]): Promise<string> {
  if (args[0] === 'IDMP' || connection.isCluster || queues.get(connection)?.has(key)) {
    return new Promise((resolve, reject) =>
      queueOf(connection, key).push([{ args, resolve, reject, number: 0, slot: 0 }]),
    )
  }
  connection.shareWrite()
  return xadd(connection, key, args)
}

function xadd(connection: Connection, key: string, args: readonly Argument[]): Promise<string> {
  const send = (): Promise<string> => connection.text('XADD', key, args)
  return args[0] === 'IDMP' ? send() : connection.atMostOnce(send)
}

/** Sends one XADD for each list of arguments, and resolves once every entry has succeeded or failed. */
export function sendSeries(connection: Connection, key: string, commands: Argument[][]): Promise<SeriesResult> {
  return new Promise(resolve => {
    if (commands.length === 0) return resolve({ ids: [], failure: undefined })
    const series = new PendingSeries(commands.length, resolve)
    queueOf(connection, key).push(commands.map((args, index) => new SeriesEntry(args, series, index)))
  })
}

function queueOf(connection: Connection, key: string): AddQueue {
  const byKey = queues.get(connection) ?? newQueues(connection)
  if (!byKey.has(key)) byKey.set(key, new AddQueue(connection, key, () => byKey.delete(key)))
  return byKey.get(key)!
}

function newQueues(connection: Connection): Map<string, AddQueue> {
  const byKey = new Map<string, AddQueue>()
  queues.set(connection, byKey)
  delayQuit(connection.client, () => [...byKey.values()].flatMap(queue => queue.handedOver() ?? []))
  return byKey
}

class AddQueue implements Sender<Add> {
  /** Its failed entries are those that a node of a cluster did not take. */
  readonly #adds = new ResendQueue<Add>(this)
  #idempotentInFlight = 0
  /** The stream's IDMP-MAXSIZE, once the server has told it. */
  #window: number | undefined
  #hasAsked = false
  /** Where the entries in flight were sent. */
  #route: Connection | undefined
  /** Each call of quit() waits for the entries that had been pushed by then. */
  readonly #quits: { readonly pushed: number; readonly resume: () => void }[] = []

  constructor(
    private readonly connection: Connection,
    private readonly key: string,
    private readonly onEmpty: () => void,
  ) {}

  push(adds: readonly Add[]): void {
    for (const add of adds) this.#adds.push(add)
    this.#advance()
  }

  /** Resolves once a QUIT can no longer overtake the entries so far. Undefined if that is already so. */
  handedOver(): Promise<void> | undefined {
    const { pushed } = this.#adds
    return this.#held === 0 ? undefined : new Promise(resume => this.#quits.push({ pushed, resume }))
  }

  /** How many entries may still have to be sent. In a cluster, an entry in flight can be redirected. */
  get #held(): number {
    const { waiting, running, failed } = this.#adds
    return waiting + (this.connection.isCluster ? running + failed.length : 0)
  }

  #advance(): void {
    const adds = this.#adds
    adds.advance()
    if (adds.waiting > 0 && this.#idempotentInFlight > 0 && !this.#hasAsked) void this.#askWindow()
    while (this.#quits.length > 0 && this.#quits[0].pushed <= adds.pushed - this.#held) this.#quits.shift()!.resume()
    if (adds.running === 0) this.onEmpty()
  }

  idle(resent: Add | undefined): void {
    this.#route = (resent === undefined ? this.connection.primaryOf(this.key) : undefined) ?? this.connection
  }

  mayStart(add: Add): boolean {
    const { running } = this.#adds
    if (running === 0) return true
    if (this.#route!.isCluster || running >= IN_FLIGHT_MAX) return false
    // A call that fits the default does not wait for the server's figure, which would cost it a round trip.
    const assumed = (add.series?.length ?? 1) <= DEFAULT_WINDOW ? DEFAULT_WINDOW : 1
    return !isIdempotent(add) || this.#idempotentInFlight < (this.#window ?? assumed)
  }

  start(add: Add): void {
    const route = this.#route!
    assert(!route.isCluster || this.#adds.running === 1, 'a single entry finds the way')
    if (isIdempotent(add)) this.#idempotentInFlight++
    route.shareWrite()
    const succeed = (id: string): void => {
      // A node has refused earlier entries and taken this one, so those entries can no longer be added in order.
      if (this.#adds.failed.length > 0) for (const bounced of this.#adds.takeFailed()) this.#fail(bounced)
      add.resolve(id)
      this.#ended(add, false)
    }
    const sent = route.isCluster ? this.#search(add) : xadd(route, this.key, add.args)
    sent.then(succeed, thrown => {
      add.failure = asError(thrown)
      const mustResend = route !== this.connection && this.#mayResend(add, add.failure)
      if (!mustResend) this.#fail(add)
      this.#ended(add, mustResend)
    })
  }

  reject(add: Add, error: Error): void {
    add.reject(error)
  }

  /** Redis lacks XCFGGET. A denial fails no add, because only a burst would meet it. */
  async #askWindow(): Promise<void> {
    this.#hasAsked = true
    const reply = await this.connection.textWithKey<unknown[]>('XCFGGET', this.key).catch((error: Error) => {
      warnOfDenial(this.connection, error, `the producer assumes an idmpMaxsize of ${DEFAULT_WINDOW}`)
      return []
    })
    this.#window = Number(new Map(pairsOf(reply)).get('idmp-maxsize') ?? DEFAULT_WINDOW)
    if (this.#adds.running > 0) this.#advance()
  }

  /** Leaves the redirections and retries to the Cluster, which knows nothing of UNCONFIRMED. */
  async #search(add: Add): Promise<string> {
    for (let retries = 0; ; retries++) {
      try {
        return await xadd(this.connection, this.key, add.args)
      } catch (error) {
        if (!isIdempotent(add) || retries === UNCONFIRMED_RETRIES || !isUnconfirmed(error as Error)) throw error
      }
    }
  }

  /** Without idempotence, CLOSED means that the entry was never written. It then goes by the Cluster's rule. */
  #mayResend(add: Add, error: Error): boolean {
    if (REDIRECTED.test(error.message) || (isIdempotent(add) && isUnconfirmed(error))) return true
    const { retryDelayOnFailover = 0 } = (this.connection.client as Cluster).options
    return error.message === CLOSED && (isIdempotent(add) || retryDelayOnFailover > 0)
  }

  #fail(failed: Add): void {
    const error = failed.failure!
    if (failed.series !== undefined) failed.series.error ??= error
    failed.reject(error)
    if (isRefusal(error)) return
    // The entry may have been added. Later entries would push its ID out of the window before the caller can retry.
    for (const add of this.#adds.takeWaiting()) add.reject(error)
  }

  #ended(add: Add, mustResend: boolean): void {
    if (isIdempotent(add)) this.#idempotentInFlight--
    this.#adds.ended(add, mustResend)
    this.#advance()
  }
}

function isIdempotent({ args }: Add): boolean {
  return args[0] === 'IDMP'
}

function isUnconfirmed({ message }: Error): boolean {
  return message.startsWith('UNCONFIRMED ')
}
