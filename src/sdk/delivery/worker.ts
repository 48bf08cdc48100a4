// Runs a handler for the entries of a group, and keeps them from timing out meanwhile. Retries, backoff and dead
// letters are the server's.

import { UsageError } from '../../base/errors.js'
import { GROUP_OPTIONS } from '../../base/policy-options.js'
import type { GroupOptions } from '../../base/policy-options.js'
import { Connection } from '../client/connection.js'
import { asError, Events } from '../client/events.js'
import { HandlerTimeoutError } from '../client/handler-timeout.js'
import { selectedDb } from '../client/open-client.js'
import { TIMER_MAX_MS } from '../client/waiting.js'
import { checkNames, checkWhole } from './arguments.js'
import type { Entry } from './entry.js'
import { statusOf } from './policies.js'
import { getPrefixGroup, listPrefixes } from './prefixes.js'
import { checkSource, COUNT_MAX, Reader, REFRESH_MS } from './reader.js'
import type { ReaderEvents, ReaderOptions, Source } from './reader.js'
import { inTraceOf } from './tracing.js'

interface HandlerOptions {
  /**
   * The entry is acknowledged when it returns and nacked when it throws, unless it has done either itself. Once
   * `signal` is aborted, its result is ignored.
   */
  readonly handler: (entry: Entry, signal: AbortSignal) => unknown
  /** Handlers that run at once (16). It is also the default of `count`. */
  readonly concurrency?: number
  /** How often running entries are extended: by default a third of the group's ACKWAIT. Infinity for never. */
  readonly extendMs?: number
  /** After so long a handler counts as failed, and another takes its place. No limit by default. */
  readonly timeoutMs?: number
}

export type WorkerOptions = Omit<ReaderOptions, 'prefix'> & Source & HandlerOptions

export interface PrefixWorkerOptions extends ReaderOptions, HandlerOptions {}

export interface WorkerEvents extends ReaderEvents {
  /** The handler threw, or ran out of time. */
  failed: { entry: Entry; error: Error }
  /** An entry has timed out or passed to another consumer while its handler ran. */
  lost: { entry: Entry }
}

interface Job {
  readonly entry: Entry
  readonly controller: AbortController
  /** Ends the wait for the handler: with an error if it has failed. */
  readonly end: (error?: Error) => void
  isExtending: boolean
}

/** The entry then outlasts one extension that fails. */
const EXTENSIONS_PER_ACK_WAIT = 3
const OPTIONS = 'redis key prefix group handler consumer concurrency timeoutMs extendMs count refreshMs'.split(' ')

export class Worker extends Events<WorkerEvents> {
  readonly #reader: Reader
  readonly #options: HandlerOptions
  readonly #lanes: Promise<void>[]
  readonly #jobs = new Set<Job>()
  #extendMs = Infinity
  #extending: NodeJS.Timeout | undefined
  #refreshing: NodeJS.Timeout | undefined
  /** Aborts the jobs that outlast the grace period of stop(). */
  readonly #stopped = new Error('the worker has stopped')

  protected constructor(options: WorkerOptions & { concurrency: number; extendMs: number }) {
    super()
    const { concurrency, count = concurrency, extendMs } = options
    this.#options = options
    this.#reader = new Reader({ ...options, count }, extendMs)
    this.#reader.on('error', error => this.emit('error', error))
    this.#lanes = Array.from({ length: concurrency }, () => this.#work())
    this.#extendEvery(extendMs)
  }

  /** Rejects if the server cannot be reached, or the group is not defined with ACKWAIT. */
  static async start(options: WorkerOptions): Promise<Worker> {
    const { handler, concurrency = 16, extendMs = Infinity, timeoutMs = Infinity } = options
    if (typeof handler !== 'function') throw new UsageError('handler must be a function')
    // A subclass may have further options.
    if (this === Worker) checkNames(options, OPTIONS)
    checkWhole('concurrency', concurrency, COUNT_MAX)
    if (extendMs !== Infinity) checkWhole('extendMs', extendMs, TIMER_MAX_MS)
    if (timeoutMs !== Infinity) checkWhole('timeoutMs', timeoutMs, TIMER_MAX_MS)
    checkSource(options)
    const connection = Connection.open(options.redis, { db: selectedDb(options.redis) })
    const usualMs = await usualExtendMs(connection, options).finally(() => connection.close())
    const worker = new this({ ...options, concurrency, extendMs: options.extendMs ?? usualMs })
    if (options.extendMs === undefined) worker.#followAckWait(options)
    return worker
  }

  get consumer(): string {
    return this.#reader.consumer
  }

  /**
   * Waits for the running handlers, and closes the worker's connections.
   * @param graceMs after so long, the entries that still run are given back without counting an attempt
   */
  async stop({ graceMs = Infinity }: { graceMs?: number } = {}): Promise<void> {
    const giveUp = (): void => this.#jobs.forEach(job => abort(job, this.#stopped))
    const timer = graceMs <= TIMER_MAX_MS ? setTimeout(giveUp, graceMs) : undefined
    await Promise.all([this.#reader.stop(), ...this.#lanes])
    clearTimeout(timer)
    clearTimeout(this.#refreshing)
    this.#refreshing = undefined
    this.#extendEvery(Infinity)
    await this.#reader.close()
  }

  #extendEvery(ms: number): void {
    if (ms === this.#extendMs) return
    this.#extendMs = ms
    clearInterval(this.#extending)
    if (ms === Infinity) return
    this.#extending = setInterval(() => this.#jobs.forEach(this.#extend), ms)
    this.#jobs.forEach(this.#extend)
  }

  #followAckWait(options: WorkerOptions): void {
    const refresh = async (): Promise<void> => {
      // The reader reports a server that cannot be reached, and a group that is gone.
      const ms = await usualExtendMs(this.#reader.connection, options).catch(() => this.#extendMs)
      if (this.#refreshing === undefined) return
      this.#extendEvery(ms)
      this.#refreshing.refresh()
    }
    this.#refreshing = setTimeout(() => void refresh(), options.refreshMs ?? REFRESH_MS)
  }

  async #work(): Promise<void> {
    for await (const entry of this.#reader) {
      const controller = new AbortController()
      const error = await this.#handle(entry, controller)
      const { aborted, reason } = controller.signal
      // A nack of a lost entry could fail its next delivery to this consumer.
      if (aborted && reason instanceof LostError) continue
      if (error !== undefined && error !== this.#stopped) this.emit('failed', { entry, error })
      if (entry.isAnswered) continue
      const failure = error === this.#stopped ? ({ mode: 'silent', delayMs: 0 } as const) : {}
      await (error === undefined ? entry.ack() : entry.nack(failure)).catch(this.#report)
    }
  }

  /** Resolves with the reason if it fails. */
  async #handle(entry: Entry, controller: AbortController): Promise<Error | undefined> {
    const { handler, timeoutMs = Infinity } = this.#options
    const run = async (): Promise<void> => void (await inTraceOf(entry.fields, () => handler(entry, controller.signal)))
    let job!: Job
    const ended = new Promise<Error | undefined>(end => (job = { entry, controller, end, isExtending: false }))
    const timer =
      timeoutMs < Infinity ? setTimeout(() => abort(job, new HandlerTimeoutError(timeoutMs)), timeoutMs) : undefined
    this.#jobs.add(job)
    run().then(
      () => job.end(),
      error => job.end(asError(error)),
    )
    const error = await ended
    this.#jobs.delete(job)
    clearTimeout(timer)
    return error
  }

  readonly #extend = (job: Job): void => {
    const { entry, controller } = job
    if (job.isExtending || entry.isAnswered || controller.signal.aborted) return
    job.isExtending = true
    const check = (isOwned: boolean): void => {
      if (isOwned || entry.isAnswered || !this.#jobs.has(job)) return
      // Its lane stays taken until the handler has ended.
      controller.abort(new LostError('the entry has timed out or passed to another consumer'))
      this.emit('lost', { entry })
    }
    void entry
      .extend()
      .then(check, this.#report)
      .finally(() => (job.isExtending = false))
  }

  readonly #report = (error: unknown): void => this.emit('error', asError(error))
}

/** A Worker that fetches ahead and extends nothing, unless it is given `extendMs`. */
export class PrefixWorker extends Worker {
  static override start(options: WorkerOptions): Promise<PrefixWorker> {
    return super.start({ ...options, extendMs: options.extendMs ?? Infinity })
  }
}

class LostError extends Error {}

/** Stops waiting for the handler. */
function abort(job: Job, reason: Error): void {
  job.end(reason)
  job.controller.abort(reason)
}

/** @throws UsageError if the group has no ACKWAIT */
async function usualExtendMs(connection: Connection, { key, prefix, group }: WorkerOptions): Promise<number> {
  const ackWaitMs =
    key === undefined
      ? await ackWaitOfPrefix(connection, prefix, group)
      : statusOf<GroupOptions, GroupOptions>(
          await connection.textWithKey<string[]>('XCFGGET', key, 'GROUP', group),
          GROUP_OPTIONS,
        ).ackWaitMs
  if (ackWaitMs !== null) return Math.min(Math.ceil(ackWaitMs / EXTENSIONS_PER_ACK_WAIT), TIMER_MAX_MS)
  throw new UsageError(`the group '${group}' needs ackWaitMs, or the entries of a worker that dies would never return`)
}

/** Its own, or else that of the longest prefix that it inherits from. */
async function ackWaitOfPrefix({ client }: Connection, prefix: string, group: string): Promise<number | null> {
  const own = await getPrefixGroup(client, prefix, group)
  if (own === null) throw new UsageError(`the prefix '${prefix}' has no group '${group}'; see setPrefixGroup`)
  if (own.ackWaitMs !== null) return own.ackWaitMs
  // A user without access to the list is told that ACKWAIT is missing.
  const all = await listPrefixes(client).catch(() => [])
  for (const outer of all.filter(one => one.prefix !== prefix && prefix.startsWith(one.prefix)).reverse()) {
    const inherited = outer.groups.includes(group) ? await getPrefixGroup(client, outer.prefix, group) : null
    if (inherited !== null && inherited.ackWaitMs !== null) return inherited.ackWaitMs
  }
  return null
}
