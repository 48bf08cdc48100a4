// Connections to the primaries of a deployment that get past nodes which fail without a word.

import type { Cluster, Redis } from 'ioredis'
import { UsageError } from '../../base/errors.js'
import { Connection } from '../client/connection.js'
import { HandlerTimeoutError, withTimeout } from '../client/handler-timeout.js'
import { CLOSED, selectedDb } from '../client/open-client.js'
import type { RedisTarget } from '../client/redis-client.js'
import { pairsOf } from '../client/replies.js'

/** Beyond its BLOCK. It is long, because a reply that is given up on may hold deliveries. */
const PATIENCE_MS = 30_000
const DEMOTED = /^(READONLY|UNBLOCKED) /

/** A connection that is replaced when its server is silent or demoted; with Sentinel, that finds the new primary. */
export class RenewedConnection {
  readonly #open: () => Connection
  readonly #timeoutMs: number
  #connection: Connection
  #isClosed = false

  /** @throws UsageError */
  constructor(target: RedisTarget, blockMs = 0) {
    const options = { blockMs, db: selectedDb(target), skipsClusterCheck: true }
    this.#open = () => Connection.open(target, options)
    this.#timeoutMs = blockMs + PATIENCE_MS
    this.#connection = this.#open()
  }

  get current(): Connection {
    return this.#connection
  }

  async request<Reply>(send: (connection: Connection) => Promise<Reply>): Promise<Reply> {
    if (this.#isClosed) throw new Error(CLOSED)
    const connection = this.#connection
    try {
      return await withTimeout(send(connection), this.#timeoutMs, false)
    } catch (error) {
      const isSilent = error instanceof HandlerTimeoutError
      if ((isSilent || DEMOTED.test((error as Error).message)) && connection === this.#connection && !this.#isClosed) {
        connection.close()
        this.#connection = this.#open()
      }
      throw isSilent ? new Error(`the server did not answer within ${this.#timeoutMs} ms`) : error
    }
  }

  close(): void {
    this.#isClosed = true
    this.#connection.close()
  }
}

/** A cluster node knows only its own streams. HELLO needs no permission. @throws UsageError */
export async function refuseClusterNode(connection: Connection): Promise<void> {
  if (new Map(pairsOf(await connection.text<unknown[]>('HELLO'))).get('mode') !== 'cluster') return
  throw new UsageError('the server is a node of a cluster; pass an ioredis Cluster, which reaches all shards')
}

/**
 * Waits until a cluster client is ready, or fails as a request would. HELLO goes to a random node, so its reply is not
 * awaited once the client is ready.
 */
function connected(connection: Connection): Promise<void> {
  const cluster = connection.client as Cluster
  return new Promise((resolve, reject) => {
    cluster.once('ready', resolve)
    void connection
      .send('HELLO')
      .then(() => resolve(), reject)
      .finally(() => cluster.off('ready', resolve))
  })
}

/** Asks a node for the slot map. The result has the primaries that own slots, by address. */
export async function findPrimaries(connection: Connection): Promise<Map<string, Redis>> {
  const cluster = connection.client as Cluster
  if (cluster.status !== 'ready') await connected(connection)
  await new Promise<void>((resolve, reject) => cluster.refreshSlotsCache(error => (error ? reject(error) : resolve())))
  return new Map(cluster.nodes('master').map(node => [`${node.options.host}:${node.options.port}`, node]))
}
