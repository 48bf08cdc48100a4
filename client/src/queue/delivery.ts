// A fetched message in the hands of its consumer.

import { checkNames } from '../common/call-checks.js'
import { checkDelay } from './option-checks.js'
import { STATE_AFTER } from './queue-backend.js'
import type { DeliveredMessage, Receipt, SettleOutcome, SettleStep } from './queue-backend.js'
import type { FoundState } from './queue-errors.js'
import { MessageStateError, StorageFailure } from './queue-errors.js'

/** Ends or extends one delivery; many that come together share a round trip. */
export type Settle = (step: SettleStep, receipt: Receipt) => Promise<SettleOutcome>

type ReleaseDetails = Pick<Receipt, 'delayMs' | 'isUnseen'>

/**
 * Exactly one of confirm, drop and release ends it; a second one is refused without asking the server. When the lease
 * passes first, the message is somebody else's and all of them are refused.
 */
export class Delivery {
  readonly #settle: Settle
  #receiptUs: number
  #ended: FoundState | undefined
  /** Requests go one at a time, because an extension replaces the receipt that the next one needs. */
  #lastRequest: Promise<unknown> | undefined
  #isReceiptInDoubt = false
  #aborter: AbortController | undefined

  constructor(
    readonly message: DeliveredMessage,
    settle: Settle,
  ) {
    this.#settle = settle
    this.#receiptUs = message.receiptUs
  }

  /** @internal Gives back a prefetched delivery without counting it. */
  static releaseUnseen(delivery: Delivery): Promise<void> {
    return delivery.#end('release', { isUnseen: true })
  }

  /** @internal Extends the lease, or waits for the request that is ending it. */
  static async renewIfHeld(delivery: Delivery): Promise<void> {
    await (delivery.ended ? delivery.#lastRequest : delivery.extend())
  }

  /** @internal Resolves when the delivery's requests so far have ended. */
  static async idle(delivery: Delivery): Promise<void> {
    await delivery.#lastRequest?.catch(() => undefined)
  }

  /** @internal */
  static abort(delivery: Delivery, reason: Error): void {
    delivery.#aborter ??= new AbortController()
    delivery.#aborter.abort(reason)
  }

  /** 1 the first time; one more after each release or expired lease. */
  get deliveryCount(): number {
    return this.message.deliveryCount
  }

  /** Aborted when the handler has timed out or the lease turns out to be lost. */
  get signal(): AbortSignal {
    return (this.#aborter ??= new AbortController()).signal
  }

  /** Of the queue; counts from 1 in the order of enqueuing. */
  get uid(): number {
    return this.message.uid
  }

  /** Of the storage: the same message has the same in all queues. */
  get storageUid(): number {
    return this.message.storageUid
  }

  get body(): Buffer {
    return this.message.body
  }

  get publishedAtMs(): number {
    return Math.floor(this.message.publishedUs / 1000)
  }

  /** Time of the delivery or of its last extension, the receipt the server asks for. */
  get receiptUs(): number {
    return this.#receiptUs
  }

  /** Whether confirm, drop or release was done or refused. */
  get ended(): boolean {
    return this.#ended !== undefined
  }

  /** The body as text. */
  text(): string {
    return this.message.body.toString()
  }

  /** The body as JSON; what it is, the caller says. @throws SyntaxError */
  json<T = unknown>(): T {
    return JSON.parse(this.text()) as T
  }

  /** It is done. @throws MessageStateError when it is not ours any more */
  confirm(): Promise<void> {
    return this.#end('confirm')
  }

  /** It is not worth doing. @throws MessageStateError */
  drop(): Promise<void> {
    return this.#end('drop')
  }

  /** Somebody else may have it: at once and in its old place, or after `delayMs`. @throws MessageStateError */
  async release(options: { delayMs?: number } = {}): Promise<void> {
    checkNames(options, ['delayMs'])
    await this.#end('release', { delayMs: checkDelay('delayMs', options.delayMs ?? 0) })
  }

  /** The lease begins anew. @throws MessageStateError */
  async extend(): Promise<void> {
    if (this.#ended !== undefined) throw new MessageStateError('extend', [{ uid: this.uid, found: this.#ended }])
    await this.#sendInTurn('extend')
  }

  async #end(step: Exclude<SettleStep, 'extend'>, details?: ReleaseDetails): Promise<void> {
    if (this.#ended !== undefined) throw new MessageStateError(step, [{ uid: this.uid, found: this.#ended }])
    this.#ended = STATE_AFTER[step]
    await this.#sendInTurn(step, details)
  }

  #sendInTurn(step: SettleStep, details?: ReleaseDetails): Promise<void> {
    const send = (): Promise<void> => this.#send(step, details)
    return (this.#lastRequest = this.#lastRequest?.then(send, send) ?? send())
  }

  async #send(step: SettleStep, details?: ReleaseDetails): Promise<void> {
    const fallbackCount = this.#isReceiptInDoubt ? this.deliveryCount : undefined
    let outcome: SettleOutcome
    try {
      outcome = await this.#settle(step, { uid: this.uid, receiptUs: this.#receiptUs, fallbackCount, ...details })
    } catch (error) {
      // Whether it was done is not known: the caller may ask again.
      if (step !== 'extend') this.#ended = undefined
      else if (error instanceof StorageFailure && error.uncertain) this.#isReceiptInDoubt = true
      throw error
    }
    if (!outcome.done) {
      this.#ended = outcome.found
      const error = new MessageStateError(step, [{ uid: this.uid, found: outcome.found }])
      Delivery.abort(this, error)
      throw error
    }
    if (step !== 'extend') return
    this.#receiptUs = outcome.receiptUs
    this.#isReceiptInDoubt = false
  }
}
