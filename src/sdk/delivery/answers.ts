// Sends a consumer's answers to its deliveries: acknowledgements in batches, failures, extensions and the outcomes of
// requests. An outcome is stored before its delivery ends, so a requester that sees the end can read the outcome.

import { setMaxListeners } from 'node:events'
import type { Argument } from '../client/connection.js'
import { asError } from '../client/events.js'
import type { RedisTarget } from '../client/redis-client.js'
import { doubledMs, pause } from '../client/waiting.js'
import { nackArguments, REASON_MAX, reasonArguments } from './arguments.js'
import type { Failure } from './arguments.js'
import type { Answering, Delivery, Stream } from './entry.js'
import { isPassing, isRefusal, reasonOf } from './errors.js'
import { RenewedConnection } from './primaries.js'
import { addressOf, encodeOutcome, storeOutcome, wakeRequester } from './results.js'
import type { Outcome, ReplyAddress } from './results.js'
import { untraced } from './tracing.js'

/** How long an answer is retried: long enough to outlast a failover. */
export const RETRY_FOR_MS = 10_000
const RETRY_FIRST_MS = 20
const RETRY_MAX_MS = 1000

export interface AnswerListener {
  /** A request that nobody waits for has failed. */
  error(error: Error): void
  /** The server has accepted a failure after which the entry gets no retry. */
  dead?(delivery: Delivery, error: Error): void
}

/** The unsent acknowledgements of one stream. */
interface AckBatch {
  readonly stream: Stream
  readonly ids: string[]
  readonly waiters: ((sent: Promise<unknown>) => void)[]
}

export class Answers implements Answering {
  readonly commands: RenewedConnection
  readonly #listener: AnswerListener
  readonly #closed = new AbortController()
  readonly #unsent = new Map<string, AckBatch>()
  readonly #unconfirmed = new Set<Promise<unknown>>()

  /** @throws UsageError */
  constructor(
    redis: RedisTarget,
    readonly group: string,
    readonly consumer: string,
    listener: AnswerListener,
  ) {
    this.commands = new RenewedConnection(redis)
    this.#listener = listener
    setMaxListeners(0, this.#closed.signal)
  }

  /** As succeed(), but only queues the acknowledgement where that is safe. The caller must then call flush() soon. */
  succeedLater(delivery: Delivery, result: unknown): Promise<void> | undefined {
    if (delivery.mayBeLast || this.#addressOf(delivery) !== undefined) return this.succeed(delivery, result)
    delivery.isAnswered = true
    this.#batchOf(delivery.stream).ids.push(delivery.id)
    return undefined
  }

  succeed(delivery: Delivery, result: unknown): Promise<void> {
    const address = delivery.isAnswered ? undefined : this.#addressOf(delivery)
    delivery.isAnswered = true
    return address === undefined ? this.acknowledge(delivery) : this.#track(this.#reply(delivery, address, result))
  }

  /** Stores no outcome. Calls that are made together share one XACK, but a last attempt is sent at once. */
  async acknowledge(delivery: Delivery): Promise<void> {
    const batch = this.#batchOf(delivery.stream)
    batch.ids.push(delivery.id)
    const sent = new Promise(resolve => batch.waiters.push(resolve))
    if (delivery.mayBeLast) this.flush()
    else if (batch.waiters.length === 1) queueMicrotask(() => this.flush())
    await sent
  }

  /** @param error the cause of the failure, which the listener gets */
  fail(delivery: Delivery, failure: Failure, error?: Error): Promise<void> {
    const wasAnswered = delivery.isAnswered
    delivery.isAnswered = true
    // The nack of a lost delivery could end the next delivery, which has the same number after SILENT.
    if (delivery.revoked === 'lost') return Promise.resolve()
    const isFinal = failure.mode === 'fatal' || (delivery.isLast && failure.mode !== 'silent')
    if (!isFinal || wasAnswered) return this.#track(this.#nack([delivery], failure)).then(() => undefined)
    return this.#track(this.#failForGood(delivery, failure, error ?? new Error(failure.reason ?? 'the job failed')))
  }

  /** Releases deliveries without counting an attempt. Never rejects. */
  async giveBack(deliveries: readonly Delivery[]): Promise<void> {
    for (const delivery of deliveries) delivery.isAnswered = true
    const send = (alike: Delivery[]): Promise<unknown> =>
      this.#track(this.#nack(alike, { mode: 'silent', delayMs: 0 })).catch(this.report)
    await Promise.all(this.commands.current.pipelined(() => byStreamAndNumber(deliveries).map(send)))
  }

  /**
   * Settles a delivery that is in doubt. If the server still has it in flight, the delivery is acknowledged, or
   * released without counting an attempt, because a timeout could turn a good job into a dead letter.
   */
  settleDoubt(delivery: Delivery, isDone: boolean, result: unknown): Promise<void> {
    const settle = async (): Promise<void> => {
      const [state] = await this.#repeat(() => this.extend([delivery]))
      if (state === 1) await (isDone ? this.succeed(delivery, result) : this.giveBack([delivery]))
    }
    return this.#track(settle())
  }

  async isOwned(delivery: Delivery): Promise<boolean> {
    return delivery.revoked === undefined && (await this.#repeat(() => this.extend([delivery])))[0] === 1
  }

  /** Sends one XEXTEND. The deliveries must have the same stream and delivery number. */
  extend(alike: readonly Delivery[]): Promise<number[]> {
    const [{ stream, number }] = alike
    const args = [this.consumer, 'IDS', alike.length, ...alike.map(({ id }) => id)]
    return this.#sendWithOptions('XEXTEND', stream, args, number === 0 ? [] : ['DELIVERY', number])
  }

  /** Sends the queued acknowledgements. */
  flush(): void {
    if (this.#unsent.size === 0) return
    const batches = [...this.#unsent.values()]
    this.#unsent.clear()
    const send = ({ stream, ids, waiters }: AckBatch): void => {
      const sent = this.#track(this.#repeat(() => this.#send('XACK', stream, ids)))
      for (const resolve of waiters) resolve(sent)
      if (waiters.length < ids.length) sent.catch(this.report)
    }
    untraced(() => this.commands.current.pipelined(() => batches.forEach(send)))
  }

  /** Resolves when every answer is confirmed or has failed. */
  async settled(): Promise<void> {
    for (this.flush(); this.#unconfirmed.size > 0; this.flush()) await Promise.allSettled(this.#unconfirmed)
  }

  close(): void {
    this.#closed.abort()
    this.commands.close()
  }

  readonly report = (error: unknown): void => this.#listener.error(asError(error))

  #addressOf(delivery: Delivery): ReplyAddress | undefined {
    return delivery.revoked === 'cancelled' ? undefined : addressOf(delivery, delivery.stream.key, this.group)
  }

  #batchOf(stream: Stream): AckBatch {
    let batch = this.#unsent.get(stream.identity)
    if (batch === undefined) this.#unsent.set(stream.identity, (batch = { stream, ids: [], waiters: [] }))
    return batch
  }

  async #reply(delivery: Delivery, address: ReplyAddress, value: unknown): Promise<void> {
    const isStored = await this.#store(address, { value })
    await Promise.all([this.acknowledge(delivery), isStored && this.#wake(address)])
  }

  async #failForGood(delivery: Delivery, failure: Failure, error: Error): Promise<void> {
    const address = this.#addressOf(delivery)
    const isStored =
      address !== undefined && (await this.#store(address, { error: reasonOf(error).slice(0, REASON_MAX) }))
    if ((await this.#nack([delivery], failure)) === 0 || delivery.revoked !== undefined) return
    this.#listener.dead?.(delivery, error)
    if (isStored) await this.#wake(address)
  }

  /** Stores an outcome. False after a permanent refusal; the delivery should still end, as a retry would fail too. */
  async #store(address: ReplyAddress, outcome: Outcome): Promise<boolean> {
    const json = encodeOutcome(outcome)
    try {
      await this.#repeat(() => this.commands.request(connection => storeOutcome(connection, address, json)))
      return true
    } catch (error) {
      if (isPassing(error as Error)) throw error
      this.report(error)
      return false
    }
  }

  /** The wake-up is not retried, because the requester also polls. */
  #wake(address: ReplyAddress): Promise<void> {
    return this.commands.request(connection => wakeRequester(connection, address)).catch(this.report)
  }

  #nack(alike: readonly Delivery[], { reason, ...failure }: Failure): Promise<number> {
    const [{ stream, number }] = alike
    const ids = alike.map(({ id }) => id)
    const args = nackArguments(ids, { ...failure, owner: this.consumer })
    const options = number === 0 ? [] : ['DELIVERY', number, ...reasonArguments(reason)]
    // A resend could end the entry's next delivery, unless its number differs. ACKWAIT makes up for a lost nack.
    const isIdempotent = number > 0 && failure.mode !== 'silent'
    return this.#repeat(() => this.#sendWithOptions('XNACK', stream, args, options), isIdempotent)
  }

  /** Resends without the options after ERR: after a failover during an upgrade, the new primary may not know them. */
  async #sendWithOptions<Reply>(
    name: Uppercase<string>,
    stream: Stream,
    args: Argument[],
    options: Argument[],
  ): Promise<Reply> {
    try {
      return await this.#send(name, stream, args.concat(options))
    } catch (error) {
      if (options.length === 0 || !(error as Error).message.startsWith('ERR ')) throw error
      return this.#send(name, stream, args)
    }
  }

  #send<Reply>(name: Uppercase<string>, { key }: Stream, args: readonly Argument[]): Promise<Reply> {
    return this.commands.request(connection => connection.textWithStoredKey<Reply>(name, key, this.group, args))
  }

  async #repeat<Reply>(send: () => Promise<Reply>, isIdempotent = true): Promise<Reply> {
    const { signal } = this.#closed
    let deadlineMs: number | undefined
    for (let attempt = 1; ; attempt++) {
      try {
        return await send()
      } catch (error) {
        const mayRepeat = isPassing(error as Error) && (isIdempotent || isRefusal(error as Error))
        deadlineMs ??= performance.now() + RETRY_FOR_MS
        if (!mayRepeat || signal.aborted || performance.now() > deadlineMs) throw error
      }
      await pause(doubledMs(attempt, RETRY_FIRST_MS, RETRY_MAX_MS), signal)
    }
  }

  #track<Result>(work: Promise<Result>): Promise<Result> {
    const forget = (): void => void this.#unconfirmed.delete(work)
    this.#unconfirmed.add(work)
    work.then(forget, forget)
    return work
  }
}

/** The sets of deliveries that one XEXTEND or XNACK can name. */
export function byStreamAndNumber(deliveries: Iterable<Delivery>): Delivery[][] {
  const sets = new Map<string, Delivery[]>()
  for (const delivery of deliveries) {
    const name = `${delivery.number} ${delivery.stream.identity}`
    const alike = sets.get(name)
    if (alike === undefined) sets.set(name, [delivery])
    else alike.push(delivery)
  }
  return [...sets.values()]
}
