// Runs a handler for the entries of a group, and keeps them from timing out meanwhile. Retries, backoff and dead
// letters are the server's.

import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { Events } from '../common/events.js'
import { checkNames } from '../common/call-checks.js'
import { TIMER_MAX_MS, waitAtMost } from '../common/waiting.js'
import { awaitAckWait, findAckWait } from './ack-wait.js'
import { Answers, WAIT_MS } from './answers.js'
import { ConsumerCommands } from './consumer-commands.js'
import type { Delivery } from './delivery.js'
import { Dispatcher } from './dispatcher.js'
import { Entry } from './entry.js'
import { Leases } from './leases.js'
import type { AnyPayload } from './payload.js'
import { patienceFor, RenewedConnection } from './renewed-connection.js'
import type { Runs } from './runs.js'
import { untraced } from './tracing.js'
import { checkWorkerOptions, OPTION_NAMES, REFRESH_MS } from './worker-options.js'
import type { AnyWorkerOptions, BatchWorkerOptions, WorkerEvents, WorkerOptions } from './worker-options.js'

/** How long the last answers may take after the grace period of a stop. */
const AFTER_GRACE_MS = 3000

interface WorkerParts {
  readonly answers: Answers
  readonly runs: Runs
}

const partsByWorker = new WeakMap<object, WorkerParts>()

/** For the library's own subclass. A protected member could clash with one of an application's subclass. */
export function partsOf(worker: Worker): WorkerParts {
  return partsByWorker.get(worker)!
}

export class Worker<Payload = AnyPayload> extends Events<WorkerEvents<Payload>> {
  readonly #answers: Answers
  readonly #dispatcher: Dispatcher
  readonly #leases: Leases
  #refreshing: NodeJS.Timeout | undefined
  #finished: Promise<unknown> | undefined

  protected constructor(options: AnyWorkerOptions & { ackWaitMs: number }) {
    super()
    const { redis, group, ackWaitMs, consumer = `${hostname()}-${process.pid}-${randomUUID().slice(0, 8)}` } = options
    const entryOf = (delivery: Delivery): Entry<Payload> => Entry.of(this.#answers, delivery)
    const connection = new RenewedConnection(redis, () => patienceFor(this.#leases.ackWaitMs))
    this.#answers = new Answers(new ConsumerCommands(connection, group, consumer), {
      confirmed: () => this.#dispatcher.reads.confirmed(),
      error: error => this.emit('error', error),
      dead: (delivery, error) => this.emit('dead', { entry: entryOf(delivery), error }),
    })
    this.#leases = new Leases(this.#answers, options.extendMs)
    this.#leases.follow(ackWaitMs)
    this.#dispatcher = new Dispatcher(options, this.#answers, this.#leases, {
      failed: (delivery, error) => this.emit('failed', { entry: entryOf(delivery), error }),
      lost: delivery => this.emit('lost', { entry: entryOf(delivery) }),
    })
    partsByWorker.set(this, { answers: this.#answers, runs: this.#dispatcher.runs })
    this.#followAckWait(options)
  }

  /** Rejects if the server cannot be reached, or the group is not defined with ACKWAIT. */
  static start(options: WorkerOptions): Promise<Worker>
  // A wrapped handler takes its types from the first overload.
  static start<Payload = AnyPayload>(options: BatchWorkerOptions<Payload>): Promise<Worker<Payload>>
  static start<Payload = AnyPayload>(options: WorkerOptions<Payload>): Promise<Worker<Payload>>
  // `Parameters` and `ReturnType` read the last overload. If that were generic, the payload would be `unknown`.
  static start(options: WorkerOptions): Promise<Worker>
  static start(options: AnyWorkerOptions): Promise<Worker> {
    // Timers and connections would otherwise stay in the caller's trace for the life of the worker.
    return untraced(async () => {
      checkNames(options, OPTION_NAMES)
      checkWorkerOptions(options)
      return new this({ ...options, ackWaitMs: await awaitAckWait(options, options.startTimeoutMs) })
    })
  }

  get consumer(): string {
    return this.#answers.commands.consumer
  }

  /**
   * Waits for the running handlers, and closes the worker's connections. Resolves at most a few seconds after the
   * handlers end, even if the server does not answer.
   * @param graceMs after so long, the entries that still run are given back without counting an attempt
   */
  async stop(options: { graceMs?: number } = {}): Promise<void> {
    // A signal's listener passes the signal's name.
    if (typeof options !== 'string') checkNames(options, ['graceMs'])
    const { graceMs = Infinity } = options
    const { runs } = this.#dispatcher
    const deadlineMs = performance.now() + graceMs + AFTER_GRACE_MS
    const timer = graceMs <= TIMER_MAX_MS ? setTimeout(() => runs.giveUp('running'), graceMs) : undefined
    await (this.#finished ??= Promise.all([this.#dispatcher.stop(), runs.ended()]))
    clearTimeout(timer)
    clearTimeout(this.#refreshing)
    this.#refreshing = undefined
    await waitAtMost(this.#answers.settled(), Math.max(Math.min(deadlineMs - performance.now(), WAIT_MS), 1000))
    this.#leases.stop()
    this.#answers.close()
  }

  /** These requests also show whether an idle connection has become silent. */
  #followAckWait(options: AnyWorkerOptions): void {
    const refresh = async (): Promise<void> => {
      // Errors are ignored here, because the reads report an unreachable server or a missing group.
      const found = this.#answers.commands.connection.request(current => findAckWait(current, options))
      const ackWaitMs = await found.catch(() => this.#leases.ackWaitMs)
      if (this.#refreshing === undefined) return
      this.#leases.follow(ackWaitMs)
      this.#refreshing.refresh()
    }
    this.#refreshing = setTimeout(() => void refresh(), options.refreshMs ?? REFRESH_MS)
  }
}
