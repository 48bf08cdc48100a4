// The messages between the HTTP thread and the main thread, and between a host's supervisor and its shards.

import type { TlsOptions } from 'node:tls'
import type {
  ApiFailure,
  ClusterView,
  GetRoutes,
  GroupHealth,
  Health,
  MailboxList,
  Name,
  PostRoutes,
  PrefixQueue,
  PrefixRef,
  SessionInfo,
} from './api.js'

/** A call that has not started by then never does. */
export const CALL_TIMEOUT_MS = 10_000
/** Upper bounds of the latency buckets: 1.024 µs, doubling up to a second. */
export const LATENCY_BOUNDS_US: readonly number[] = Array.from({ length: 21 }, (_, power) => 1.024 * 2 ** power)

export interface ListenSettings {
  readonly port: number
  readonly bind: readonly string[]
  readonly allowedHosts: readonly string[]
  readonly tls: TlsOptions | undefined
}

export interface Peer {
  readonly ip: string
  readonly port: number
  /** From Basic authentication, as latin1. */
  readonly basic?: { readonly user: string; readonly password: string }
  /** From the session cookie. */
  readonly token?: string
}

export interface CommandFigures {
  readonly name: string
  readonly calls: number
  readonly failed: number
  readonly rejected: number
  readonly totalUs: number
  /** Calls in each of LATENCY_BOUNDS_US, not cumulative. */
  readonly buckets: readonly number[]
}

export interface ReplicaFigures {
  readonly address: string
  readonly online: boolean
  readonly lag: number
  readonly lagUnit: 'records' | 'bytes'
  readonly lagSeconds: number
}

export interface ServerFigures {
  /** By their names in INFO. */
  readonly fields: Readonly<Record<string, string | number>>
  readonly databases: readonly { readonly db: number; readonly keys: number }[]
  readonly commands: readonly CommandFigures[]
  /** As Durability.coldReadBuckets(). */
  readonly coldReadBuckets: readonly number[]
  readonly replicas: readonly ReplicaFigures[]
  readonly cluster: ClusterView
}

export interface GroupSeries {
  readonly groups: readonly GroupHealth[]
  readonly omitted: number
  readonly scanning: boolean
  readonly oldestObservationMs: number
}

export interface PrefixSeries {
  readonly queues: readonly PrefixQueue[]
  readonly worst: readonly (PrefixRef & { group: Name; stream: Name; entries: number; waitedMs: number })[]
  readonly omitted: number
}

/** A part is missing while the data load, or if the user may not see it. */
export interface MetricsSnapshot {
  readonly health: Health
  readonly server: ServerFigures | undefined
  readonly series: GroupSeries | undefined
  readonly prefixes: PrefixSeries | undefined
  readonly mailboxes: MailboxList | undefined
}

/** By shard. A shard that did not answer has no snapshot. */
export interface HostMetrics {
  readonly shards: readonly { readonly snapshot: MetricsSnapshot | undefined; readonly restarts: number }[]
}

export interface Calls extends GetRoutes, Omit<PostRoutes, '/api/login'> {
  '/api/login': { input: PostRoutes['/api/login']['input']; output: { token: string; session: SessionInfo } }
  '/metrics': { input: { stream?: readonly Name[] }; output: MetricsSnapshot | HostMetrics }
}

export type Input<Route extends keyof Calls> = Calls[Route]['input']
export type Output<Route extends keyof Calls> = Calls[Route]['output']

export interface Call {
  readonly kind: 'call'
  readonly id: number
  readonly route: keyof Calls
  /** Validated against the route's schema. */
  readonly input: unknown
  readonly peer: Peer
  /** See sharedClockMs(). */
  readonly deadlineMs: number
}

export type FromWorker =
  | Call
  | { readonly kind: 'probe' }
  | { readonly kind: 'listening' }
  | { readonly kind: 'listen-failed' | 'log'; readonly message: string }

export type ToWorker =
  | { readonly kind: 'result'; readonly id: number; readonly output?: unknown; readonly failure?: ApiFailure }
  | { readonly kind: 'health'; readonly health: Health }
  | { readonly kind: 'listen'; readonly settings: ListenSettings }

/** One end of a link between threads or processes. */
export interface Port<Received, Sent> {
  postMessage(message: Sent): void
  on(event: 'message', listener: (message: Received) => void): unknown
}

/** Monotonic, and the same in all threads and processes. */
export function sharedClockMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}
