// The options and events of a Worker.

import { types } from 'node:util'
import { UsageError } from '../../base/errors.js'
import { TIMER_MAX_MS } from '../client/waiting.js'
import { checkNames, checkWhole } from './arguments.js'
import type { Entry } from './entry.js'
import type { AnyPayload } from './payload.js'
import type { ReaderEvents } from './reader.js'
import { checkSource, COUNT_MAX } from './reads.js'
import type { ReaderOptions, SourceOptions } from './reads.js'

interface RunOptions {
  /** Handlers that run at once (16). */
  readonly concurrency?: number
  /** The most entries to fetch ahead of quick handlers (1,000). 0 for none. */
  readonly prefetch?: number
  /** How often running entries are extended. Default: a third of ACKWAIT, at most a second. Infinity for never. */
  readonly extendMs?: number
  /** After this long a handler counts as failed, and the next job takes its slot. No limit by default. */
  readonly timeoutMs?: number
  /** How long start() keeps trying while the server cannot be reached. By default it tries once. */
  readonly startTimeoutMs?: number
}

interface HandlerOptions<Payload> extends RunOptions {
  /**
   * The entry is acknowledged when the handler returns and nacked when the handler throws, unless the handler has
   * already answered it. Once `signal` is aborted, the result of a handler that uses it is ignored.
   */
  readonly handler: (entry: Entry<Payload>, signal: AbortSignal) => unknown
  readonly batch?: undefined
}

export interface BatchLimits {
  readonly size: number
  /** How long the first entry of a batch waits for more (0). */
  readonly waitMs?: number
}

interface BatchHandlerOptions<Payload> extends RunOptions {
  /** The handler may return an array with a result or promise for each entry. An Error or rejection fails its entry. */
  readonly handler: (entries: Entry<Payload>[], signal: AbortSignal) => unknown
  readonly batch: BatchLimits
}

export type WorkerOptions<Payload = AnyPayload> = SourceOptions & HandlerOptions<Payload>
export type BatchWorkerOptions<Payload = AnyPayload> = SourceOptions & BatchHandlerOptions<Payload>
export type AnyWorkerOptions = WorkerOptions | BatchWorkerOptions

export interface PrefixWorkerOptions<Payload = AnyPayload> extends ReaderOptions, HandlerOptions<Payload> {}

export interface WorkerEvents<Payload = AnyPayload> extends ReaderEvents {
  /** The handler threw, or ran out of time. */
  failed: { entry: Entry<Payload>; error: Error }
  /** An entry has failed in this worker on its last attempt or with `mode: 'fatal'`, and gets no retry. */
  dead: { entry: Entry<Payload>; error: Error }
  /** An entry has timed out or was delivered again while its handler ran. */
  lost: { entry: Entry<Payload> }
}

export const CONCURRENCY = 16
export const PREFETCH = 1000
export const OPTION_NAMES = `redis key prefix group handler consumer concurrency batch prefetch timeoutMs extendMs count
  refreshMs startTimeoutMs`.split(/\s+/)

/** @throws UsageError */
export function checkWorkerOptions(options: AnyWorkerOptions): void {
  const { handler, batch, concurrency = CONCURRENCY, prefetch = PREFETCH } = options
  const { extendMs = Infinity, timeoutMs = Infinity, startTimeoutMs = Infinity } = options
  if (typeof handler !== 'function') throw new UsageError('handler must be a function')
  checkWhole('concurrency', concurrency, COUNT_MAX)
  checkWhole('prefetch', prefetch, COUNT_MAX, 0)
  if (extendMs !== Infinity) checkWhole('extendMs', extendMs, TIMER_MAX_MS)
  if (timeoutMs !== Infinity) checkWhole('timeoutMs', timeoutMs, TIMER_MAX_MS)
  if (startTimeoutMs !== Infinity) checkWhole('startTimeoutMs', startTimeoutMs, TIMER_MAX_MS, 0)
  checkSource(options)
  if (batch === undefined && types.isGeneratorFunction(handler)) throw new UsageError('handler must not be a generator')
  if (batch === undefined) return
  if (typeof batch !== 'object' || batch === null) throw new UsageError('batch must be { size, waitMs }')
  checkNames(batch, ['size', 'waitMs'])
  checkWhole('batch.size', batch.size, COUNT_MAX)
  checkWhole('batch.waitMs', batch.waitMs ?? 0, TIMER_MAX_MS, 0)
}
