// A delivery as the application sees it.

import { checkArity } from '../common/call-checks.js'
import { decodeFields } from '../common/replies.js'
import type { Answers } from './answers.js'
import { failureOf } from './arguments.js'
import type { Failure } from './arguments.js'
import type { Delivery } from './delivery.js'
import type { AnyPayload, JsonName, JsonValue, TextFields } from './payload.js'

export class Entry<Payload = AnyPayload> {
  /** Defines `fields` as an own property, so that a copy of an entry has the fields too. */
  static readonly #lazyFields: PropertyDescriptor & ThisType<Entry> = {
    enumerable: true,
    configurable: true,
    get() {
      return (this.#fields ??= decodeFields(this.rawFields))
    },
    set(fields: Record<string, string>) {
      this.#fields = fields
    },
  }

  /** Without the client's `keyPrefix`. */
  readonly stream: string
  readonly id: string
  /** Alternating names and values, as stored. */
  readonly rawFields: readonly Buffer[]
  /** The number of this attempt, from 1. */
  readonly attempt: number
  /** A failure of this attempt is final, because of `maxDeliver`. */
  readonly isLastAttempt: boolean
  /** Decoded as UTF-8. */
  declare readonly fields: TextFields<Payload>
  readonly #answers: Answers
  readonly #delivery: Delivery
  #fields: Record<string, string> | undefined

  constructor(answers: Answers, delivery: Delivery) {
    this.#answers = answers
    this.#delivery = delivery
    this.stream = delivery.stream.name
    this.id = delivery.id
    this.rawFields = delivery.rawFields
    this.attempt = delivery.number
    this.isLastAttempt = delivery.isLast
    Object.defineProperty(this, 'fields', Entry.#lazyFields)
  }

  /** The handler and every event get the same object for a delivery. */
  static of<Payload = AnyPayload>(answers: Answers, delivery: Delivery): Entry<Payload> {
    return (delivery.view ??= new Entry(answers, delivery)) as Entry<Payload>
  }

  static deliveryOf(entry: Entry): Delivery {
    return entry.#delivery
  }

  /** ack() or nack() has been called, or the handler has ended. */
  get isAnswered(): boolean {
    return this.#delivery.verdict !== undefined
  }

  /** Parses a field as JSON. Returns undefined if the field is absent, and null if the field is empty. */
  json<Name extends JsonName<Payload>>(name: Name): JsonValue<Payload, Name> {
    const fields = this.fields as Record<string, string>
    return Object.hasOwn(fields, name) ? JSON.parse(fields[name] || 'null') : (undefined as never)
  }

  async ack(): Promise<void> {
    await this.#answers.succeed(this.#delivery)
  }

  /** Does nothing if this delivery has ended, for example by a timeout. An error or a text is the reason. */
  async nack(failure: Failure | Error | string = {}): Promise<void> {
    try {
      checkArity(arguments, 1)
      failure = failureOf(failure)
    } catch (error) {
      throw (this.#delivery.refusedNack = error as Error)
    }
    await this.#answers.fail(this.#delivery, failure)
  }

  /** Restarts ACKWAIT. False if this delivery has ended or was cancelled. */
  extend(): Promise<boolean> {
    return this.#answers.isOwned(this.#delivery)
  }
}
