// Cluster mode as commands, the executor and scripts see it. Implemented in src/cluster; absent on a single node.

import type { Request } from '../../resp/request.js'
import type { Catalog } from '../../types/queue/prefix/catalog.js'
import type { Session } from './session.js'
import type { CommandEntry } from './table.js'

/** A client, with the commands that it has queued since MULTI. */
export interface RoutedSession extends Session {
  readonly multi?: {
    readonly commands: readonly { readonly command: CommandEntry; readonly request: Request }[]
    readonly bytes: number
    readonly flags: number
    readonly aborted: boolean
  }
}

export interface Routing {
  /** A planned failover is in progress, so a reply written now might never be confirmed. */
  readonly isHandingOver: boolean
  /** Whether the slot belongs to this node's shard. */
  owns(slot: number): boolean
  /** Whether the request must wait for a handover. That takes precedence over refusal(). */
  holds(session: RoutedSession, command: CommandEntry, request: Request): boolean
  /** The error reply for a request that this node must not run. */
  refusal(session: RoutedSession, command: CommandEntry, request: Request): string | undefined
  /** As refusal(), for a read of one key by a command that is not routed. */
  keyRefusal(session: Session, key: string): string | undefined
  /** True if clients blocked on the key must not be served now. The key becomes ready again later. */
  defersWakeup(key: string): boolean
  /** @param flags of the script; undefined without a shebang @throws ReplyError */
  beginScript(caller: Session, request: Request, keyCount: number, flags: number | undefined): void
  /** As refusal(), for a command of the running script. */
  scriptRefusal(command: CommandEntry, request: Request): string | undefined
  /** The redirection that replaces a script's error, if it failed because it tried to write on a replica. */
  scriptRedirection(caller: Session, error: string): string | undefined
}

export interface NodeView {
  readonly id: string
  readonly ip: string
  /** Empty if none is announced. */
  readonly hostname: string
  /** 0 if there is no such listener. */
  readonly port: number
  readonly tlsPort: number
  readonly health: 'online' | 'loading' | 'fail'
  /** 0 if this node does not know it. */
  readonly offset: number
}

export interface ShardView {
  readonly id: string
  readonly epoch: number
  /** Ascending; both ends are included. */
  readonly ranges: readonly { readonly from: number; readonly to: number }[]
  readonly primary: NodeView
  readonly replicas: readonly NodeView[]
}

export interface LinkView {
  readonly nodeId: string
  readonly createdAtMs: number
  readonly queuedBytes: number
}

/** Carries pub/sub messages between nodes. */
export interface MessageRelay {
  readonly stats: { sent: number; received: number; overflows: number }
  readonly links: readonly LinkView[]
  /** To all other nodes, or to those of this shard. */
  send(scope: 'cluster' | 'shard', channel: string, message: Buffer): void
}

/** The prefix definitions that all shards have. */
export interface SharedPrefixes {
  /** This node's definitions match a recent read of etcd, so no client has been told of newer definitions. */
  readonly areChecked: boolean
  /**
   * Resolves with whether anything has changed. Rejects with ReplyError.
   * @param change is given the latest definitions, possibly more than once
   * @param mustReachAll is asked afterwards whether success has to mean that every running primary has the result
   */
  change(change: (catalog: Catalog) => Catalog, mustReachAll: () => boolean): Promise<boolean>
  /** Takes definitions that another primary has written to etcd, unless this one has them or later ones. */
  accept(nodeId: string, catalog: Catalog): Promise<void>
}

export interface Cluster {
  readonly myId: string
  /** No shard lists this node. */
  readonly isSpare: boolean
  /** It has registered in etcd and, unless it is a spare, acts as a member of its shard's in-sync set. */
  readonly hasJoined: boolean
  readonly router: Routing
  readonly relay: MessageRelay
  readonly prefixes: SharedPrefixes
  /** Always includes this node: a spare is shown as the primary of a shard without slots. */
  shards(): ShardView[]
  /** This node's state, for CLUSTER INFO. */
  info(): Record<string, string | number>
  /** What `millrace cluster recover` needs to know of this node. @throws ReplyError */
  account(): object
  /** Reads etcd first. @throws ReplyError */
  forgetEvidence(): Promise<void>
  /** Asks for this replica's promotion. Resolves once etcd has the request. @throws ReplyError */
  failover(force: boolean): Promise<unknown>
}
