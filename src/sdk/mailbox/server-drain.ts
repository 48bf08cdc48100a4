// An owner's side of MBDRAIN and MBWAIT. It stops sending a command that the server lacks or the ACL forbids.

import { Connection } from '../client/connection.js'
import { selectedDb } from '../client/open-client.js'
import { isUnavailable, textOf } from './mailbox-scripts.js'
import type { Drained, LogDrain } from './mailbox-store.js'

type DrainReply = [stop: Buffer, records: number, groups: number, duplicates: number, expired: number, replayed: number]

const COUNT_MAX = 1024
/** After a wait has failed, the owner polls for this long, so that it does not keep connecting to a full server. */
const RECONNECT_MS = 1000

export class ServerDrain implements LogDrain {
  readonly #connection: Connection
  readonly #logKey: string
  readonly #send: (previous: number, count: number) => Promise<DrainReply>
  #waiting: Connection | undefined
  #hasDrain = true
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

  async wait(position: number | undefined, ms: number): Promise<boolean> {
    if (!this.#hasDrain || performance.now() < this.#nextWaitMs) return false
    const { client } = this.#connection
    try {
      this.#waiting ??= Connection.open(client, { blockMs: ms, db: selectedDb(client) })
      await this.#waiting.sendWithKeys('MBWAIT', [this.#logKey], position ?? -1, ms)
      return true
    } catch (error) {
      if (this.#waiting !== undefined)
        this.#nextWaitMs = isUnavailable(error) ? Infinity : performance.now() + RECONNECT_MS
      this.close()
      return false
    }
  }

  close(): void {
    this.#waiting?.close()
    this.#waiting = undefined
  }
}
