// The messages between the HTTP thread and the main thread, and between a host's supervisor and its shards.

import type { TlsOptions } from 'node:tls'
import type { ApiFailure, EntrySelection, GetRoutes, Health, Name, PostRoutes, SessionInfo } from './api.js'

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

/** One XSCAN of a download. */
export interface DownloadStep extends EntrySelection {
  /** The arguments of XSCAN. The first step has none. */
  readonly ends?: readonly [start: string, end: string]
}

export interface DownloadPiece {
  /** In RESP2, which the HTTP thread decodes. */
  readonly reply: Uint8Array
  readonly ends: readonly [start: string, end: string]
}

export interface Calls extends GetRoutes, Omit<PostRoutes, '/api/login'> {
  '/api/login': { input: PostRoutes['/api/login']['input']; output: { token: string; session: SessionInfo } }
  '/api/download': { input: DownloadStep; output: DownloadPiece }
  /** A server answers with a MetricsSnapshot, and a host with HostMetrics. */
  '/metrics': { input: { stream?: readonly Name[] }; output: object }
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

/** Monotonic, and the same in all threads and processes. */
export function sharedClockMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}
