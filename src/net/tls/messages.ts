// The messages between the main thread and the TLS thread.

import type { ConnectionOptions, TlsOptions } from 'node:tls'
import type { MessagePort } from 'node:worker_threads'

export interface TlsSettings {
  readonly options: TlsOptions
  /** Sessions that can be resumed by ID: 0 for none, Infinity for no limit. */
  readonly sessionsMax: number
  /** The field of a client certificate that names an ACL user. */
  readonly userField: 'off' | 'CN' | 'URI'
}

/** The TLS thread owns both descriptors from then on. */
export interface NewClient {
  readonly id: number
  readonly networkFd: number
  readonly plaintextFd: number
}

/** Sends `request` to another server and reads `lines` lines. */
export interface ExchangeRequest {
  readonly options: ConnectionOptions
  /** Those of tls-expected-peer-name. */
  readonly peerNames: readonly string[]
  readonly timeoutMs: number
  readonly request: Uint8Array
  readonly lines: number
}

export interface ExchangeChannel {
  readonly replyPort: MessagePort
  /** One shared counter, raised periodically while the exchange runs and once more after the reply is posted. */
  readonly heartbeat: Int32Array
}

export type ToWorker =
  | { readonly kind: 'configure'; readonly settings: TlsSettings }
  | ({ readonly kind: 'accept' } & NewClient)
  | ({ readonly kind: 'exchange' } & ExchangeRequest & ExchangeChannel)
  | { readonly kind: 'release'; readonly id: number }
  | { readonly kind: 'stop' }

/** Each 'accept' is answered once, by 'secure' or 'failed'. */
export type FromWorker =
  | { readonly kind: 'secure'; readonly id: number; readonly userNames: readonly string[] }
  | { readonly kind: 'failed'; readonly id: number; readonly reason: string }
