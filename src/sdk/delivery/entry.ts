// One delivery to a consumer: the library's own record, and the Entry that the application sees.

import type { Failure } from './arguments.js'
import type { AnyPayload, JsonName, JsonValue, TextFields } from './payload.js'

/** The flags of WITHDELIVERY. */
const LAST_ATTEMPT = 1
const FOLLOWS_TIMEOUT = 2

export interface Stream {
  /** The key on the server, including the client's `keyPrefix`. */
  readonly key: Buffer
  /** `key` decoded as Latin-1, which is unique even for binary keys. */
  readonly identity: string
  /** Without the client's `keyPrefix`. */
  readonly name: string
}

/** The requests that end or extend a delivery. */
export interface Answering {
  succeed(delivery: Delivery, result: unknown): Promise<void>
  fail(delivery: Delivery, failure: Failure): Promise<void>
  isOwned(delivery: Delivery): Promise<boolean>
}

export class Delivery {
  isAnswered = false
  /** Why the consumer no longer has the delivery. */
  revoked: 'lost' | 'cancelled' | undefined
  /** The delivery counts as lost only because its extensions got no answer. The server may not have timed it out. */
  isInDoubt = false
  /** Identifies the entry across all streams. */
  readonly identity: string
  readonly #answering: Answering
  readonly #flags: number
  #entry: Entry | undefined

  /**
   * @param number the delivery count, or 0 from a server without WITHDELIVERY
   * @param receivedMs by the monotonic clock
   */
  constructor(
    answering: Answering,
    readonly stream: Stream,
    readonly id: string,
    readonly rawFields: readonly Buffer[],
    readonly number: number,
    flags: number,
    readonly receivedMs: number,
  ) {
    this.#answering = answering
    this.#flags = flags
    this.identity = `${id} ${stream.identity}`
  }

  get entry(): Entry {
    return (this.#entry ??= new Entry(this.#answering, this))
  }

  get isLast(): boolean {
    return (this.#flags & LAST_ATTEMPT) !== 0
  }

  /** Whether a crash of this process could make the entry a dead letter. */
  get mayBeLast(): boolean {
    return this.isLast || this.number === 0
  }

  /** True for a last attempt after a timeout: this entry, or one that ran beside it, may have crashed a process. */
  get mustRunAlone(): boolean {
    return this.isLast && (this.#flags & FOLLOWS_TIMEOUT) !== 0
  }

  /** Decodes only the value of the field `name`, which must be ASCII. */
  field(name: string): string | undefined {
    const words = this.rawFields
    for (let i = words.length - 2; i >= 0; i -= 2) {
      if (words[i].length === name.length && words[i].toString('latin1') === name) return words[i + 1].toString()
    }
    return undefined
  }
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

  /** ack() or nack() has been called. */
  get isAnswered(): boolean {
    return this.#delivery.isAnswered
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
    await this.#answering.fail(this.#delivery, failure)
  }

  /** Restarts ACKWAIT. False if this delivery has ended or was cancelled. */
  extend(): Promise<boolean> {
    return this.#answering.isOwned(this.#delivery)
  }
}

function decode(words: readonly Buffer[]): Record<string, string> {
  const pairs: [string, string][] = []
  for (let i = 0; i < words.length; i += 2) pairs.push([words[i].toString(), words[i + 1].toString()])
  return Object.fromEntries(pairs)
}
