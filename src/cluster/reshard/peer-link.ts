// A connection to another node for SLOTMOVE, with the credentials and TLS settings of replication.

import { authenticate, openSocket } from '../../replication/handshake.js'
import type { LinkSocket } from '../../replication/link-socket.js'
import { INITIAL_STATS } from '../../replication/parts.js'
import { requestOf } from '../../resp/request.js'
import type { PeerParts } from '../local-node.js'

const REFRESH_MS_MAX = 1000
const TIMEOUT_MS_MAX = 2 ** 31 - 1

export class PeerLink {
  readonly #parts: PeerParts
  readonly #link: LinkSocket
  readonly #name: string
  #authenticated = false

  constructor(parts: PeerParts, nodeId: string) {
    const peer = parts.node.topology.nodes.get(nodeId)
    if (peer === undefined) throw new Error(`node ${nodeId} is not registered`)
    const address = parts.node.linkAddress(peer)
    this.#parts = parts
    this.#name = `${address.host}:${address.port}`
    this.#link = openSocket({ ...parts, stats: { ...INITIAL_STATS } }, address)
  }

  /** One call at a time. Rejects unless the reply is OK. */
  async call(
    args: readonly (string | number | Buffer)[],
    timeoutMs = Math.min(this.#parts.config.values.replTimeout * 1000, TIMEOUT_MS_MAX),
  ): Promise<void> {
    using _ = setTimeout(() => this.#link.close('no answer'), timeoutMs)
    try {
      if (!this.#authenticated) await authenticate(this.#parts.config.values, this.#link)
      this.#authenticated = true
      this.#link.socket.write(requestOf(['SLOTMOVE', ...args]).buffer)
      const reply = await this.#link.line()
      if (reply !== '+OK') throw new Error(reply.replace(/^-(ERR )?/, ''))
    } catch (error) {
      throw new Error(`${this.#name}: ${(error as Error).message}`)
    }
  }

  /** Gives the peer a short time to read the latest slot map, and closes the link. Resolves with whether it has. */
  refreshAndClose(): Promise<boolean> {
    const refreshed = this.call(['REFRESH'], REFRESH_MS_MAX).finally(() => this.close())
    return refreshed.then(() => true).catch(() => false)
  }

  close(): void {
    this.#link.close('the link is closed')
  }
}
