// Runs a handler for the entries of a group, and keeps them from timing out meanwhile. Retries, backoff and dead
// letters are the server's.

import { TIMER_MAX_MS, waitAtMost } from '../client/waiting.js'
import { awaitAckWait, findAckWait } from './ack-wait.js'
import { Answers, RETRY_FOR_MS } from './answers.js'
import { checkNames } from './arguments.js'
import { Dispatcher } from './dispatcher.js'
import type { Delivery, Entry } from './entry.js'
import { Leases } from './leases.js'
import type { AnyPayload } from './payload.js'
import { newConsumerName, REFRESH_MS } from './reads.js'
import { untraced } from './tracing.js'
import { WarningEvents } from './warning-events.js'
import { checkWorkerOptions, OPTION_NAMES } from './worker-options.js'
import type { AnyWorkerOptions, BatchWorkerOptions, WorkerEvents, WorkerOptions } from './worker-options.js'

/** How long the last answers may take after the grace period of a stop. */
const AFTER_GRACE_MS = 3000

export class Worker<Payload = AnyPayload> extends WarningEvents<WorkerEvents<Payload>> {
  readonly #answers: Answers
  readonly #dispatcher: Dispatcher
  readonly #leases: Leases
  #ackWaitMs: number
  #refreshing: NodeJS.Timeout | undefined
  #finished: Promise<unknown> | undefined

  protected constructor(options: AnyWorkerOptions & { ackWaitMs?: number }) {
    super()
    const { redis, group, consumer = newConsumerName(), ackWaitMs = Infinity } = options
    const entryOf = (delivery: Delivery): Entry<Payload> => delivery.entry as Entry<Payload>
    this.#ackWaitMs = ackWaitMs
    this.#answers = new Answers(redis, group, consumer, {
      error: error => this.emit('error', error),
      dead: (delivery, error) => this.emit('dead', { entry: entryOf(delivery), error }),
    })
    this.#dispatcher = new Dispatcher(options, this.#answers, () => this.#ackWaitMs, {
      failed: (delivery, error) => this.emit('failed', { entry: entryOf(delivery), error }),
      lost: delivery => this.emit('lost', { entry: entryOf(delivery) }),
    })
    this.#leases = new Leases(this.#answers, this.#dispatcher.runs, options.extendMs)
    this.#leases.follow(ackWaitMs)
    if (options.extendMs !== Infinity) this.#followAckWait(options)
  }

  /** Rejects if the server cannot be reached, or the group is not defined with ACKWAIT. */
  static start<Payload = AnyPayload>(options: BatchWorkerOptions<Payload>): Promise<Worker<Payload>>
  static start<Payload = AnyPayload>(options: WorkerOptions<Payload>): Promise<Worker<Payload>>
  // `Parameters` and `ReturnType` read the last overload. If that were generic, the payload would be `unknown`.
  static start(options: WorkerOptions): Promise<Worker>
  static start(options: AnyWorkerOptions): Promise<Worker> {
    // Timers and connections would otherwise stay in the caller's trace for the life of the worker.
    return untraced(async () => {
      // A subclass may have further options.
      if (this === Worker) checkNames(options, OPTION_NAMES)
      checkWorkerOptions(options)
      return new this({ ...options, ackWaitMs: await awaitAckWait(options, options.startTimeoutMs) })
    })
  }

  get consumer(): string {
    return this.#answers.consumer
  }

  /**
   * Waits for the running handlers, and closes the worker's connections. Resolves at most a few seconds after the
   * handlers end, even if the server does not answer.
   * @param graceMs after so long, the entries that still run are given back without counting an attempt
   */
  async stop({ graceMs = Infinity }: { graceMs?: number } = {}): Promise<void> {
    const { runs } = this.#dispatcher
    const deadlineMs = performance.now() + graceMs + AFTER_GRACE_MS
    const timer = graceMs <= TIMER_MAX_MS ? setTimeout(() => runs.giveUp('running'), graceMs) : undefined
    await (this.#finished ??= Promise.all([this.#dispatcher.stop(), runs.ended()]))
    clearTimeout(timer)
    clearTimeout(this.#refreshing)
    this.#refreshing = undefined
    this.#leases.stop()
    await waitAtMost(this.#answers.settled(), Math.max(Math.min(deadlineMs - performance.now(), RETRY_FOR_MS), 1000))
    this.#answers.close()
  }

  #followAckWait(options: AnyWorkerOptions): void {
    const refresh = async (): Promise<void> => {
      // Errors are ignored here, because the reads report an unreachable server or a missing group.
      this.#ackWaitMs = await findAckWait(this.#answers.commands.current, options).catch(() => this.#ackWaitMs)
      if (this.#refreshing === undefined) return
      this.#leases.follow(this.#ackWaitMs)
      this.#refreshing.refresh()
    }
    this.#refreshing = setTimeout(() => void refresh(), options.refreshMs ?? REFRESH_MS)
  }
}

/** A Worker that does not extend deliveries, unless `extendMs` is given. */
export class PrefixWorker<Payload = AnyPayload> extends Worker<Payload> {
  static override start<Payload = AnyPayload>(options: BatchWorkerOptions<Payload>): Promise<PrefixWorker<Payload>>
  static override start<Payload = AnyPayload>(options: WorkerOptions<Payload>): Promise<PrefixWorker<Payload>>
  static override start(options: WorkerOptions): Promise<PrefixWorker>
  static override start(options: AnyWorkerOptions): Promise<PrefixWorker> {
    return super.start({ ...options, extendMs: options.extendMs ?? Infinity } as WorkerOptions)
  }
}
