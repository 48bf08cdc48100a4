// The seam between a connection (net/) and its client (exec/). Interfaces only: net/ implements Transport and calls a
// ClientHandler; exec/ implements ClientHandler and holds a Transport.

import type { Traffic } from '../../commands/table/session.js'
import type { Request } from '../../resp/request.js'

/** What a connection tells its client. No method may throw except for broken invariants. */
export interface ClientHandler {
  /**
   * One command. `request` is valid until this returns. 'stop': parse nothing more until Transport.resume(), which may
   * already have been called from inside onRequest (then parsing simply goes on).
   */
  onRequest(request: Request): 'go-on' | 'stop'
  /**
   * The client broke the protocol: answer '-ERR <text>' and end. Nothing is parsed or read any more; the handler is
   * expected to send the error and to call Transport.endAfterSend().
   */
  onFault(text: string): void
  /**
   * The client has closed its side, or the connection has broken. Commands that were already received are still
   * delivered. This method may be called more than once, and from inside Transport.send().
   */
  onHangUp?(): void
  /**
   * Called after onHangUp(), once the last complete command has been handled. The handler should close the connection
   * after handing over the replies. Without this method, the connection ends in the next event-loop iteration.
   */
  onInputEnd?(): void
  /**
   * True while parsing is stopped by the server's own work. Input beyond `queryBytesMax` then waits in the socket,
   * instead of ending the connection.
   */
  waitsForServer?(): boolean
  /** True while the client's commands read the store, which makes a long run of them too slow for one iteration. */
  readsStore?(): boolean
  /** Bytes came that are no whole command yet and are kept. */
  onPartialInput?(): void
  /** Some of the output left; `unsentBytes` has become smaller. For streaming replies and output limits. */
  onDrain?(): void
  /**
   * True while Redis' `timeout` does not apply: blocked and subscribed clients. Without it the timeout always applies.
   */
  mayIdle?(): boolean
  /** The connection is gone, for whatever reason; called exactly once. Nothing can be sent any more. */
  onClose(): void
}

/** Limits of the request parser; may change at run time. */
export interface ParserLimits {
  /** proto-max-bulk-len. */
  bulkBytesMax: number
  /** client-query-buffer-limit: bytes received but not yet executed; above it the connection is closed. */
  queryBytesMax: number
  /** Redis' small limits for clients that have not authenticated: 10 arguments of at most 16 KiB. */
  unauthenticated: boolean
}

/** What a client can do to its connection. Everything is harmless after the connection's end. */
export interface Transport {
  /** 'ip:port' ('[ip]:port' for IPv6) of the peer; '<path>:0' for a Unix socket. */
  readonly address: string
  readonly localAddress: string
  readonly unix: boolean
  /** Numeric file descriptor for CLIENT LIST, -1 when unknown. */
  readonly fd: number
  /** Sends the chunks in order by one writev. The bytes must never change afterwards; nothing is copied. */
  send(chunks: Buffer[]): void
  /** Sends as much of bytes[from, to) as can leave now, behind all before it, and keeps none. Returns how many. */
  sendAtOnce?(bytes: Buffer, view: DataView, from: number, to: number): number
  /** Follows sendAtOnce() before any other call: until then it may gather what it takes with what others do. */
  endSends?(): void
  /** Goes on parsing after 'stop'. The first batch of buffered commands is handled from inside this call. */
  resume(): void
  /** The next received command that was neither handled nor peeked at, unless `aheadMax` such wait before it. */
  peek?(aheadMax: number): Request | undefined
  /** Ends at once; unsent output is lost. */
  destroy(): void
  /** Discards all further output, as after a reset. Received commands are still handled, and then the input ends. */
  abandonOutput(): void
  /** True once output can no longer reach the client. */
  readonly isOutputLost: boolean
  /** Reads nothing more, sends what was handed over, then ends. */
  endAfterSend(): void
  /** Stops (or, with false, resumes) reading from the socket: back-pressure without bound for the peer. */
  pauseReading(paused?: boolean): void
  setParserLimits(limits: Partial<ParserLimits>): void
  /** Output handed over that has not reached the kernel. */
  readonly unsentBytes: number
  readonly unsentChunks: number
  /** It keeps no chunk beyond those that `unsentBytes` counts, so their memory may be reused. */
  readonly releasesChunks?: boolean
  /** Output that the kernel has and the peer has not taken. It shrinks long before the socket is writable again. */
  kernelOutputBytes?(): number
  /** `bufferedInputBytes` is above the limit, so nothing more is read until commands run. */
  readonly isInputFull?: boolean
  /** Bytes received and not yet handed to onRequest. */
  readonly bufferedInputBytes: number
  /** Room in the input buffer beyond those bytes. */
  readonly freeInputBytes: number
  readonly closed: boolean
  readonly traffic?: Traffic
}
