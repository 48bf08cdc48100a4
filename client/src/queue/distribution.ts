// Distribution: offers stored messages to each queue's filter and enqueues what it accepts.
//
// It goes in rounds. A round takes one bounded slice for every queue and sends all of them in one round trip, so a
// queue far behind costs the others nothing but its slice. Messages that this process published itself come from
// memory. If the filter allows, they need no round at all: the script that stores them enqueues them too (routes.ts).
// Invariants: (1) a queue's watermark moves only inside the script that enqueues, and only from the uid just before
// its messages; a process that was overtaken learns the watermark and goes on from there; (2) a filter that throws or
// hangs holds only its own queue; (3) what this process remembers or is notified of is a hint that the backend
// verifies; (4) rounds, refreshes and the results of routes take turns, so a queue's messages are reported in order.

import { UsageError } from 'millrace-shared/usage-error'
import { checkDefined, checkNames } from '../common/call-checks.js'
import { asError, callGuarded } from '../common/events.js'
import { afterMicrotasks, Bell, doubledMs, pause } from '../common/waiting.js'
import { copyMessage, storedMessages } from './message-record.js'
import { MessageWindow } from './message-window.js'
import { checkAtLeast, checkChoice } from './option-checks.js'
import type { EnqueueBatch, EnqueueResult, Route, StoredMessage, StoreResult, Wake } from './queue-backend.js'
import { routesMax, routesOf } from './routes.js'
import { filterSlice } from './slice-filter.js'
import type { FilterOptions } from './slice-filter.js'
import type { StorageHost } from './storage-host.js'

export interface DistributionOptions extends FilterOptions {
  /** After messages were enqueued by this process. */
  readonly onEnqueued?: (queue: string, messages: readonly StoredMessage[]) => void
  /** Messages of one queue in one round (256). */
  readonly sliceMessages?: number
  /** How long it waits at most when nothing woke it (1,000). */
  readonly pollMs?: number
  /** How often leases are ended and the expiration policy is applied (1,000). */
  readonly upkeepMs?: number
  readonly signal?: AbortSignal
}

interface QueueProgress {
  watermark: number
  /** Rounds in a row in which somebody else was faster. */
  overtaken: number
  /** Rounds in a row that ended with an error of the filter or of the enqueue. */
  errors: number
  isFiltering?: boolean
  /** Filtered, and waiting for the next round. */
  batch?: EnqueueBatch
  /** Not before. */
  restUntilMs: number
}

const OPTION_NAMES = `filter bodyFilter filterTimeoutMs onFilterError onEnqueued sliceMessages pollMs upkeepMs
  signal`.split(/\s+/)
const SLICE_MESSAGES = 256
const GATHER_MS = 1
const FAILURE_FIRST_MS = 50
const FAILURE_MAX_MS = 2000
const OVERTAKEN_FIRST_MS = 2
const OVERTAKEN_MAX_MS = 100

export class Distribution {
  readonly #stopping = new AbortController()
  readonly #bell = new Bell()
  readonly #window = new MessageWindow()
  readonly #queues = new Map<string, QueueProgress>()
  readonly #running: Promise<void>
  #needsRefresh = true
  #lastUid = 0
  /** The latest consecutive uids that this process has stored, as the range (from, through]. */
  #own = { from: 0, through: 0 }
  /** `#storing` is the pending store with routes, and `#lastTurn` the last serialized step. Neither rejects. */
  #storing: Promise<unknown> | undefined
  #lastTurn: Promise<unknown> = Promise.resolve()

  constructor(
    private readonly host: StorageHost,
    private readonly options: DistributionOptions,
    private readonly owner: {
      isPublishing(): boolean
      /** Ends leases, applies the policy. Reports its own failures. */
      upkeep(signal: AbortSignal): Promise<void>
    },
  ) {
    checkNames(options, OPTION_NAMES)
    if ((options.filter ?? options.bodyFilter) === undefined) checkDefined(options, ['filter', 'bodyFilter'])
    const { sliceMessages, filterTimeoutMs, pollMs, upkeepMs } = options
    checkAtLeast(1, { sliceMessages, filterTimeoutMs })
    checkAtLeast(0, { pollMs, upkeepMs })
    checkChoice('onFilterError', options.onFilterError, ['retry', 'skip'])
    if (options.filter !== undefined && options.bodyFilter !== undefined) {
      throw new UsageError('a distribution takes either filter or bodyFilter')
    }
    options.signal?.addEventListener('abort', () => this.#stopping.abort(), { once: true })
    if (options.signal?.aborted) this.#stopping.abort()
    this.#running = this.#run()
  }

  /** Lets the requests in flight finish, and resolves when the distribution has ended. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#running
    await this.#storing
    await this.#lastTurn
  }

  /**
   * @internal Whether `store` can enqueue. A `filter` rules that out: it needs the uid and time of a stored message.
   */
  get canRoute(): boolean {
    return this.options.filter === undefined && !this.#stopping.signal.aborted
  }

  /** @internal Stores bodies with `send`, and has them enqueued in the same step where possible. One call at a time. */
  async store(bodies: readonly Buffer[], send: (routes: Route[]) => Promise<StoreResult>): Promise<StoreResult> {
    const { sliceMessages = SLICE_MESSAGES, bodyFilter } = this.options
    const most = bodies.length > sliceMessages ? 0 : routesMax(bodies)
    const healthy = [...this.#queues].filter(([, { errors }]) => errors === 0).slice(0, most)
    // Catch up first: a queue that is one store behind would stay behind for as long as this process keeps publishing.
    const { from, through } = this.#own
    const isJustBehind = (mark: number): boolean => mark >= from && mark < through && through - mark <= sliceMessages
    if (healthy.some(([, { watermark }]) => isJustBehind(watermark))) {
      await this.#inTurn(() => this.#round(this.#stopping.signal))
    }
    const queues = this.canRoute ? healthy.map(([queue]) => queue) : []
    const routes = routesOf(queues, bodies, bodyFilter)
    const storing = send(routes).then(stored => {
      this.#stored(storedMessages(bodies, stored), routes, stored.enqueued)
      return stored
    })
    this.#storing = storing.catch(() => undefined)
    return storing
  }

  #stored(messages: readonly StoredMessage[], routes: readonly Route[], results: StoreResult['enqueued']): void {
    const [from, through] = [messages[0].uid - 1, messages[messages.length - 1].uid]
    this.#own = { from: this.#own.through === from ? this.#own.from : from, through }
    if (routes.length === 0) return this.offer(messages)
    const copies = messages.map(copyMessage)
    void this.#inTurn(() => {
      routes.forEach(({ queue, verdicts }, i) => {
        const [progress, result] = [this.#queues.get(queue), results[i]]
        if (result === undefined) return
        // A round or a refresh that ended in the meantime may know a later watermark.
        if (progress !== undefined) progress.watermark = Math.max(progress.watermark, result.watermark)
        if (result.moved) this.#report(queue, verdicts === undefined ? copies : copies.filter((_, at) => verdicts[at]))
      })
      if ([...this.#queues.values()].some(({ watermark }) => watermark < through)) this.offer(copies)
      else this.#lastUid = Math.max(this.#lastUid, through)
    })
  }

  #inTurn<T>(step: () => T | Promise<T>): Promise<T> {
    const result = this.#lastTurn.then(step)
    this.#lastTurn = result.catch(() => undefined)
    return result
  }

  /** Messages that this process has just stored. */
  offer(messages: readonly StoredMessage[]): void {
    if (this.#stopping.signal.aborted) return
    for (const message of messages) this.#window.add(copyMessage(message))
    const last = messages.at(-1)
    if (last !== undefined && last.uid > this.#lastUid) this.#lastUid = last.uid
    this.#bell.ring()
  }

  /** Somebody stored messages, or queues came or went. */
  wake(wake: Wake): void {
    if (wake.kind === 'stored' && wake.lastUid !== undefined) {
      // What this process stored itself was offered already.
      if (wake.lastUid <= this.#lastUid) return
      this.#lastUid = wake.lastUid
    } else this.#needsRefresh = true
    this.#bell.ring()
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping
    const { pollMs = 1000, upkeepMs = 1000 } = this.options
    let failures = 0
    let upkeepDueMs = 0
    let pollDueMs = 0
    while (!signal.aborted) {
      try {
        if (this.host.nowMs() >= upkeepDueMs) {
          upkeepDueMs = this.host.nowMs() + upkeepMs
          await this.owner.upkeep(signal)
          if (signal.aborted) return
        }
        if (this.#needsRefresh || this.host.nowMs() >= pollDueMs) {
          pollDueMs = this.host.nowMs() + Number(pollMs)
          await this.#inTurn(() => this.#refresh())
        }
        const moved = await this.#inTurn(() => this.#round(signal))
        failures = 0
        // A back end in memory has no round trips to save, and its callers may never yield to the event loop.
        if (moved && !this.canRoute && this.host.backend.kind === 'redis') await this.#gather(signal)
        if (moved) continue
        const woken = await this.#bell.wait(this.#waitMs(Math.min(pollMs, upkeepMs)), signal)
        // The net below the wakes: one that got lost costs a poll.
        if (!woken) this.#needsRefresh = true
      } catch (error) {
        this.host.failed(asError(error))
        this.#needsRefresh = true
        await pause(doubledMs(++failures, FAILURE_FIRST_MS, FAILURE_MAX_MS), signal)
      }
    }
  }

  /**
   * Delays the next round for as long as this process publishes without a break, up to GATHER_MS, so that the round
   * takes several messages. Neither a lone message nor a backlog waits.
   */
  async #gather(signal: AbortSignal): Promise<void> {
    const untilMs = this.host.nowMs() + GATHER_MS
    while (!signal.aborted && !this.#hasFullSlice()) {
      // A caller that publishes one message after another has begun its next by then.
      await afterMicrotasks()
      const mayWait = this.owner.isPublishing() && this.host.nowMs() < untilMs
      const hasRung = mayWait && (await this.#bell.wait(GATHER_MS, signal))
      if (signal.aborted) return this.#lastRound()
      if (!hasRung) return
    }
  }

  /** Enqueues what `#gather` has held back at a stop. It does not wait for an asynchronous filter. */
  async #lastRound(): Promise<void> {
    const round = new AbortController()
    await this.#inTurn(() => this.#round(round.signal)).finally(() => round.abort())
  }

  #hasFullSlice(): boolean {
    const { sliceMessages = SLICE_MESSAGES } = this.options
    return [...this.#queues.values()].some(
      ({ watermark, errors, isFiltering }) =>
        errors === 0 && !isFiltering && this.#lastUid - watermark >= sliceMessages,
    )
  }

  /** Until the first queue that rests may go on. */
  #waitMs(atMostMs: number): number {
    const nowMs = this.host.nowMs()
    let waitMs = atMostMs
    for (const { restUntilMs, watermark, isFiltering } of this.#queues.values()) {
      if (!isFiltering && watermark < this.#lastUid) waitMs = Math.min(waitMs, Math.max(restUntilMs - nowMs, 1))
    }
    return waitMs
  }

  /** Takes the backend's numbers even when they are lower: a storage or a queue may have been recreated. */
  async #refresh(): Promise<void> {
    const { backend, storage } = this.host
    this.#needsRefresh = false
    this.#lastUid = 0
    const [infos, lastUid] = await Promise.all([backend.listQueues(storage), backend.lastUid(storage)])
    this.#lastUid = Math.max(this.#lastUid, lastUid)
    for (const name of this.#queues.keys()) if (!infos.some(info => info.name === name)) this.#queues.delete(name)
    for (const { name, watermark } of infos) {
      const known = this.#queues.get(name)
      if (known !== undefined) known.watermark = watermark
      else this.#queues.set(name, { watermark, overtaken: 0, errors: 0, restUntilMs: 0 })
    }
  }

  /** @returns whether any watermark moved */
  async #round(signal: AbortSignal): Promise<boolean> {
    const { backend, storage } = this.host
    const batches: EnqueueBatch[] = []
    const nowMs = this.host.nowMs()
    for (const [queue, progress] of this.#queues) {
      const isDue = progress.watermark < this.#lastUid && progress.restUntilMs <= nowMs
      if (isDue && !progress.isFiltering && progress.batch === undefined) {
        await this.#startSlice(queue, progress, signal).catch((error: Error) => this.#failed(progress, error))
      }
      if (progress.batch !== undefined) batches.push(progress.batch)
      progress.batch = undefined
      if (signal.aborted) return false
    }
    if (batches.length === 0) return false
    const results = await backend
      .enqueue(storage, batches)
      .catch((error: Error) => batches.map(({ from }) => ({ moved: false, watermark: from, error })))
    const moved = results.map((result, i) => this.#took(batches[i], result))
    this.#window.forgetThrough(this.#queues.values().reduce((low, { watermark }) => Math.min(low, watermark), Infinity))
    return moved.includes(true)
  }

  /** Does not wait for an asynchronous filter: its batch joins a later round. */
  async #startSlice(queue: string, progress: QueueProgress, signal: AbortSignal): Promise<void> {
    const { sliceMessages = SLICE_MESSAGES } = this.options
    const from = progress.watermark
    const { messages, through } = await this.#messagesAfter(from, Math.floor(sliceMessages))
    if (through <= from) return this.wake({ kind: 'queues' })
    progress.isFiltering = true
    void filterSlice(queue, messages, this.options, {
      signal,
      failed: (message, error) => {
        this.host.metrics.add('millrace_queue_filter_errors_total', 1, { queue })
        this.host.tell('filterError', { queue, message, error })
      },
      done: (accepted, heldAt) => {
        const to = heldAt === undefined ? through : heldAt - 1
        if (to > from) progress.batch = { queue, from, to, accepted, offered: messages }
        if (heldAt !== undefined) this.#backOff(progress)
        progress.isFiltering = false
        this.#bell.ring()
      },
    })
  }

  #failed(progress: QueueProgress, error: Error): void {
    this.host.failed(error)
    this.#backOff(progress)
  }

  #backOff(progress: QueueProgress): void {
    progress.restUntilMs = this.host.nowMs() + doubledMs(++progress.errors, FAILURE_FIRST_MS, FAILURE_MAX_MS)
    // The retry reads the storage, where the message that failed may have expired or been replaced.
    this.#window.forgetThrough(Infinity)
  }

  async #messagesAfter(from: number, limit: number): Promise<{ messages: readonly StoredMessage[]; through: number }> {
    const own = this.#window.after(from, limit)
    if (own.length > 0) return { messages: own, through: own[own.length - 1].uid }
    const read = await this.host.backend.read(this.host.storage, from, limit)
    for (const { error } of read.corrupt ?? []) this.host.failed(error)
    if (read.through > from) this.#lastUid = Math.max(this.#lastUid, read.through)
    // The other queues want the same messages next.
    for (const message of read.messages) this.#window.add(message)
    return read
  }

  #took(batch: EnqueueBatch, result: EnqueueResult | undefined): boolean {
    const progress = this.#queues.get(batch.queue)
    if (result === undefined) {
      this.#queues.delete(batch.queue)
      return false
    }
    if (progress === undefined) return false
    progress.watermark = result.watermark
    if (result.error !== undefined) {
      this.#failed(progress, result.error)
      return false
    }
    if (!result.moved) {
      if (result.watermark <= batch.from) {
        this.#window.forgetThrough(Infinity)
        this.#needsRefresh = true
      }
      // Two that distribute the same queue would do everything twice: whoever was late leaves the other ahead.
      const restMs = doubledMs(++progress.overtaken, OVERTAKEN_FIRST_MS, OVERTAKEN_MAX_MS)
      progress.restUntilMs = this.host.nowMs() + restMs
      return false
    }
    progress.overtaken = progress.errors = 0
    this.#report(batch.queue, batch.accepted)
    return true
  }

  #report(queue: string, enqueued: readonly StoredMessage[]): void {
    if (enqueued.length === 0) return
    this.host.metrics.add('millrace_queue_enqueued_total', enqueued.length, { queue })
    this.host.tell('enqueued', { queue, count: enqueued.length })
    callGuarded(
      () => this.options.onEnqueued?.(queue, enqueued.map(copyMessage)),
      error => this.host.failed(error),
    )
  }
}
