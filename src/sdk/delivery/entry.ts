// One delivery to a consumer, with the calls that end or extend it.

import { pairsOf } from '../client/replies.js'
import { doubledMs, pause } from '../client/waiting.js'
import { nackArguments } from './arguments.js'
import type { Failure } from './arguments.js'
import type { RenewedConnection } from './primaries.js'

/** Together about 10 s, which outlasts a failover. */
const ATTEMPTS = 15
const RETRY_FIRST_MS = 20
const RETRY_MAX_MS = 1000
const PASSING = /^(CLUSTERDOWN|TRYAGAIN|UNCONFIRMED|NOREPLICAS|LOADING|MASTERDOWN|READONLY|BUSY) /

export interface EntryOrigin {
  readonly commands: RenewedConnection
  readonly group: string
  readonly consumer: string
  /** Aborts when `commands` is closed. */
  readonly closed: AbortSignal
}

/** Whether the same request may succeed later. */
export function isPassing(error: Error): boolean {
  return error.name !== 'ReplyError' || PASSING.test(error.message)
}

export class Entry {
  /** Without the client's `keyPrefix`. */
  readonly stream: string
  /** Decoded as UTF-8. */
  readonly fields: Record<string, string>
  readonly #origin: EntryOrigin
  readonly #key: Buffer
  #isAnswered = false

  /** @param rawFields names and values in turn, as stored */
  constructor(
    origin: EntryOrigin,
    key: Buffer,
    readonly id: string,
    readonly rawFields: readonly Buffer[],
  ) {
    this.#origin = origin
    this.#key = key
    this.stream = key.subarray(Buffer.byteLength(origin.commands.current.keyPrefix)).toString()
    this.fields = Object.fromEntries(pairsOf(rawFields.map(String)))
  }

  /** ack() or nack() has been called. */
  get isAnswered(): boolean {
    return this.#isAnswered
  }

  async ack(): Promise<void> {
    this.#isAnswered = true
    await this.#send('XACK', [this.id])
  }

  /** Does nothing if the entry has timed out or passed to another consumer. */
  async nack(failure: Failure = {}): Promise<void> {
    this.#isAnswered = true
    // Sent once: a repeat could fail the next delivery to this consumer. ACKWAIT makes up for one that is lost.
    await this.#send('XNACK', nackArguments([this.id], { ...failure, owner: this.#origin.consumer }), 1)
  }

  /** Restarts ACKWAIT. False if this consumer no longer owns the entry. */
  async extend(): Promise<boolean> {
    return (await this.#send<number[]>('XEXTEND', [this.#origin.consumer, 'IDS', 1, this.id]))[0] === 1
  }

  async #send<Reply>(name: Uppercase<string>, args: (string | number)[], attempts = ATTEMPTS): Promise<Reply> {
    const { commands, group, closed } = this.#origin
    for (let attempt = 1; ; attempt++) {
      try {
        return await commands.request(connection => connection.textWithStoredKey<Reply>(name, this.#key, group, args))
      } catch (error) {
        if (attempt === attempts || closed.aborted || !isPassing(error as Error)) throw error
      }
      await pause(doubledMs(attempt, RETRY_FIRST_MS, RETRY_MAX_MS), closed)
    }
  }
}
