// The server as commands see it. Implemented in exec/ and joined in server.ts.

import type { Steps } from '../../base/steps.js'
import type { Clock } from 'millrace-shared/clock'
import type { DiskUse, Headroom } from '../../base/disk-headroom.js'
import type { Config } from '../../config/config.js'
import type { Keyspace } from '../../keyspace/keyspace.js'
import type { ClockSteps } from '../../types/queue/policy/clock-steps.js'
import type { AclUsers } from '../acl/acl-users.js'
import type { Followers } from '../stream/follow/followers.js'
import type { Cluster } from './cluster.js'
import type { Replication } from './replication.js'
import type { SlotMoves } from './slot-moves.js'
import type { Scripts } from './scripts.js'
import type { Session, SubscriptionKind, TrackingOptions } from './session.js'
import type { CommandTable } from './table.js'

export class CommandStat {
  calls = 0
  usec = 0
  rejectedCalls = 0
  failedCalls = 0
  /** Calls that went into the slow log. */
  slowCalls = 0
  slowUsec = 0
  slowUsecMax = 0
}

export type RateName = 'commands' | 'inputBytes' | 'outputBytes' | 'loopCycles' | 'loopUs'

/** Counters of INFO, reset by CONFIG RESETSTAT. */
export class Counters {
  connectionsReceived = 0
  commandsProcessed = 0
  netInputBytes = 0
  netOutputBytes = 0
  netReads = 0
  netWrites = 0
  /** Sums of Traffic.requests and Traffic.batches. */
  netRequests = 0
  netBatches = 0
  rejectedConnections = 0
  queryLimitDisconnections = 0
  outputLimitDisconnections = 0
  slowReaderDisconnections = 0
  /** The share of the expire cycle in `expiredKeys` and `expiredFields`, and the time that it took. */
  cycleExpiredKeys = 0
  cycleExpiredFields = 0
  expireCycleMs = 0
  expiredKeys = 0
  /** Fields of hashes. */
  expiredFields = 0
  evictedKeys = 0
  evictedClients = 0
  evictedScripts = 0
  totalErrorReplies = 0
  unexpectedErrorReplies = 0
}

export interface Stats extends Counters {
  keyspaceHits: number
  keyspaceMisses: number
  /** By full command name. */
  readonly commands: Map<string, CommandStat>
  /** By error code ('ERR', 'WRONGTYPE'). */
  readonly errors: Map<string, number>
  /** Iterations of the event loop, and the time that it was not idle. */
  readonly loopCycles: number
  readonly loopUs: number
  readonly rates: { perSecond(name: RateName): number }
  reset(): void
}

/** Memory management, as INFO and MEMORY see it. */
export interface MemoryParts {
  /** Under `maxmemory`: whether memory was short when the running command was admitted. */
  readonly guard: { readonly full: boolean }
  /** Sums over all streams, for INFO capacity. */
  readonly capacity: { infoFields(): Readonly<Record<string, number>> }
  /** Looks for garbage now, and gives what is free back to the system soon after. */
  purge(): void
  /** The budget, and what the process's anonymous memory consists of; by INFO field. */
  breakdown(arrayBuffers: number): Readonly<Record<string, number>>
}

/** Measures a worker's time without the stalls and pauses of the server. All times are Unix ms. */
export interface WorkerTime {
  /** When the server finished its recovery, or last was a replica. Clock steps are already applied. */
  readonly servingSinceMs: number
  /** The end of the grace period in which workers reconnect and no delivery times out; undefined once it is over. */
  graceEndMs(timeoutMs: number, nowMs: number): number | undefined
  /** Whoever began at the returned time or earlier has had `durationMs`, and what it sent in time has been read. */
  overdueUpTo(durationMs: number, nowMs: number): number
  /** For how long this server has heard its workers since then. It errs on the low side. */
  servedSince(sinceMs: number, nowMs: number): number
  /** When `durationMs` from `sinceMs` end, if the server does not stall again. */
  deadline(sinceMs: number, durationMs: number): number
}

/** The background work of stream policies. */
export interface PolicyTimers {
  readonly longWork: LongTimerWork
  readonly workerTime: WorkerTime
  /** The clock steps that were observed up to the running command. */
  readonly steps: ClockSteps
  /** False while timers are suspended. */
  readonly mayRun: boolean
  /** For INFO delivery. */
  readonly counters: Map<string, number>
  count(name: string, delta: number): void
}

export interface Pinnable {
  pin(parts: boolean): void
  unpin(parts: boolean): void
}

/** Work of a timer that takes steps, and gives the timer's next time. `owner` is the timer's policy. */
export interface LongTimerWork {
  /**
   * The timer's next runs take the steps, unless there is too much such work.
   * @param premises the work ends when one of them changes
   * @param pinned stays loaded meanwhile
   */
  begin(owner: object, premises: readonly unknown[], pinned: Pinnable, steps: Steps<number>): void
  /** Whether the owner has work that was begun under these premises. Other work of it ends. */
  has(owner: object, premises: readonly unknown[]): boolean
  /** Takes one step. Undefined unless that was the last. @throws PageMiss, and what the work throws */
  advance(owner: object): number | undefined
  end(owner: object): void
  /** For a packed stream, whose work is short and whose objects do not outlive the run. */
  runToEnd(steps: Steps<number>): number
}

/** Which writes the disk has room for. */
export interface DiskAdmission {
  /**
   * Why the disk has no room for `bytes` of this use ('MISCONF …'), or undefined.
   * @param otherBytes see DiskUse
   */
  refusal(use: DiskUse, bytes: number, otherBytes?: number): string | undefined
  readonly headroom: Headroom
  /** The part of `headroom.roomBytes` that open jobs need in order to end. */
  readonly claims: { readonly bytes: number }
}

/** The store, as INFO, SAVE and admission see it. */
export interface Durability {
  /** Starts a checkpoint, or joins the running one. Resolves when it is durable. */
  checkpoint(): Promise<void>
  readonly checkpoints: {
    readonly running: boolean
    /** Unix ms. */
    readonly lastMs: number
    readonly lastOk: boolean
    readonly lastSeconds: number
  }
  readonly disk: DiskAdmission
  /** Why writes are refused at present ('MISCONF …'), or undefined. */
  readonly writeFault: string | undefined
  /** Writes should wait: the running checkpoint, or a stalled sync, must be over first. */
  readonly congested: boolean
  /** Only while `congested`: reads should wait too. */
  readonly holdsReads: boolean
  readonly syncWatch: { readonly isStalled: boolean }
  /** Long arguments should wait before they are staged, which would delay a checkpoint further. */
  readonly checkpointOverdue: boolean
  /** Resolves when everything executed until now is on the device. */
  synced(): Promise<void>
  /** Name to number: dirty, cached, journal, retired, reclaimable and file bytes, counts; for INFO and DEBUG. */
  figures(): Record<string, number>
  /** Cold reads by latency: the count for each of COLD_READ_BOUNDS_US, and then for all slower ones. */
  coldReadBuckets(): number[]
}

export interface SlowlogEntry {
  readonly id: number
  readonly timeS: number
  readonly durationUs: number
  readonly args: readonly Buffer[]
  readonly address: string
  readonly name: string
}

export interface Slowlog {
  readonly entries: readonly SlowlogEntry[]
  reset(): void
}

export interface LatencyMonitor {
  /** Samples per event, newest last: [unix seconds, ms]. */
  readonly events: ReadonlyMap<
    string,
    { readonly samples: readonly (readonly [number, number])[]; readonly maxMs: number }
  >
  /** Forgets the named events, or all; returns how many were forgotten. */
  reset(events: readonly string[]): number
  /** Per full command name: microseconds (upper bounds) to counts, for LATENCY HISTOGRAM and latencystats. */
  histogram(
    command: string,
  ): { readonly calls: number; readonly buckets: readonly (readonly [number, number])[] } | undefined
  percentile(command: string, percent: number): number | undefined
}

/** Publish and subscribe. Names are latin1 strings. */
export interface PubSub {
  /** Each writes its confirmation to the client. */
  subscribe(session: Session, kind: SubscriptionKind, name: string): void
  unsubscribe(session: Session, kind: SubscriptionKind, name: string): void
  /** Confirms each name left, or once that there was none. */
  unsubscribeAll(session: Session, kind: SubscriptionKind): void
  /** Returns how many clients get it; one that fits by several patterns counts each time. */
  publish(channel: string, message: Buffer): number
  publishToShard(channel: string, message: Buffer): number
  /** Names with a subscriber. */
  names(kind: SubscriptionKind): Iterable<string>
  /** How many names have a subscriber. */
  count(kind: SubscriptionKind): number
  subscriberCount(kind: SubscriptionKind, name: string): number
}

/** Client-side caching. */
export interface Tracking {
  /** Turns it on, or changes its options; prefixes add up. */
  begin(session: Session, options: TrackingOptions): void
  end(session: Session): void
  /** For INFO: clients that track, keys remembered, keys times their readers, prefixes. */
  readonly clientCount: number
  readonly keyCount: number
  readonly itemCount: number
  readonly prefixCount: number
}

export interface ExchangeResult {
  readonly failed: 'connecting' | 'writing' | 'reading' | undefined
  /** What the other server had answered by then. */
  readonly reply: Buffer
}

/** How long the event loop keeps others waiting. */
export interface LoopDelay {
  readonly maxUs: number
  percentileUs(percent: number): number
  /** As exec/loop-delay. */
  busyUs(percents: readonly number[]): readonly number[] | undefined
  reset(): void
}

export interface Server {
  readonly clock: Clock
  readonly config: Config
  readonly keyspace: Keyspace
  readonly table: CommandTable
  readonly users: AclUsers
  readonly scripts: Scripts
  readonly stats: Stats
  readonly durability: Durability
  readonly integrity?: { readonly corruption: string | undefined; requestScrub(): void }
  readonly vacuum?: { request(): Promise<void> }
  readonly timers?: PolicyTimers
  readonly replication: Replication
  readonly cluster?: Cluster
  /** In cluster mode. */
  readonly slotMoves?: SlotMoves | undefined
  readonly slowlog: Slowlog
  readonly latency: LatencyMonitor
  readonly pubsub: PubSub
  readonly tracking: Tracking
  readonly followers: Followers
  /** Replies that are sent as their clients take them: running, begun ever, and what they hold. */
  readonly longReplies: { readonly count: number; readonly started: number; readonly pinnedBytes: number }
  /** What all unread replies keep, and its bound. */
  readonly replyBudget: { readonly bytes: number; readonly bytesMax: number; readonly waiting: number }
  /** How long the event loop keeps others waiting. */
  readonly loopDelay?: LoopDelay
  readonly memory?: MemoryParts
  readonly runId: string
  readonly startedAtMs: number
  readonly tcpPort: number
  readonly loading: boolean
  /** All connected clients in order of id. */
  sessions(): Iterable<Session>
  readonly sessionCount: number
  session(id: number): Session | undefined
  /** Clients that wait for keys, or for the end of a pause. */
  readonly blockedCount: number
  /** MONITOR: the client is shown every command from now on. */
  monitor(session: Session): void
  /** CLIENT PAUSE until `untilMs`; writes only, or everything. */
  pause(untilMs: number, mode: 'write' | 'all'): void
  unpause(): void
  /** Number of keys somebody is blocked on, and the like, for INFO clients. */
  readonly blockedKeyCount: number
  readonly watchedKeyCount: number
  /**
   * SHUTDOWN. Replies are finished first. `save` false skips the final checkpoint: the journal still holds everything.
   */
  shutdown(options: { save: boolean; now: boolean; force: boolean }): void
  /** DEBUG RELOAD and LOADAOF: checkpoint (RELOAD only), close, reopen, replay. Resolves when the data is back. */
  reload(options: { checkpoint: boolean }): Promise<void>
  /**
   * MIGRATE: sends `request` to the server at host:port and reads until `lines` lines have come. Blocks the process,
   * each step for at most `timeoutMs`. `failed`: the step at which it ended before that.
   */
  exchange(host: string, port: number, timeoutMs: number, request: Buffer, lines: number): ExchangeResult
  /** DEBUG SLEEP: blocks the whole process. */
  sleepSync(seconds: number): void
  /** Replaces the listening port after CONFIG SET port; rejects when it cannot bind. */
  rebind(): Promise<void>
  /** reload() applies the tls-* directives or throws, and returns a function that reverts it. */
  readonly tls?: { reload(): () => void }
  /** DEBUG SET-ACTIVE-EXPIRE. */
  activeExpire: boolean
  /** `alert` is a sentence that anyone may see. */
  readonly archiver?: { readonly alert: string | undefined } | undefined
  /**
   * INFO fields that other parts provide. They replace the command's own fields of the same name.
   * @param measureClients false to reuse the last sum of the clients' memory, which saves a visit to each client
   */
  infoFields?(measureClients?: boolean): ReadonlyMap<string, string | number>
  /** Fields of INFO persistence that are there while data are being loaded. */
  loadingFields?(): Readonly<Record<string, string | number>>
  readonly log?: { notice(message: string): void }
}
