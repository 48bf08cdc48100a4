// The ioredis options with which an application limits the wait of a queue's calls. ioredis' defaults set no limit.

import type { Cluster, Redis, RedisOptions } from 'ioredis'
import type { RetryOptions } from '../../common/open-client.js'
import { isRedisClient } from '../../common/redis-client.js'
import type { RedisClient, RedisTarget } from '../../common/redis-client.js'

/** The text that ioredis itself uses. */
export const TIMED_OUT = 'Command timed out'
/** ioredis' default for `maxRetriesPerRequest`. A client does not tell whether the application has chosen it. */
const DEFAULT_RETRIES = 20
const OUT_OF_RETRIES = 'Reached the max retries per request limit'
const UNAVAILABLE = /^(CLUSTERDOWN|UNCONFIRMED|NOREPLICAS|LOADING|MASTERDOWN|BUSY) /

export class OutageLimits {
  /** How long a call may wait while the server answers no call. */
  readonly timeoutMs: number
  /** Calls wait for an attempt to connect, but not for the next one. */
  readonly failsFast: boolean
  /** What the queue's own client takes over from the application's options. */
  readonly retries: RetryOptions = {}
  readonly #isBorrowed: boolean

  /** @param client has the options of `target` */
  constructor(target: RedisTarget, client: Redis | Cluster) {
    this.#isBorrowed = isRedisClient(target)
    const given = (this.#isBorrowed || typeof target === 'string' ? {} : target) as RedisOptions
    const all = (client.isCluster ? ((client as Cluster).options.redisOptions ?? {}) : client.options) as RedisOptions
    const { commandTimeout, maxRetriesPerRequest: count, retryStrategy } = all
    this.timeoutMs = Number(commandTimeout) || Infinity
    this.failsFast = client.options.enableOfflineQueue === false
    const isCounted = typeof count === 'number' && (count !== DEFAULT_RETRIES || count === given.maxRetriesPerRequest)
    if (isCounted || this.failsFast) this.retries.maxRetriesPerRequest = this.failsFast ? 0 : count
    if (isCounted || given.retryStrategy !== undefined) this.retries.retryStrategy = retryStrategy
    if (given.sentinelRetryStrategy !== undefined) this.retries.sentinelRetryStrategy = given.sentinelRetryStrategy
  }

  /** Whether the waiting calls fail after this failure to reach the server. */
  endsWait({ message }: Error, { status }: RedisClient): boolean {
    // Without an offline queue, the application's client refuses requests while it connects.
    if (this.failsFast) return !this.#isBorrowed || !status.startsWith('connect')
    if (status === 'end') return this.#isBorrowed || Object.keys(this.retries).length > 0
    return this.#isOutOfRetries(message)
  }

  /** Whether a call fails after this transient failure of its own request. */
  endsCall(error: Error): boolean {
    if (error.message === TIMED_OUT || this.#isOutOfRetries(error.message)) return true
    // Retries count connections, so they would not limit the wait for a server that is up and takes no writes.
    return this.retries.maxRetriesPerRequest !== undefined && UNAVAILABLE.test(error.message)
  }

  #isOutOfRetries(message: string): boolean {
    return this.retries.maxRetriesPerRequest !== undefined && message.startsWith(OUT_OF_RETRIES)
  }
}
