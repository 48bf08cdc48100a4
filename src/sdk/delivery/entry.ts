// A delivery as the application sees it.

import { failureOf } from './arguments.js'
import type { Failure } from './arguments.js'
import type { Delivery } from './delivery.js'
import type { AnyPayload, JsonName, JsonValue, TextFields } from './payload.js'
import { REQUEST_FIELDS } from './results.js'

/** The requests that end or extend a delivery. */
export interface Answering {
  succeed(delivery: Delivery, result: unknown): Promise<void>
  fail(delivery: Delivery, failure: Failure): Promise<void>
  isOwned(delivery: Delivery): Promise<boolean>
}

export class Entry<Payload = AnyPayload> {
  /** Defines `fields` as an own property, so that a copy of an entry has the fields too. */
  static readonly #lazyFields: PropertyDescriptor & ThisType<Entry> = {
    enumerable: true,
    configurable: true,
    get() {
      return (this.#fields ??= decode(this.rawFields))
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
  /** The number of this attempt, from 1. It is 0 if the server's release does not report attempts. */
  readonly attempt: number
  /** A failure of this attempt is final, because of `maxDeliver`. */
  readonly isLastAttempt: boolean
  /** Decoded as UTF-8. */
  declare readonly fields: TextFields<Payload>
  readonly #answering: Answering
  readonly #delivery: Delivery
  #fields: Record<string, string> | undefined

  constructor(answering: Answering, delivery: Delivery) {
    this.#answering = answering
    this.#delivery = delivery
    this.stream = delivery.stream.name
    this.id = delivery.id
    this.rawFields = delivery.rawFields
    this.attempt = delivery.number
    this.isLastAttempt = delivery.isLast
    Object.defineProperty(this, 'fields', Entry.#lazyFields)
  }

  /** The handler and every event get the same object for a delivery. */
  static of<Payload = AnyPayload>(answering: Answering, delivery: Delivery): Entry<Payload> {
    return (delivery.view ??= new Entry(answering, delivery)) as Entry<Payload>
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

  /** @param result what `request` resolves with, if the entry is a request */
  async ack(result?: unknown): Promise<void> {
    await this.#answering.succeed(this.#delivery, result)
  }

  /** Does nothing if this delivery has ended, for example by a timeout. */
  async nack(failure: Failure = {}): Promise<void> {
    await this.#answering.fail(this.#delivery, failureOf(failure))
  }

  /** Restarts ACKWAIT. False if this delivery has ended or was cancelled. */
  extend(): Promise<boolean> {
    return this.#answering.isOwned(this.#delivery)
  }
}

function decode(words: readonly Buffer[]): Record<string, string> {
  const pairs: [string, string][] = []
  for (let i = 0; i < words.length; i += 2) pairs.push([words[i].toString(), words[i + 1].toString()])
  const fields = Object.fromEntries(pairs)
  if (fields['reply.key'] === undefined || !REQUEST_FIELDS.every(name => name in fields)) return fields
  // A job that is made from a copy of these fields must not answer this job's requester.
  for (const name of REQUEST_FIELDS) Object.defineProperty(fields, name, { enumerable: false })
  return fields
}
