// The way to the primary of a queue: over the application's client, or else over a connection like a worker's.
// Requests go only to a socket that is ready, so no client stores a request and sends it after its call has failed.

import type { Cluster, Redis } from 'ioredis'
import type { Connection } from '../../common/connection.js'
import { CLOSED, unconnected } from '../../common/open-client.js'
import { isRedisClient } from '../../common/redis-client.js'
import type { RedisTarget } from '../../common/redis-client.js'
import { requireMillrace } from '../../common/server-check.js'
import { isPassing, isRefusal } from '../error-kinds.js'
import { PATIENCE_MAX_MS, RenewedConnection } from '../renewed-connection.js'
import { OutageLimits, TIMED_OUT } from './outage-limits.js'

export type Send<Reply> = (connection: Connection) => Promise<Reply>

export function isRedirection({ message }: Error): boolean {
  return /^(MOVED|ASK) /.test(message)
}

export class QueueRoute {
  /** The client whose settings all connections of the queue copy. */
  readonly source: Redis | Cluster
  readonly limits: OutageLimits
  readonly isBorrowed: boolean
  #connection: RenewedConnection | undefined
  #node: Connection | undefined
  /** How often the node was left since the last answered call. Each time adds patience, for a slow link or disk. */
  #losses = 0
  #isMigrating = false
  #deferred: (() => void) | undefined

  /** Connects at the first find(). */
  constructor(
    target: RedisTarget,
    readonly key: string,
    private readonly onError: (error: Error) => void,
  ) {
    this.isBorrowed = isRedisClient(target)
    this.source = isRedisClient(target) ? (target as Redis | Cluster) : unconnected(target)
    this.limits = new OutageLimits(target, this.source)
  }

  /** Undefined while find() is due. It is the whole cluster if a request needs ioredis' redirections. */
  get node(): Connection | undefined {
    return this.#node?.client.status === 'ready' ? this.#node : undefined
  }

  get isReconnecting(): boolean {
    return this.#connection?.current.client.status === 'reconnecting'
  }

  /** Makes one attempt to reach the primary. @throws UsageError if that is no server for a JobQueue */
  async find(): Promise<void> {
    this.#connection ??= new RenewedConnection(this.source, () => PATIENCE_MAX_MS * Math.max(this.#losses, 1), 0, {
      isBorrowed: this.isBorrowed,
      key: this.key,
      retries: this.limits.retries,
      onError: this.onError,
    })
    this.#node = await this.#connection.request(async current => {
      const node = await this.#reach(current)
      await requireMillrace(node, this.key, 'JobQueue')
      return node
    })
  }

  async #reach(current: Connection): Promise<Connection> {
    if (!current.isCluster && current.client.status === 'ready') return current
    await current.sendWithKeys('XJOBINFO', [this.key]).catch((error: Error) => {
      // A refusal of the command itself is left for each call to meet.
      if (isPassing(error) || current.client.status !== 'ready') throw error
    })
    return (this.#isMigrating ? undefined : current.nodeOf(this.key)) ?? current
  }

  /** Sends to the primary, once. */
  send<Reply>(send: Send<Reply>): Promise<Reply> {
    this.flush()
    const { node } = this
    if (node === undefined) return Promise.reject(new Error(CLOSED))
    node.shareWrite()
    return this.#connection!.request(() => send(node))
  }

  /** Calls `send` at the end of this tick, or before the next request, so that the requests keep their order. */
  defer(send: () => void): void {
    this.flush()
    this.#deferred = send
    process.nextTick(this.flush)
  }

  readonly flush = (): void => {
    const send = this.#deferred
    this.#deferred = undefined
    send?.()
  }

  /** As send(), but a Cluster follows the redirections. */
  sendByClient<Reply>(send: Send<Reply>): Promise<Reply> {
    return this.#connection?.request(send) ?? Promise.reject(new Error(CLOSED))
  }

  /** Call when the server has answered a call. */
  answered(): void {
    this.#losses = 0
    this.#isMigrating = false
    if (this.#node?.isCluster) this.#node = undefined
  }

  /** Call after a transient failure. */
  leave(error: Error): void {
    if (this.#node !== undefined && !isRefusal(error)) this.#losses++
    this.#node = undefined
    this.#isMigrating ||= error.message.startsWith('ASK ')
    if (error.message === TIMED_OUT) this.#connection?.renew()
  }

  /** Whether a request that has failed like this may succeed after find(). */
  isTransient(error: Error): boolean {
    if (error instanceof TypeError || error instanceof RangeError) return false
    if (this.source.isCluster) return isPassing(error) || isRedirection(error)
    // Nothing moves the application's client away from a replica, except Sentinel.
    const isFixed = this.isBorrowed && !(this.source as Redis).options.sentinels
    return isPassing(error) && !(isFixed && error.message.startsWith('READONLY '))
  }

  /** Whether a transient failure of find() has reached a limit of the application. */
  endsWait(error: Error): boolean {
    return this.limits.endsWait(error, this.#connection?.current.client ?? this.source)
  }

  close(): void {
    this.#connection?.close()
    this.#node = undefined
  }
}
