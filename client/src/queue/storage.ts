// A storage: publishes messages, makes queues, distributes, expires. The entrance of millrace-client/queue.
// Invariant: dispose gives back connections and deletes nothing.

import { randomUUID } from 'node:crypto'
import type { Clock } from 'millrace-shared/clock'
import { systemClock } from 'millrace-shared/clock'
import { UsageError } from 'millrace-shared/usage-error'
import { copyBytes } from '../common/bytes.js'
import type { Payload } from '../common/bytes.js'
import { checkArity, checkNames } from '../common/call-checks.js'
import { Events } from '../common/events.js'
import type { GroupCommit } from '../common/group-commit.js'
import type { Metric } from '../common/metrics.js'
import type { DistributionOptions } from './distribution.js'
import { Distribution } from './distribution.js'
import type { ExpirationPolicy } from './expiration.js'
import { checkPolicy } from './expiration.js'
import { storedMessages } from './message-record.js'
import { checkChoice } from './option-checks.js'
import { newPublisher } from './publisher.js'
import type { QueueBackend, QueueInfo, Route, StoredMessage, StoreResult } from './queue-backend.js'
import { isTransient, QueueMissingError } from './queue-errors.js'
import { checkName } from './queue-keys.js'
import { MessageQueue } from './queue.js'
import { StorageHost } from './storage-host.js'
import type { StorageEvents } from './storage-host.js'

export interface StorageOptions {
  /** For how long publish asks a server again that cannot be reached (5,000). The message is stored once at most. */
  readonly publishRetryMs?: number
  readonly clock?: Clock
}

export interface QueueOptions {
  /** How long a fetched message belongs to its consumer (30,000). */
  readonly leaseMs?: number
  /**
   * Where a new queue begins: with every message that is stored ('start', the default) or with the next one ('end').
   */
  readonly from?: 'start' | 'end'
}

const LEASE_MS = 30_000
const PUBLISH_RETRY_MS = 5000
/** Messages one script of the upkeep looks at: others wait that long at most. */
const SLICE = 500
const READ_SLICE = 256

export class MessageStorage extends Events<StorageEvents> {
  readonly #backend: QueueBackend
  readonly #host: StorageHost
  readonly #publisher: GroupCommit<Buffer, StoredMessage>
  readonly #producer = randomUUID()
  readonly #disposing = new AbortController()
  readonly #distributions = new Set<Distribution>()
  readonly #unsubscribes: (() => Promise<void>)[] = []

  private constructor(
    readonly name: string,
    backend: QueueBackend,
    options: StorageOptions,
  ) {
    super()
    this.#backend = backend
    this.#host = new StorageHost(backend, name, options.clock ?? systemClock, (event, details) =>
      this.emit(event, details),
    )
    this.#publisher = newPublisher({
      store: (sequence, bodies) => this.#store(sequence, bodies),
      retryMs: options.publishRetryMs ?? PUBLISH_RETRY_MS,
      nowMs: () => this.#host.nowMs(),
      signal: this.#disposing.signal,
      onFailure: error => this.#host.failed(error),
    })
  }

  /** Opens the storage, and makes it when there is none. The backend may be shared; `dispose` leaves it open. */
  static async open(name: string, backend: QueueBackend, options: StorageOptions = {}): Promise<MessageStorage> {
    checkName('storage', name)
    checkNames(options, ['publishRetryMs', 'clock'])
    await backend.declareStorage(name)
    return new MessageStorage(name, backend, options)
  }

  /**
   * Stores a message. It is durable when this resolves only if the server syncs each write (`appendfsync always`).
   * Calls made while a request is under way share the next one.
   * @throws StorageFailure
   */
  async publish(body: Payload, options: { signal?: AbortSignal } = {}): Promise<StoredMessage> {
    checkArity(arguments, 2)
    checkNames(options, ['signal'])
    return this.#publish(copyBytes(body, 'a message body'), options.signal)
  }

  /**
   * Stores many messages in few round trips, in their order.
   * @throws UsageError, and stores none, when one is not a Payload; StorageFailure, and some may be stored
   */
  async publishMany(bodies: readonly Payload[], options: { signal?: AbortSignal } = {}): Promise<StoredMessage[]> {
    checkNames(options, ['signal'])
    if (!Array.isArray(bodies)) throw new UsageError('publishMany takes an array of message bodies')
    const copies = Array.from(bodies, body => copyBytes(body, 'a message body'))
    return Promise.all(copies.map(body => this.#publish(body, options.signal)))
  }

  async #publish(body: Buffer, signal: AbortSignal | undefined): Promise<StoredMessage> {
    signal?.throwIfAborted()
    this.#open()
    const message = await this.#publisher.add(body)
    this.#host.metrics.add('millrace_queue_published_total')
    return message
  }

  /** One attempt to store a batch. If possible, a distribution of this process enqueues the batch in the same step. */
  async #store(sequence: number, bodies: readonly Buffer[]): Promise<StoreResult> {
    const send = (routes?: readonly Route[]): Promise<StoreResult> =>
      this.#backend.store(this.name, this.#producer, sequence, bodies, routes)
    const router = [...this.#distributions].find(({ canRoute }) => canRoute)
    const stored = await (router?.store(bodies, send) ?? send())
    for (const other of this.#distributions) if (other !== router) other.offer(storedMessages(bodies, stored))
    return stored
  }

  /** Stored messages from `after` on, oldest first, to the last one there is; for replay and inspection. */
  async *messages(options: { after?: number; signal?: AbortSignal } = {}): AsyncGenerator<StoredMessage, void> {
    checkNames(options, ['after', 'signal'])
    const { after = 0, signal } = options
    for (let at = after; !signal?.aborted;) {
      const { messages, through, corrupt } = await this.#host.request(() =>
        this.#backend.read(this.name, at, READ_SLICE),
      )
      for (const { error } of corrupt ?? []) this.emit('error', error)
      yield* messages
      if (through === at) return
      at = through
    }
  }

  /** Makes the queue, or gives an existing one these settings. */
  async declareQueue(queue: string, options: QueueOptions = {}): Promise<MessageQueue> {
    checkNames(options, ['leaseMs', 'from'])
    const { leaseMs = LEASE_MS, from = 'start' } = options
    checkName('queue', queue)
    checkChoice('from', from, ['start', 'end'])
    if (!Number.isSafeInteger(leaseMs) || leaseMs < 1) {
      throw new UsageError(`a lease is a whole number of milliseconds above 0, not ${leaseMs}`)
    }
    await this.#host.request(() => this.#backend.declareQueue(this.name, queue, { leaseMs }, from))
    return new MessageQueue(queue, leaseMs, this.#host)
  }

  /** A queue that exists. @throws QueueMissingError */
  async queue(queue: string): Promise<MessageQueue> {
    const info = (await this.queues()).find(({ name }) => name === queue)
    if (info === undefined) throw new QueueMissingError(queue)
    return new MessageQueue(queue, info.settings.leaseMs, this.#host)
  }

  queues(): Promise<QueueInfo[]> {
    return this.#host.request(() => this.#backend.listQueues(this.name))
  }

  /** Deletes the queue with its messages; those of the storage stay. @returns whether there was one */
  destroyQueue(queue: string): Promise<boolean> {
    return this.#host.request(() => this.#backend.destroyQueue(this.name, queue))
  }

  policy(): Promise<ExpirationPolicy> {
    return this.#host.request(() => this.#backend.policy(this.name))
  }

  /** @throws UsageError for a policy that means nothing */
  async setPolicy(policy: ExpirationPolicy): Promise<void> {
    checkPolicy(policy)
    checkNames(policy, ['kind', ...{ never: [], after: ['seconds'], last: ['count'] }[policy.kind]])
    await this.#host.request(() => this.#backend.setPolicy(this.name, policy))
  }

  /** How many messages are stored. */
  messageCount(): Promise<number> {
    return this.#host.request(() => this.#backend.messageCount(this.name))
  }

  /** Begins to distribute in this process, until `stop`, its signal or `dispose`. Any number of processes may. */
  async distribute(options: DistributionOptions = {}): Promise<Distribution> {
    this.#open()
    const distribution = new Distribution(this.#host, options, {
      isPublishing: () => this.#publisher.isBusy,
      upkeep: signal => this.#upkeep(signal),
    })
    this.#distributions.add(distribution)
    try {
      this.#unsubscribes.push(await this.#backend.subscribe(this.name, undefined, wake => distribution.wake(wake)))
      distribution.wake({ kind: 'queues' })
    } catch (error) {
      // The poll is the net: distribution goes on without being woken.
      this.#host.failed(error as Error)
    }
    return distribution
  }

  /** Applies the policy now, in slices. @returns how many messages left the storage and its queues */
  async expire(signal?: AbortSignal): Promise<{ stored: number; queued: number }> {
    const policy = await this.policy()
    const done = { stored: 0, queued: 0 }
    if (policy.kind === 'never') return done
    let damage: unknown
    for (const { name: queue } of await this.queues()) {
      for (let cursor: number | undefined = 0; cursor !== undefined && !signal?.aborted;) {
        const at: number = cursor
        const slice = await this.#host
          .request(() => this.#backend.expireQueue(this.name, queue, policy, at, SLICE))
          .catch((error: unknown) => {
            if (isTransient(error)) throw error
            // One damaged queue must not let the others and the storage grow.
            damage ??= error
            return { removed: 0, next: undefined }
          })
        this.#expired(queue, slice.removed, 0)
        done.queued += slice.removed
        cursor = slice.next
      }
    }
    for (let removed = SLICE; removed === SLICE && !signal?.aborted;) {
      const slice = await this.#host.request(() => this.#backend.expireStorage(this.name, policy, SLICE))
      this.#expired(undefined, slice.removed, slice.undistributed)
      done.stored += slice.removed
      removed = slice.removed
    }
    if (damage !== undefined) throw damage
    return done
  }

  /** Counters of this process since the storage was opened. */
  metrics(): Metric[] {
    return this.#host.metrics.snapshot()
  }

  /** Ends distribution and publishing after what is under way. Deletes nothing, and leaves the backend open. */
  async dispose(): Promise<void> {
    if (this.#disposing.signal.aborted) return
    this.#disposing.abort()
    await Promise.all([...this.#distributions].map(distribution => distribution.stop()))
    await this.#publisher.idle()
    // The server may be gone, and what is asked of it here is only tidiness.
    await Promise.allSettled(this.#unsubscribes.map(unsubscribe => unsubscribe()))
    await this.#backend.forgetProducer(this.name, this.#producer).catch(() => undefined)
  }

  #open(): void {
    if (this.#disposing.signal.aborted) throw new UsageError(`the storage '${this.name}' was disposed of`)
  }

  #expired(queue: string | undefined, removed: number, undistributed: number): void {
    if (removed === 0) return
    this.#host.metrics.add('millrace_queue_expired_total', removed, queue === undefined ? {} : { queue })
    this.emit('expired', { queue, removed, undistributed })
  }

  async #upkeep(signal: AbortSignal): Promise<void> {
    // request() reports each failure; none of them may hold up the other queues or the distribution.
    for (const { name: queue } of await this.queues().catch(() => [])) {
      for (let count = SLICE; count === SLICE && !signal.aborted;) {
        const sweep = (): Promise<number> => this.#backend.returnExpired(this.name, queue, SLICE).catch(missingIsNone)
        count = await this.#host.request(sweep).catch(() => 0)
        this.#host.returned(queue, count)
      }
    }
    if (!signal.aborted) await this.expire(signal).catch(() => undefined)
  }
}

/** A queue destroyed between the list and the look. */
function missingIsNone(error: unknown): number {
  if (error instanceof QueueMissingError) return 0
  throw error
}

/** Names of all storages of a backend. */
export function listStorages(backend: QueueBackend): Promise<string[]> {
  return backend.listStorages()
}

/** Deletes a storage, its messages and its queues. @returns whether there was one */
export function destroyStorage(backend: QueueBackend, name: string): Promise<boolean> {
  return backend.destroyStorage(checkName('storage', name))
}
