// A queue of a storage as its consumers see it: fetch and settle by hand, or a loop.
//
// Invariant of the loops: a message that was fetched is confirmed, dropped or released by us, or its lease passes.
// Ending a loop, by `break` or by its signal, releases what was fetched ahead and not handed out.

import { UsageError } from 'millrace-shared/usage-error'
import { checkNames } from '../common/call-checks.js'
import { GroupCommit } from '../common/group-commit.js'
import { Arrivals } from './arrivals.js'
import { Delivery } from './delivery.js'
import type { Settle } from './delivery.js'
import { FetchPace } from './fetch-pace.js'
import { checkAtLeast, checkChoice } from './option-checks.js'
import { Prefetcher } from './prefetcher.js'
import type { FetchedBatch, MessageSource } from './prefetcher.js'
import type { DeliveredMessage, QueueCounts, Receipt, SettleOutcome, SettleStep } from './queue-backend.js'
import type { MessageState, Refusal } from './queue-errors.js'
import { MessageStateError } from './queue-errors.js'
import type { StorageHost } from './storage-host.js'
import { WorkLoop } from './work-loop.js'
import type { MessageHandler, WorkOptions } from './work-loop.js'
import { WorkRequests } from './work-requests.js'

export interface FetchOptions {
  /** How long to wait for a first message when there is none (0: not at all). */
  readonly waitMs?: number
  readonly signal?: AbortSignal
}

export interface ConsumeOptions {
  readonly signal?: AbortSignal
  /** How many messages are fetched at once and held ahead of the loop (16). */
  readonly prefetch?: number
  /** How often an empty queue is looked at when nothing woke the loop (1,000). */
  readonly pollMs?: number
}

const FETCH_MAX = 1000
const SETTLE_MAX = 1000
const POLL_MS = 1000
const PREFETCH = 16
const CONSUME_OPTIONS = ['signal', 'prefetch', 'pollMs']
const WORK_OPTIONS = [...CONSUME_OPTIONS, 'concurrency', 'onError', 'backoffMs', 'maxDeliveries', 'handlerTimeoutMs']

export class MessageQueue {
  readonly #groups = new Map<SettleStep, GroupCommit<Receipt, SettleOutcome>>()
  readonly #newGroup = (step: SettleStep): GroupCommit<Receipt, SettleOutcome> =>
    new GroupCommit(receipts => this.#settle(step, receipts), { itemsMax: SETTLE_MAX })
  readonly #settleInGroup: Settle = (step, receipt) =>
    this.#groups.getOrInsertComputed(step, this.#newGroup).add(receipt)
  readonly #arrivals: Arrivals

  constructor(
    readonly name: string,
    /** How long a fetched message is its consumer's, as it was when this handle was made. */
    readonly leaseMs: number,
    private readonly host: StorageHost,
  ) {
    this.#arrivals = new Arrivals(wake => host.request(() => host.backend.subscribe(host.storage, name, wake)))
  }

  /**
   * The oldest idle messages, up to `count` (1 to 1,000), each to exactly one of all consumers.
   * @throws StorageFailure; QueueMissingError when the queue was destroyed
   */
  async fetch(count = 1, options: FetchOptions = {}): Promise<Delivery[]> {
    checkNames(options, ['waitMs', 'signal'])
    const { waitMs = 0, signal } = options
    if (!Number.isSafeInteger(count) || count < 1 || count > FETCH_MAX) {
      throw new UsageError(`a fetch takes 1 to ${FETCH_MAX} messages, not ${count}`)
    }
    if (Number.isNaN(Number(waitMs))) throw new UsageError(`waitMs must be a number, not ${waitMs}`)
    signal?.throwIfAborted()
    const untilMs = this.host.nowMs() + Number(waitMs)
    for (;;) {
      const { deliveries, dueInMs, version } = await this.#fetch(count)
      const leftMs = waitMs > 0 ? untilMs - this.host.nowMs() : 0
      if (deliveries.length > 0 || leftMs <= 0 || signal?.aborted) return deliveries
      await this.#arrivals.wait(version, Math.min(POLL_MS, leftMs, dueInMs), signal)
    }
  }

  /** All of them in one round trip. @throws MessageStateError naming those that were refused; the others are done */
  confirm(deliveries: readonly Delivery[]): Promise<void> {
    return endAll('confirm', deliveries)
  }

  /** @throws MessageStateError, as confirm does */
  drop(deliveries: readonly Delivery[]): Promise<void> {
    return endAll('drop', deliveries)
  }

  /** @throws MessageStateError, as confirm does */
  release(deliveries: readonly Delivery[]): Promise<void> {
    return endAll('release', deliveries)
  }

  /** @throws MessageStateError, as confirm does */
  extend(deliveries: readonly Delivery[]): Promise<void> {
    return endAll('extend', deliveries)
  }

  /** Counted from the sets themselves, all at one moment. */
  counts(): Promise<QueueCounts> {
    return this.host.request(() => this.host.backend.counts(this.host.storage, this.name))
  }

  /** The first messages of a state, by the time they came into it; takes none of them. */
  async list(state: MessageState, limit = 100): Promise<DeliveredMessage[]> {
    checkChoice('state', String(state), ['idle', 'consuming', 'confirmed', 'dropped'])
    return this.host.request(() => this.host.backend.list(this.host.storage, this.name, state, limit))
  }

  /**
   * Endless; ends when `signal` is aborted. The body of the loop settles each delivery itself.
   * @throws StorageFailure; the loop may be begun again
   */
  async *consume(options: ConsumeOptions = {}): AsyncGenerator<Delivery, void, undefined> {
    checkNames(options, CONSUME_OPTIONS)
    const prefetcher = this.#prefetcher(options, count => this.#fetch(count()))
    try {
      for (;;) {
        const delivery = await prefetcher.next(() => options.prefetch ?? PREFETCH)
        if (delivery === undefined) return
        yield delivery
      }
    } finally {
      await prefetcher.close()
    }
  }

  /**
   * Runs `handler` for each message and confirms it; a message whose handler failed is retried after a backoff, or
   * dropped. Leases of running handlers are extended, and server outages are waited out. Resolves when `signal` was
   * aborted and the last handler has ended.
   * @throws QueueMissingError or a permanent StorageFailure, after the running handlers have ended
   */
  async work(handler: MessageHandler, options: WorkOptions = {}): Promise<void> {
    checkNames(options, WORK_OPTIONS)
    const settle: Settle = (step, receipt) =>
      step === 'confirm' ? requests.confirm(receipt) : this.#settleInGroup(step, receipt)
    const requests: WorkRequests = new WorkRequests(
      {
        confirm: receipts => this.#settle('confirm', receipts),
        fetch: (count, confirms) => this.#fetch(count, settle, confirms),
      },
      SETTLE_MAX,
      // A request to the memory backend costs too little to wait for.
      this.host.backend.kind === 'memory' ? undefined : new FetchPace(FETCH_MAX, () => this.host.nowMs()),
    )
    const prefetcher = this.#prefetcher(options, count => requests.fetch(count))
    await new WorkLoop(prefetcher, handler, options, this.name, this.host).run()
  }

  #prefetcher({ prefetch, pollMs = POLL_MS, signal }: ConsumeOptions, fetch: MessageSource['fetch']): Prefetcher {
    checkAtLeast(1, { prefetch })
    checkAtLeast(0, { pollMs })
    return new Prefetcher({ arrivals: this.#arrivals, fetch, nowMs: () => this.host.nowMs() }, pollMs, signal)
  }

  /**
   * @param settle the function that settles the fetched deliveries
   * @param confirms receipts to confirm first, in the same request
   */
  async #fetch(wanted: number, settle = this.#settleInGroup, confirms: readonly Receipt[] = []): Promise<FetchedBatch> {
    const { backend, storage } = this.host
    const count = Math.min(Math.ceil(wanted), FETCH_MAX)
    const { version } = this.#arrivals
    const result = await this.host.request(() => backend.fetch(storage, this.name, count, confirms))
    const { messages, corrupt = [], returned, leaseMs = this.leaseMs, dueInMs = Infinity, confirmed } = result
    if (confirmed !== undefined) this.#reportSettled('confirm', confirms, confirmed)
    this.host.metrics.add('millrace_queue_fetched_total', messages.length, { queue: this.name })
    this.host.returned(this.name, returned)
    const deliveries = messages.map(message => new Delivery(message, settle))
    const batch = { deliveries, leaseMs, dueInMs, version, confirmed }
    if (corrupt.length === 0) return batch
    for (const { error } of corrupt) this.host.tell('error', error)
    // If the drop fails, the corrupt messages are delivered again when their lease expires.
    const dropped = await this.#settle('drop', corrupt).catch(() => undefined)
    if (dropped === undefined || messages.length > 0) return batch
    // A failure of the next fetch must not hide the outcome of the confirms, so the work loop sends that fetch itself.
    return confirms.length > 0 ? { ...batch, dueInMs: 0 } : this.#fetch(count, settle)
  }

  async #settle(step: SettleStep, receipts: readonly Receipt[]): Promise<SettleOutcome[]> {
    const { backend, storage } = this.host
    const outcomes = await this.host.request(() => backend.settle(storage, this.name, step, receipts))
    this.#reportSettled(step, receipts, outcomes)
    return outcomes
  }

  #reportSettled(step: SettleStep, receipts: readonly Receipt[], outcomes: readonly SettleOutcome[]): void {
    const refusals = outcomes.flatMap((outcome, i) =>
      outcome.done ? [] : [{ uid: receipts[i].uid, found: outcome.found }],
    )
    const labels = { queue: this.name, step }
    this.host.metrics.add('millrace_queue_settled_total', outcomes.length - refusals.length, labels)
    if (refusals.length === 0) return
    this.host.metrics.add('millrace_queue_refused_total', refusals.length, labels)
    this.host.tell('refused', { ...labels, refusals })
  }
}

async function endAll(step: SettleStep, deliveries: readonly Delivery[]): Promise<void> {
  const results = await Promise.allSettled(deliveries.map(delivery => delivery[step]()))
  const refused: Refusal[] = []
  for (const result of results) {
    if (result.status === 'fulfilled') continue
    if (!(result.reason instanceof MessageStateError)) throw result.reason
    refused.push(...result.reason.refused)
  }
  if (refused.length > 0) throw new MessageStateError(step, refused)
}
