// Replication as commands see it. Implemented by replication/manager.ts.

import type { Reply } from '../../resp/reply.js'
import type { Request } from '../../resp/request.js'
import type { Session, WaitTerms } from './session.js'

export const MASTER_DOWN = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
export const UPSTREAM_COMMAND = 'XUPSTREAM'

export interface Address {
  readonly host: string
  readonly port: number
}

/** What a client has said with REPLCONF before it asks for the stream. */
export interface Handshake {
  host?: string
  port: number
  /** The data directory version of a Millrace replica. Others get Redis' formats. */
  format?: number
  version?: string
  /** Identifies a replica in a cluster. */
  membership?: string
  /** A journal position. The replica keeps its data if this server lacks the record before it. */
  required?: { readonly id: string; readonly sequence: number }
  readonly capabilities: Set<string>
  snapshotOnly: boolean
  functionsOnly: boolean
}

export interface SyncRequest {
  readonly id: string
  /** The first offset that the replica lacks. */
  readonly offset: number
  readonly failover: boolean
}

/** A place in the stream of a Redis primary. */
export interface RedisPosition {
  readonly id: string
  /** Bytes applied. */
  readonly offset: number
  /** The database that the stream has selected there. */
  readonly database: number
}

export interface WaitRequest {
  /** Local copies, for WAITAOF; absent for WAIT. */
  readonly local?: number
  readonly replicas: number
  readonly timeoutMs: number
}

/** What WAIT and WAITAOF need of the command's context. */
export interface WaitCaller {
  readonly reply: Reply
  readonly session: Session
  readonly mayBlock: boolean
  block(wait: WaitTerms & { serve(): boolean; onTimeout(reply: Reply): void }): void
}

export interface FailoverRequest {
  target?: Address
  timeoutMs?: number
  force: boolean
}

export interface ReplicaLag extends Address {
  readonly online: boolean
  /** What it has not acknowledged: journal records, or bytes of commands for a Redis replica. */
  readonly lag: number
  readonly lagUnit: 'records' | 'bytes'
  /** Since its last acknowledgement. */
  readonly lagSeconds: number
}

/** Methods that stand for a command throw ReplyError to refuse it. */
export interface Replication {
  readonly isReplica: boolean
  /** When it last ceased to be a replica, in Unix ms; 0 if never. */
  readonly promotedAtMs: number
  /** Expired keys are hidden, and left for the primary to delete. */
  readonly holdsExpiry: boolean
  /** The link is down and replica-serve-stale-data is off. */
  readonly refusesStale: boolean
  /** A single primary that needs no replica: neither admitWrite() nor refusesStale objects to anything. */
  readonly isUnconstrained: boolean
  /** Before a client's write: the error reply that refuses it, if any. */
  admitWrite(): string | undefined
  /** Relays PUBLISH or SPUBLISH. */
  published(database: number, request: Pick<Request, 'buffer' | 'from' | 'to'>): void
  /** Follows `primary`, or nobody. False when that changes nothing. */
  replicaOf(primary: Address | undefined): boolean
  handshakeOf(session: Session): Handshake
  /** PSYNC, or SYNC without `request`. Writes no reply: the stream does. */
  sync(session: Session, request?: SyncRequest): void
  acknowledged(session: Session, offset: number, syncedOffset: number, round?: number): void
  /** Replies or blocks. */
  wait(ctx: WaitCaller, request: WaitRequest): void
  failover(request: FailoverRequest | 'abort'): void
  /** Journal record `sequence` brought the data to this place in a Redis primary's stream. */
  reached(position: RedisPosition, sequence: number): void
  writeRole(reply: Reply): void
  info(): Record<string, string | number>
  replicaLags?(): ReplicaLag[]
  resetStats(): void
}
