// Sends published messages to the other nodes, at most once and in order. They are queued as the output of an internal
// client, so like replies they leave only when the writes before them are committed. All links share the same buffers.

import type { LinkView, MessageRelay } from '../../commands/table/cluster.js'
import { NO_TRANSPORT } from '../../exec/clients/no-transport.js'
import { ClientSession } from '../../exec/clients/session.js'
import type { PeerParts } from '../local-node.js'
import { RelayLink } from './relay-link.js'

type Scope = 'cluster' | 'shard'

const DEFAULT_LIMIT_BYTES = 32 * 1024 * 1024

export class Relay implements MessageRelay {
  readonly stats = { sent: 0, received: 0, overflows: 0 }
  readonly #parts: PeerParts
  readonly #targets: Record<Scope, RelayLink[]> = { cluster: [], shard: [] }
  readonly #outboxes: Partial<Record<Scope, ClientSession>> = {}
  #stopped = false

  constructor(parts: PeerParts) {
    this.#parts = parts
    this.#update()
    parts.node.onChange(() => this.#update())
  }

  get links(): LinkView[] {
    return this.#targets.cluster.filter(link => link.isOpen)
  }

  send(scope: Scope, channel: string, message: Buffer): void {
    if (this.#targets[scope].length === 0) return
    const outbox = (this.#outboxes[scope] ??= this.#newOutbox(scope))
    if (outbox.outputBytes > this.#limitBytes) return void this.stats.overflows++
    const { reply } = outbox
    reply.array(5)
    for (const word of ['CLUSTER', 'RELAY', scope, channel]) reply.latin1(word)
    reply.bulk(message)
    this.#parts.executor.enlist(outbox)
    this.stats.sent += this.#targets[scope].length
  }

  stop(): void {
    this.#stopped = true
    this.#update()
  }

  get #limitBytes(): number {
    return Number(this.#parts.config.values.clusterLinkSendbufLimit) || DEFAULT_LIMIT_BYTES
  }

  #newOutbox(scope: Scope): ClientSession {
    // The executor closes a client whose output can never be committed.
    const discard = (): void => {
      if (this.#outboxes[scope] === outbox) this.#outboxes[scope] = undefined
      outbox.onClose()
    }
    const send = (chunks: Buffer[]): void => this.#broadcast(scope, chunks)
    const transport = { ...NO_TRANSPORT, send, destroy: discard, endAfterSend: discard }
    const outbox = new ClientSession(0, transport, this.#parts.executor)
    outbox.noEvict = true
    return outbox
  }

  #broadcast(scope: Scope, commands: readonly Buffer[]): void {
    for (const link of this.#targets[scope]) {
      if (link.queuedBytes > this.#limitBytes) {
        this.stats.overflows++
        link.fail('cluster-link-sendbuf-limit was exceeded')
      } else link.write(commands)
    }
  }

  #update(): void {
    const { id: myId, topology, shard } = this.#parts.node
    const isMember = (id: string): boolean => topology.shardOfNode(id) !== undefined
    const peers =
      this.#stopped || shard === undefined ? [] : [...topology.nodes.keys()].filter(id => id !== myId && isMember(id))
    const known = new Map(this.#targets.cluster.map(link => [link.nodeId, link]))
    for (const [id, link] of known) if (!peers.includes(id)) link.close()
    this.#targets.cluster = peers.map(id => known.get(id) ?? new RelayLink(this.#parts, id))
    this.#targets.shard = this.#targets.cluster.filter(({ nodeId }) => shard?.nodes.includes(nodeId))
  }
}
