// Sends the XADDs of one client to one stream, so that a resend after a broken connection neither repeats nor reorders
// an entry.
//
// Invariants: (1) entries are sent in the order of their calls; (2) no more idempotent entries are unconfirmed than the
// stream remembers; (3) on a cluster, the entries in flight are all on one socket, or a single entry finds the way.
// ioredis would retry each of them at a random node. (4) The client's quit() overtakes no entry.

import type { Cluster } from 'ioredis'
import { assert } from '../../base/assert.js'
import type { Argument, Connection } from '../client/connection.js'
import { asError } from '../client/events.js'
import { CLOSED } from '../client/open-client.js'
import { pairsOf } from '../client/replies.js'
import { PendingSeries, SeriesEntry } from './add-series.js'
import type { Series, SeriesResult } from './add-series.js'
import { delayQuit } from './delayed-quit.js'
import { isRefusal } from './errors.js'

interface Add {
  /** The arguments after the key. */
  readonly args: readonly Argument[]
  readonly series?: Series
  resolve(id: string): void
  reject(error: Error): void
}

const IN_FLIGHT_MAX = 1000
/** The server's default for IDMP-MAXSIZE. */
const DEFAULT_WINDOW = 100
const REDIRECTED = /^(MOVED|ASK|CLUSTERDOWN|TRYAGAIN) /
const UNCONFIRMED_RETRIES = 3

const queues = new WeakMap<Connection, Map<string, AddQueue>>()

/** Sends XADD with `args` after the key, and resolves with the entry's ID. */
export function sendAdd(connection: Connection, key: string, args: Argument[]): Promise<string> {
  if (args[0] === 'IDMP' || connection.isCluster || queues.get(connection)?.has(key)) {
    return new Promise((resolve, reject) => queueOf(connection, key).push([{ args, resolve, reject }]))
  }
  connection.shareWrite()
  return connection.text('XADD', key, args)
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

class AddQueue {
  /** The entries from `#next` on are unsent. */
  #adds: Add[] = []
  #next = 0
  #inFlight = 0
  #idempotentInFlight = 0
  /** The stream's IDMP-MAXSIZE, once the server has told it. */
  #window: number | undefined
  #hasAsked = false
  /** Where the entries in flight were sent. */
  #route: Connection | undefined
  /** The entries that a node of a cluster did not take. They are sent again once nothing is in flight. */
  #bounced: { readonly add: Add; readonly error: Error }[] = []
  #pushed = 0
  /** Each call of quit() waits for the entries that had been pushed by then. */
  readonly #quits: { readonly pushed: number; readonly resume: () => void }[] = []

  constructor(
    private readonly connection: Connection,
    private readonly key: string,
    private readonly onEmpty: () => void,
  ) {}

  push(adds: readonly Add[]): void {
    for (const add of adds) this.#adds.push(add)
    this.#pushed += adds.length
    this.#advance()
  }

  /** Resolves once a QUIT can no longer overtake the entries so far. Undefined if that is already so. */
  handedOver(): Promise<void> | undefined {
    return this.#held === 0 ? undefined : new Promise(resume => this.#quits.push({ pushed: this.#pushed, resume }))
  }

  /** How many entries may still have to be sent. In a cluster, an entry in flight can be redirected. */
  get #held(): number {
    return this.#adds.length - this.#next + (this.connection.isCluster ? this.#inFlight + this.#bounced.length : 0)
  }

  #advance(): void {
    if (this.#inFlight === 0) this.#chooseRoute()
    while (this.#next < this.#adds.length) {
      const add = this.#adds[this.#next]
      if (add.series?.error !== undefined) add.reject(add.series.error)
      else if (this.#hasRoomFor(add)) this.#send(add)
      else break
      this.#next++
    }
    if (this.#next < this.#adds.length && this.#idempotentInFlight > 0 && !this.#hasAsked) void this.#askWindow()
    if (this.#next > this.#adds.length / 2) this.#adds = this.#takeUnsent()
    while (this.#quits.length > 0 && this.#quits[0].pushed <= this.#pushed - this.#held) this.#quits.shift()!.resume()
    if (this.#inFlight === 0) this.onEmpty()
  }

  #chooseRoute(): void {
    const mustSearch = this.#bounced.length > 0
    if (mustSearch) this.#adds = [...this.#bounced.splice(0).map(({ add }) => add), ...this.#takeUnsent()]
    this.#route = (mustSearch ? undefined : this.connection.primaryOf(this.key)) ?? this.connection
  }

  #takeUnsent(): Add[] {
    const unsent = this.#adds.slice(this.#next)
    this.#adds = []
    this.#next = 0
    return unsent
  }

  #hasRoomFor(add: Add): boolean {
    if (this.#inFlight === 0) return true
    if (this.#route!.isCluster || this.#bounced.length > 0 || this.#inFlight >= IN_FLIGHT_MAX) return false
    // A call that fits the default does not wait for the server's figure, which would cost it a round trip.
    const assumed = (add.series?.length ?? 1) <= DEFAULT_WINDOW ? DEFAULT_WINDOW : 1
    return !isIdempotent(add) || this.#idempotentInFlight < (this.#window ?? assumed)
  }

  /** A user may lack the permission for XCFGGET, and Redis lacks the command. */
  async #askWindow(): Promise<void> {
    this.#hasAsked = true
    const reply = await this.connection.textWithKey<unknown[]>('XCFGGET', this.key).catch(() => [])
    this.#window = Number(new Map(pairsOf(reply)).get('idmp-maxsize') ?? DEFAULT_WINDOW)
    if (this.#inFlight > 0) this.#advance()
  }

  #send(add: Add): void {
    const route = this.#route!
    assert(!route.isCluster || this.#inFlight === 0, 'a single entry finds the way')
    assert(this.#bounced.length === 0, 'no entry overtakes an entry that will be sent again')
    this.#count(add, 1)
    route.shareWrite()
    const succeed = (id: string): void => {
      // A node has refused earlier entries and taken this one, so those entries can no longer be added in order.
      for (const bounced of this.#bounced.splice(0)) this.#fail(bounced.add, bounced.error)
      add.resolve(id)
      this.#ended(add)
    }
    const sent = route.isCluster ? this.#search(add) : route.text<string>('XADD', this.key, add.args)
    sent.then(succeed, thrown => {
      const error = asError(thrown)
      if (route !== this.connection && this.#mayResend(add, error)) this.#bounced.push({ add, error })
      else this.#fail(add, error)
      this.#ended(add)
    })
  }

  /** Leaves the redirections and retries to the Cluster, which knows nothing of UNCONFIRMED. */
  async #search(add: Add): Promise<string> {
    for (let retries = 0; ; retries++) {
      try {
        return await this.connection.text('XADD', this.key, add.args)
      } catch (error) {
        if (!isIdempotent(add) || retries === UNCONFIRMED_RETRIES || !isUnconfirmed(error as Error)) throw error
      }
    }
  }

  /** An entry without idempotence is sent again only where the application's Cluster would do so. */
  #mayResend(add: Add, error: Error): boolean {
    if (REDIRECTED.test(error.message) || (isIdempotent(add) && isUnconfirmed(error))) return true
    const { retryDelayOnFailover = 0 } = (this.connection.client as Cluster).options
    return error.message === CLOSED && (isIdempotent(add) || retryDelayOnFailover > 0)
  }

  #fail(failed: Add, error: Error): void {
    if (failed.series !== undefined) failed.series.error ??= error
    failed.reject(error)
    if (isRefusal(error)) return
    // The entry may have been added. Later entries would push its ID out of the window before the caller can retry.
    for (const add of this.#takeUnsent()) add.reject(error)
  }

  #ended(add: Add): void {
    this.#count(add, -1)
    this.#advance()
  }

  #count(add: Add, change: number): void {
    this.#inFlight += change
    if (isIdempotent(add)) this.#idempotentInFlight += change
  }
}

function isIdempotent({ args }: Add): boolean {
  return args[0] === 'IDMP'
}

function isUnconfirmed({ message }: Error): boolean {
  return message.startsWith('UNCONFIRMED ')
}
