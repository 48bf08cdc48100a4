// This server as a node of the cluster: what routing, resharding and monitoring build on.

import type { Address } from '../commands/table/replication.js'
import type { ReplicationParts } from '../replication/parts.js'
import type { NodeAccount } from './evidence/account.js'
import type { NodeRecord, ShardRecord } from './records.js'
import type { ClusterStore } from './store.js'
import type { Topology } from './topology.js'

export interface LocalNode {
  /** May change at registration: a wiped node takes over the id that its address had. */
  readonly id: string
  readonly store: ClusterStore
  /** The view that the node acts on; empty until it has registered. */
  readonly topology: Topology
  readonly shard: ShardRecord | undefined
  /** 'none' for a spare, and for a node that the record names as primary but that may not act as one yet. */
  readonly role: 'primary' | 'replica' | 'none'
  /** It is the primary, has enough copies and is not handing over. Background writes must check this. */
  readonly writable: boolean
  /** A record journaled now might not reach the successor, which would cost this node a full sync. */
  readonly isHandingOver: boolean
  /** Called between commands, after `topology`, `role` or `isHandingOver` has changed. */
  onChange(listener: () => void): void
  /**
   * Resolves once the in-sync set has journaled everything executed so far, which also proves that no other member had
   * taken over at the time of the call. Rejects if the node is not the primary, or the set does not answer.
   */
  confirmed(): Promise<void>
  /** Where to connect to a node. Links use masteruser, masterauth and tls-replication. */
  linkAddress(node: NodeRecord): Address
  /** @throws ReplyError before the node has registered */
  account(): NodeAccount
  /** Lets a node that etcd contradicts join another shard. @throws ReplyError if that could cost it keys */
  forgetEvidence(): void
  /** Resolves when the node has read all earlier changes in etcd, and has published any objection to them. */
  refresh(): Promise<void>
  /** Fields for CLUSTER INFO. */
  info(): Record<string, string | number>
}

export interface PeerParts extends ReplicationParts {
  readonly node: LocalNode
}
