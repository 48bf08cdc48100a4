// A client as commands see it. Implemented by exec/clients/session.ts.

import type { Database } from '../../keyspace/keyspace.js'
import type { AclUser } from '../acl/acl-user.js'
import type { FollowSet } from '../stream/follow/follow-set.js'

/** What a blocked client waits for. */
export interface WaitTerms {
  readonly keys: readonly string[]
  /** Milliseconds, 0 = for ever. */
  readonly timeoutMs: number
  /** 'stream' | 'list' | 'zset' … for CLIENT LIST and statistics. */
  readonly kind: string
  /** The consumer that waits, for XREADGROUP. */
  readonly reader?: { readonly group: string; readonly consumer: string }
  /** Read when the wait begins, and after every serve() that returned false. */
  readonly threshold?: Threshold
}

/** Returns the current value of one of a key's gauges. Infinity serves every waiter on that gauge. */
export type Gauges = (gauge: number) => number

/**
 * Avoids needless wake-ups on a key that changes often and has many waiters. A gauge is a number derived from the key,
 * and a change serves the waiter only if its `gauge` has reached `level`.
 */
export interface Threshold {
  /** One of the wait's keys. It never changes during the wait. */
  readonly key: string
  readonly gauge: number
  readonly level: number
  /** Runs between commands, once for all waiters of the key. Must not throw or change anything. */
  gaugesIn(db: Database): Gauges
}

export type SubscriptionKind = 'channel' | 'pattern' | 'shard'

export interface TrackingOptions {
  /** Number of the client that is told in place of this one; 0 for none. */
  readonly redirect: number
  /** Told of every key with one of the prefixes, not of keys that it read. */
  readonly broadcast: boolean
  readonly optIn: boolean
  readonly optOut: boolean
  /** Not told of its own changes. */
  readonly noLoop: boolean
  readonly prefixes: readonly string[]
}

/** How a client tracks keys. */
export interface TrackingState extends Omit<TrackingOptions, 'prefixes'> {
  readonly prefixes: Set<string>
  /** CLIENT CACHING was called, for the next command. */
  caching: boolean
  /** The client to be told is gone. */
  broken: boolean
}

/** Totals of one connection. */
export interface Traffic {
  inputBytes: number
  outputBytes: number
  reads: number
  requests: number
  /** Runs of requests that were parsed together. */
  batches: number
}

/** One client connection, or an internal caller. */
export interface Session {
  readonly id: number
  /** CLIENT SETNAME; '' when unset. latin1. */
  name: string
  libName: string
  libVersion: string
  /** 'ip:port' of the client and of our end; a path with ':0' for Unix sockets. */
  readonly address: string
  readonly localAddress: string
  /** File descriptor of the socket, for CLIENT LIST. */
  readonly fd?: number
  readonly transport?: { readonly traffic?: Traffic }
  /** Set while it waits for keys. */
  readonly waiter?: { readonly database: number; readonly wait: WaitTerms } | undefined
  /** Set from MULTI to EXEC. */
  readonly multi?: { readonly bytes: number } | undefined
  /** A watched key has changed, so that EXEC would fail. */
  readonly watchBroken?: boolean
  /** Stands for a running script. */
  readonly isScript?: boolean
  /** In MONITOR. */
  readonly monitoring?: boolean
  /** In SYNC or PSYNC. */
  readonly following?: boolean
  /** Stands for the link to this server's primary. */
  readonly isPrimary?: boolean
  /** CLIENT TRACKING; undefined when it is off. */
  readonly tracking?: TrackingState
  /** The streams of XFOLLOW; made on first use. */
  followSet?: FollowSet | undefined
  protocol: 2 | 3
  databaseIndex: number
  /** Whose rules decide what it may do. */
  account: AclUser
  authenticated: boolean
  readonly createdAtMs: number
  lastInteractionMs: number
  /** Full name of the last command, 'client|list'. */
  lastCommand: string
  noEvict: boolean
  noTouch: boolean
  /** An operator's: the consumer for which it claims is neither seen nor active for that. */
  actsForOthers?: boolean
  /** READONLY. */
  readsFromReplica?: boolean
  readonly usesTls?: boolean
  /** CLIENT REPLY. 'skip' silences the next command only. */
  replyMode: 'on' | 'off' | 'skip-next' | 'skip'
  readonly blocked: boolean
  readonly inMulti: boolean
  /** Number of commands queued, -1 outside MULTI. */
  readonly multiCount: number
  readonly watchCount: number
  readonly subscriptions: number
  readonly patternSubscriptions: number
  readonly shardSubscriptions: number
  /** Names it subscribed to. */
  readonly subscribed: Readonly<Record<SubscriptionKind, ReadonlySet<string>>>
  /** Subscribed to anything at all. */
  readonly subscriber: boolean
  /** Bytes waiting to be parsed, bytes waiting to be sent, and a fair guess of all memory of the client. */
  readonly queryBufferBytes: number
  readonly queryBufferFreeBytes: number
  readonly outputBytes: number
  readonly outputChunks: number
  readonly memoryBytes: number
  /** Above the hard limit of its output: it is closed when its command ends, so long replies may as well stop. */
  readonly outputFull?: boolean
  readonly closing: boolean
  /** Ends the connection once what was written has left ('after-reply') or at once. */
  close(when: 'now' | 'after-reply'): void
  /** Back to the state of a new connection, for RESET. Does not touch the protocol reply itself. */
  reset(): void
  /** Ends its wait: as timed out, or with -UNBLOCKED. False when it was not blocked. */
  unblock(how: 'timeout' | 'error'): boolean
}
