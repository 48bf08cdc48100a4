// An owner's side of MBDRAIN and MBWAIT. It stops sending a command that the server lacks or the ACL forbids.

import { Connection } from '../client/connection.js'
import { selectedDb } from '../client/open-client.js'
import { waitAtMost } from '../client/waiting.js'
import { isUnavailable, textOf } from './mailbox-scripts.js'
import type { Drained, LogDrain } from './mailbox-store.js'

type DrainReply = [stop: Buffer, records: number, groups: number, duplicates: number, expired: number, replayed: number]

const COUNT_MAX = 1024
/** After a wait has failed, the owner polls for this long, so that it does not keep connecting to a full server. */
const RECONNECT_MS = 1000
const SILENCE_MS = 5000

export class ServerDrain implements LogDrain {
  readonly #connection: Connection
  readonly #logKey: string
  readonly #send: (previous: number, count: number) => Promise<DrainReply>
  #waiting: Connection | undefined
  #hasDrain = true
  /** The position after which the last wait has found a record. */
  #wokenAt: number | undefined
  #nextWaitMs = 0

  constructor(connection: Connection, logKey: string, send: (previous: number, count: number) => Promise<DrainReply>) {
    this.#connection = connection
    this.#logKey = logKey
    this.#send = send
  }

  async step(position: number | undefined, count: number): Promise<Drained | undefined> {
    if (!this.#hasDrain) return undefined
    try {
      const reply = await this.#send(position ?? -1, Math.min(Math.floor(count), COUNT_MAX))
      const [stop, records, groups, duplicates, expired, replayed] = reply
      const first = (position ?? 0) + 1
      return { stop: textOf(stop) as Drained['stop'], records, first, groups, duplicates, expired, replayed }
    } catch (error) {
      // The owner's own way reports a refusal together with its record, and not at all if there is nothing to write.
      if ((error as Error).name !== 'ReplyError') throw error
      if (isUnavailable(error) || (error as Error).message.startsWith('CROSSSLOT')) this.#hasDrain = false
      return undefined
    }
  }

  async wait(position = -1, ms: number): Promise<boolean> {
    if (!this.#hasDrain || performance.now() < this.#nextWaitMs) return false
    const { keyPrefix } = this.#connection
    try {
      const node = this.#waiting ? undefined : this.#connection.primaryOf(this.#logKey)?.client
      const waiting = (this.#waiting ??= node && Connection.open(node, { blockMs: ms, db: selectedDb(node) }))
      if (waiting === undefined) return false
      const reply = waiting.send('MBWAIT', keyPrefix + this.#logKey, position, ms)
      // A connection that is silent, or that shows a record which no step finds, may lead to a former primary.
      if ((await waitAtMost(reply, SILENCE_MS)) && ((await reply) === 0 || position !== this.#wokenAt)) {
        if ((await reply) === 1) this.#wokenAt = position
        return true
      }
    } catch (error) {
      if (isUnavailable(error)) this.#nextWaitMs = Infinity
    }
    if (this.#waiting !== undefined) this.#nextWaitMs = Math.max(this.#nextWaitMs, performance.now() + RECONNECT_MS)
    this.close()
    return false
  }

  close(): void {
    this.#waiting?.close()
    this.#waiting = this.#wokenAt = undefined
  }
}
