// A connection that is replaced when its server is silent or demoted. With Sentinel or on a cluster, the replacement
// finds the new primary.
//
// Time is counted in checks, between which the event loop reads its sockets. A handler that blocks the loop therefore
// makes no connection look silent.

import type { Cluster, Redis } from 'ioredis'
import { hashSlotOfBytes } from 'millrace-shared/hash-slot'
import type { Mutable } from 'millrace-shared/mutable'
import { Connection } from '../common/connection.js'
import { CLOSED, selectedDb } from '../common/open-client.js'
import type { OpenOptions } from '../common/open-client.js'
import { addressOf } from '../common/redis-client.js'
import type { RedisClient, RedisTarget } from '../common/redis-client.js'
import { waitAtMost } from '../common/waiting.js'
import { ClusterCertificates } from './cluster-certificates.js'
import { isReplyError } from '../common/reply-errors.js'
import { isCertificateError } from './error-kinds.js'
import { SentinelCertificates } from './sentinel-certificates.js'

/** No request waits longer than this beyond its BLOCK, even while the server sends bytes or loads its data. */
export const WAIT_MAX_MS = 30_000
const PATIENCE_MIN_MS = 300
export const PATIENCE_MAX_MS = 3000
const HANDSHAKE_MAX_MS = 5000
const CHECKS_PER_PATIENCE = 4
const CHECK_MAX_MS = 250
/** A cluster is asked for its slot map after a node has been silent for this long. */
const SUSPICION_MS = 1000
const REFRESH_GAP_MS = 500
/** For each request that the copy of the set will have. */
const REQUESTS_PER_COPY = 4
const DEMOTED = /^(READONLY|UNBLOCKED) /

/** How long a consumer bears silence. Enough of ACKWAIT remains to extend its entries on a new connection. */
export function patienceFor(ackWaitMs: number): number {
  return Math.min(Math.max(Math.floor(ackWaitMs / 4), PATIENCE_MIN_MS), PATIENCE_MAX_MS)
}

export interface RenewalOptions extends Pick<OpenOptions, 'retries' | 'onError'> {
  /** Sends over the target itself, which cannot be replaced. Silence then only refreshes a cluster's slot map. */
  readonly isBorrowed?: boolean
  /** The key of all requests. On a cluster, they fail if the certificate of this key's primary is refused. */
  readonly key?: string | undefined
}

interface Request {
  readonly sinceMs: number
  /** The count of refused certificates at the time of sending. */
  readonly refusals: number
  readonly sent: Promise<unknown>
  readonly abandon: (error: Error) => void
}

export class RenewedConnection {
  readonly #open: () => Connection
  readonly #isBorrowed: boolean
  readonly #slot: number | undefined
  readonly current: Connection
  /** Replaced connections that may still bring a reply. */
  readonly #retired = new Set<Connection>()
  /** In the order of their sending. */
  #requests = new Set<Request>()
  #sentSinceCopy = 0
  /** For each socket that awaits a reply: since when it has had this count of received bytes. */
  readonly #silences = new WeakMap<object, { readonly bytesRead: number; readonly sinceMs: number }>()
  /** By address: how often in a row a node was silent. Each time doubles the patience, for a server that is slow. */
  readonly #strikes = new Map<string, number>()
  #checkedMs = 0
  #refreshedMs = -Infinity
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  /**
   * @param patience how long a node may be silent, beyond `blockMs`
   * @param blockMs the longest BLOCK that will be sent
   * @throws UsageError
   */
  constructor(
    target: RedisTarget,
    private readonly patience: () => number = () => PATIENCE_MAX_MS,
    private readonly blockMs = 0,
    { isBorrowed = false, key, ...own }: RenewalOptions = {},
  ) {
    const options = { ...own, blockMs, db: selectedDb(target), followsFailovers: true }
    this.#open = () => Connection.open(target, options)
    this.#isBorrowed = isBorrowed
    this.current = isBorrowed ? Connection.borrow(target as RedisClient) : this.#open()
    const stored = key === undefined ? undefined : Buffer.from(this.current.keyPrefix + key)
    this.#slot = stored && hashSlotOfBytes(stored, 0, stored.length)
  }

  get patienceMs(): number {
    return this.patience()
  }

  /** @param onLate gets the reply to a blocking request, if that reply arrives after the request was given up */
  request<Reply>(send: (connection: Connection) => Promise<Reply>, onLate?: (reply: Reply) => void): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new Error(CLOSED)
      // ioredis ends a client for good when a retry strategy gives up.
      if (this.current.client.status === 'end') this.#renew(new Error(CLOSED))
      const certificates = this.#certificates
      const sent = send(this.current)
      const request = { sinceMs: this.#checkedMs, refusals: certificates?.count ?? 0, sent, abandon: reject }
      this.#add(request)
      if (this.#timer === undefined) this.#checkLater()
      const succeed = (reply: Reply): void => {
        if (!this.#requests.delete(request)) return onLate?.(reply)
        if (this.#requests.size === 0 && this.#strikes.size > 0) this.#strikes.clear()
        resolve(reply)
      }
      sent.then(succeed, (error: Error) => {
        const cause = isReplyError(error) ? undefined : certificates?.errorSince(request.refusals, this.#slot)
        if (cause === undefined) reject(this.#certificateError() ?? error)
        else void cause.then(refusal => reject(refusal ?? error))
        if (!this.#requests.delete(request)) return
        if (DEMOTED.test(error.message)) this.#renew(new Error(CLOSED))
        else if (!isReplyError(error)) this.#refreshSlots()
      })
    })
  }

  /** Replaces the connection, and fails its requests. */
  renew(): void {
    if (!this.#isClosed) this.#renew(new Error(CLOSED))
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#abandonAll(new Error(CLOSED))
    for (const connection of [this.current, ...this.#retired]) connection.close()
  }

  get #certificates(): ClusterCertificates | SentinelCertificates | undefined {
    const { client, isCluster } = this.current
    if (isCluster) return ClusterCertificates.of(client as Cluster)
    return (client as Redis).options.sentinelTLS ? SentinelCertificates.of(client as Redis) : undefined
  }

  #add(request: Request): void {
    this.#requests.add(request)
    if (++this.#sentSinceCopy < REQUESTS_PER_COPY * (this.#requests.size + 64)) return
    // A long-lived Set keeps removed requests and their replies in memory until a full garbage collection.
    this.#requests = new Set(this.#requests)
    this.#sentSinceCopy = 0
  }

  #checkLater(): void {
    const ms = Math.min(Math.ceil(this.patienceMs / CHECKS_PER_PATIENCE), CHECK_MAX_MS)
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.#checkedMs += ms
      this.#check()
      if (this.#requests.size > 0) this.#checkLater()
    }, ms).unref()
  }

  #check(): void {
    const [oldest] = this.#requests
    if (oldest === undefined) return
    const refusal = this.#certificateError()
    if (refusal !== undefined) return this.#abandonAll(refusal)
    void this.#certificates?.errorSince(oldest.refusals, this.#slot)?.then(error => {
      if (error !== undefined && this.#requests.has(oldest)) this.#abandonAll(error)
    })
    const isOverdue = this.#checkedMs - oldest.sinceMs > this.blockMs + WAIT_MAX_MS
    if (isOverdue && !this.#isBorrowed) return this.#renew(silence(WAIT_MAX_MS))
    const { client, isCluster } = this.current
    for (const node of isCluster ? (client as Cluster).nodes('all') : [client as Redis]) {
      const silentMs = this.#silentMs(node)
      if (silentMs >= SUSPICION_MS) this.#refreshSlots()
      if (this.#isBorrowed) continue
      const address = addressOf(node)
      const strikes = this.#strikes.get(address) ?? 0
      const isReplica = isCluster && node.options.readOnly === true
      if (silentMs < (isReplica ? SUSPICION_MS : this.#limitMs(node, strikes))) continue
      // The failed handshakes of a long outage must not add up to a long wait for the next silent connection.
      if (this.#limitMs(node, strikes + 1) > this.#limitMs(node, strikes)) this.#strikes.set(address, strikes + 1)
      const mayReply = this.blockMs > 0 && node.status === 'ready'
      if (!mayReply) node.stream.destroy()
      // The requests to the other shards go on.
      if (!isCluster || this.blockMs > 0) return this.#renew(silence(silentMs), mayReply)
    }
  }

  /** ioredis keeps a request while it reconnects, and then fails it without the cause. */
  #certificateError(): Error | undefined {
    const error = (this.current.client as Partial<Redis>).stream?.errored
    return error && isCertificateError(error) ? error : undefined
  }

  #limitMs({ status }: Redis, strikes: number): number {
    const limitMs = this.patienceMs * 2 ** strikes
    return status.startsWith('connect') ? Math.min(limitMs, Math.max(HANDSHAKE_MAX_MS, this.patienceMs)) : limitMs
  }

  /** For how long the node has owed a reply and sent nothing. */
  #silentMs({ stream, status, commandQueue }: Redis): number {
    if (stream === undefined || stream.destroyed) return 0
    const { bytesRead } = stream
    const known = this.#silences.get(stream)
    if (commandQueue.length === 0 && !stream.connecting) this.#silences.delete(stream)
    else if (known?.bytesRead !== bytesRead) this.#silences.set(stream, { bytesRead, sinceMs: this.#checkedMs })
    else return this.#checkedMs - known.sinceMs - (status === 'ready' ? this.blockMs : 0)
    return 0
  }

  #refreshSlots(): void {
    const { client, isCluster } = this.current
    if (!isCluster || client.status !== 'ready' || performance.now() - this.#refreshedMs < REFRESH_GAP_MS) return
    const cluster = client as Cluster
    this.#refreshedMs = performance.now()
    cluster.refreshSlotsCache()
  }

  /** @param mayReply keeps the old connection open for a while, because a late reply may hold deliveries */
  #renew(this: Mutable<RenewedConnection>, error: Error, mayReply = false): void {
    if (this.#isBorrowed) return this.#refreshSlots()
    const old = this.current
    const replies = Promise.allSettled(Array.from(this.#requests, ({ sent }) => sent))
    this.current = this.#open()
    this.#abandonAll(error)
    if (!mayReply) return old.close()
    this.#retired.add(old)
    void waitAtMost(replies, WAIT_MAX_MS).then(() => {
      this.#retired.delete(old)
      old.close()
    })
  }

  #abandonAll(error: Error): void {
    for (const { abandon } of this.#requests) abandon(error)
    this.#requests.clear()
  }
}

function silence(ms: number): Error {
  return new Error(`the server did not answer within ${ms} ms`)
}
