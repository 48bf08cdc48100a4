// The connection on which a worker waits for entries, and the way to end that wait. A CLIENT ID means something only
// on its own node, so in a cluster a long read is never left to a redirection.

import { Connection } from '../common/connection.js'
import type { RedisTarget } from '../common/redis-client.js'

/** The wait of a read that finds the stream's node, and so cannot be ended. */
const ROUTED_BLOCK_MS = 50
const REDIRECTION = /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN) /

type Read = (connection: Connection, blockMs: number) => Promise<unknown>

export class BlockingReader {
  readonly #connection: Connection
  readonly #stream: string
  /** The connection as its server numbers it; another one after each reconnect. */
  #known: { readonly node: Connection; readonly id: number } | undefined
  /** The last long read failed, so its node may have been replaced without a word. */
  #hasFailed = false

  constructor(where: RedisTarget, stream: string, options: { blockMs: number }) {
    this.#connection = Connection.open(where, options)
    this.#stream = stream
    if (!this.#connection.isCluster) this.#connection.onDisconnect(() => (this.#known = undefined))
  }

  /** May wait less than `blockMs`. */
  async read(blockMs: number, read: Read): Promise<unknown> {
    const connection = this.#connection
    const routed = async (): Promise<unknown> => {
      const reply = await read(connection, Math.min(blockMs || Infinity, ROUTED_BLOCK_MS))
      this.#hasFailed = false
      return reply
    }
    const node = connection.nodeOf(this.#stream)
    if (node === undefined || this.#hasFailed) return routed()
    try {
      this.#known ??= { node, id: await node.text<number>('CLIENT', 'ID') }
      return await read(node, blockMs)
    } catch (error) {
      this.#hasFailed = connection.isCluster
      if (!connection.isCluster || !REDIRECTION.test((error as Error).message)) throw error
    } finally {
      if (connection.isCluster) this.#known = undefined
    }
    return routed()
  }

  /** Makes a read that waits answer at once. @param other another connection to the same server or cluster */
  async wake(other: Connection): Promise<void> {
    if (this.#known === undefined) return
    const { node, id } = this.#known
    const connection = other.isCluster ? Connection.open(node.client) : other
    try {
      await connection.text('CLIENT', 'UNBLOCK', id)
    } finally {
      if (connection !== other) connection.close()
    }
  }

  close(): void {
    this.#connection.close()
  }
}
