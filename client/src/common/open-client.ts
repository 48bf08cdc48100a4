// Opens an ioredis client that a library owns. It reconnects by itself and sends nothing twice: a request in flight
// when the connection breaks fails at once, and requests fail rather than pile up while the server is away.

import { Redis } from 'ioredis'
import type { Cluster, RedisOptions } from 'ioredis'
import { followFailovers, stopFollowing } from './failover-news.js'
import { dropFailingNodes, KnownNodes } from './known-nodes.js'
import { learnSentinels } from './known-sentinels.js'
import { checkTarget, isRedisClient } from './redis-client.js'
import type { ClientOptions, RedisTarget } from './redis-client.js'
import { doubledMs } from './waiting.js'

export type RetryOptions = Pick<RedisOptions, 'maxRetriesPerRequest' | 'retryStrategy' | 'sentinelRetryStrategy'>

export interface OpenOptions {
  /** The longest BLOCK that will be sent; it is added to the target's `commandTimeout` and `socketTimeout`. */
  readonly blockMs?: number
  /** Connect at the first request instead of now. */
  readonly lazyConnect?: boolean
  /** The database, in place of the one that the target has now. */
  readonly db?: number
  /**
   * The client gets past servers that hang. It listens to Sentinel's announcements, and a cluster skips its ready
   * check, which asks a random node.
   */
  readonly followsFailovers?: boolean
  /** In place of the library's own. Not for a cluster. */
  readonly retries?: RetryOptions
  /** Gets the errors of the socket, which say more than those of the requests. Not for a cluster. */
  readonly onError?: (error: Error) => void
}

/** The text that ioredis itself uses. */
export const CLOSED = 'Connection is closed.'

const RECONNECT_FIRST_MS = 20
const RECONNECT_MAX_MS = 1000
const LOADING_POLL_MS = 250
const SENTINEL_TIMEOUT_MS = 2000
/** After a disconnect, ioredis keeps the process alive for this long if the socket is silent or already closed. */
const DISCONNECT_MS = 200

/** The `slotsRefreshInterval` of the clusters opened here, for their own duplicates. */
const refreshIntervals = new WeakMap<Cluster, number>()

type RequestQueue = { shift(): { command: { reject(error: Error): void } } | undefined }

/** @throws UsageError when `target` names no server */
export function openClient(target: RedisTarget = {}, options: OpenOptions = {}): Redis | Cluster {
  checkTarget(target)
  const source = isRedisClient(target) ? (target as Redis | Cluster) : unconnected(target)
  return source.isCluster ? openCluster(source as Cluster, options) : openRedis(source as Redis, options)
}

/** Disconnects for good. ioredis would leave the requests that wait for a reconnection unsettled. */
export function closeClient(client: Redis | Cluster): void {
  client.disconnect()
  stopFollowing(client as Redis)
  // A socket that still connected would start a failover detector, which nobody would end.
  const { stream } = client as Partial<Redis>
  if (stream?.connecting) stream.destroy()
  rejectUnsent(client)
}

/** The database that a client has switched to with `select()`; undefined while it is on that of its options. */
export function selectedDb(target: RedisTarget | undefined): number | undefined {
  if (!isRedisClient(target)) return undefined
  // During a reconnection ioredis keeps the selection in `prevCondition`.
  const { prevCondition, condition, options } = target as Redis & { prevCondition?: Redis['condition'] }
  const db = (prevCondition ?? condition)?.select
  return db === options.db ? undefined : db
}

/** A client that only holds the settings, for its duplicates. */
export function unconnected(target: ClientOptions | string): Redis {
  if (typeof target === 'string') return new Redis(target, { lazyConnect: true })
  return new Redis({ ...(target as RedisOptions), replyMapping: 'legacy', lazyConnect: true })
}

function openRedis(source: Redis, options: OpenOptions): Redis {
  const { blockMs = 0, lazyConnect = false, db = selectedDb(source) ?? source.options.db, followsFailovers } = options
  const { sentinelCommandTimeout = SENTINEL_TIMEOUT_MS } = source.options
  const redis = source.duplicate({
    ...nodeOptions(source.options, blockMs),
    ...(followsFailovers && { failoverDetector: false, sentinelCommandTimeout, disconnectTimeout: DISCONNECT_MS }),
    sentinels: learnSentinels(source),
    db,
    lazyConnect,
    enableOfflineQueue: true,
    retryStrategy: reconnectMs,
    sentinelRetryStrategy: reconnectMs,
    ...options.retries,
  })
  redis.on('connect', () => learnSentinels(redis))
  if (followsFailovers) followFailovers(redis)
  // Failures reach the caller with the request they ended. The search for a sentinel never counts as a retry.
  redis.on('error', error => {
    options.onError?.(error)
    if (/^All sentinels are unreachable.*Last error/.test(error.message)) rejectUnsent(redis)
    if (!isRefusedSelect(error)) return
    // ioredis would otherwise continue in database 0.
    rejectUnsent(redis, error)
    redis.disconnect(true)
  })
  // ioredis fails them only when the server stays away; when it is back at once their promises are never settled.
  redis.on('close', () => rejectAll(redis.commandQueue))
  return redis
}

/** A SELECT that cluster mode refuses is harmless, since a cluster has only one database. */
function isRefusedSelect(error: Error & { command?: { name: string } }): boolean {
  return error.command?.name === 'select' && !error.message.includes('cluster mode')
}

function openCluster(source: Cluster, { blockMs = 0, lazyConnect = false, followsFailovers }: OpenOptions): Cluster {
  const { redisOptions = {} } = source.options
  const nodes = KnownNodes.of(source)
  const cluster = source.duplicate(nodes.startupNodes, {
    dnsLookup: nodes.dnsLookup,
    redisOptions: { ...redisOptions, ...nodeOptions(redisOptions, blockMs) },
    lazyConnect,
    enableOfflineQueue: true,
    enableAutoPipelining: false,
    scaleReads: 'master',
    ...(followsFailovers && { enableReadyCheck: false }),
    // Any other value resends a request whose connection broke.
    retryDelayOnFailover: 0,
    clusterNodeRetryStrategy: null,
    clusterRetryStrategy: reconnectMs,
    slotsRefreshInterval: undefined,
  })
  nodes.follow(cluster)
  const refreshMs = source.options.slotsRefreshInterval ?? refreshIntervals.get(source)
  if (refreshMs) refreshSlotsEvery(cluster, refreshMs)
  cluster.on('error', () => undefined)
  cluster.on('close', () => rejectUnsent(cluster))
  dropFailingNodes(cluster)
  return cluster
}

/** ioredis' own timer outlives a disconnect that comes during a refresh, and then keeps the process alive. */
function refreshSlotsEvery(cluster: Cluster, ms: number): void {
  refreshIntervals.set(cluster, ms)
  let timer: NodeJS.Timeout | undefined
  const stop = (): void => clearInterval(timer)
  cluster.on('disconnecting', stop).on('close', stop)
  cluster.on('ready', () => {
    stop()
    timer = setInterval(() => cluster.refreshSlotsCache(), ms).unref()
  })
}

function nodeOptions(given: Pick<RedisOptions, 'commandTimeout' | 'socketTimeout'>, blockMs: number): RedisOptions {
  const extended = (ms: number | undefined): number | undefined => (ms ? Number(ms) + blockMs : undefined)
  return {
    autoResendUnfulfilledCommands: false,
    // ioredis leaves a refused resubscription as an unhandled rejection; subscribers renew their own.
    autoResubscribe: false,
    maxRetriesPerRequest: 2,
    // The server's estimate of its loading time may exceed the grace period in which a worker must be back.
    maxLoadingRetryTime: LOADING_POLL_MS,
    enableAutoPipelining: false,
    stringNumbers: false,
    protocol: 2,
    replyMapping: 'legacy',
    // It would discard a late reply together with the entries delivered in it.
    blockingTimeout: undefined,
    commandTimeout: extended(given.commandTimeout),
    socketTimeout: extended(given.socketTimeout),
  }
}

function reconnectMs(attempt: number): number {
  return doubledMs(attempt, RECONNECT_FIRST_MS, RECONNECT_MAX_MS)
}

/** ioredis has no public call for this, and a request that was merely rejected would still be sent later. */
function rejectUnsent(client: Redis | Cluster, error?: Error): void {
  rejectAll((client as unknown as { offlineQueue: RequestQueue }).offlineQueue, error)
}

function rejectAll(queue: RequestQueue, error?: Error): void {
  for (let item = queue.shift(); item !== undefined; item = queue.shift())
    item.command.reject(error ?? new Error(CLOSED))
}
