// Sends the appends to a dispatch log: each at once, or those of one event-loop iteration in one call a partition.
//
// Invariant: a partition's appends are sent in the order in which they were made.

import { setImmediate } from 'node:timers'
import { Connection } from '../client/connection.js'
import type { ScriptArgument } from '../client/lua-scripts.js'
import type { RedisClient } from '../client/redis-client.js'
import { errorFromReply } from './mailbox-error.js'
import { MailboxScripts } from './mailbox-scripts.js'

/** These bound how long one script blocks other clients. */
const BATCH_MAX = { records: 256, bytes: 256 * 1024 }

interface Batch {
  readonly args: ScriptArgument[]
  readonly callers: { resolve(offset: number): void; reject(error: unknown): void }[]
  bytes: number
}

export class LogAppends {
  readonly #scripts: MailboxScripts
  readonly #keyOf: (partition: number) => string
  readonly #gathers: boolean
  readonly #batches = new Map<number, Batch>()

  constructor(client: RedisClient, keyOf: (partition: number) => string, gathers: boolean) {
    this.#gathers = gathers
    this.#scripts = new MailboxScripts(client)
    this.#keyOf = keyOf
  }

  /** Resolves with the record's offset. */
  add(partition: number, dispatchId: string, committedAtMs: number, body: Buffer): Promise<number> {
    if (!this.#gathers) {
      const args = [dispatchId, committedAtMs, body]
      return new Promise((resolve, reject) => void this.#send(partition, { args, callers: [{ resolve, reject }] }))
    }
    if (this.#batches.size === 0) setImmediate(() => this.flush())
    let batch = this.#batches.get(partition)
    if (batch?.callers.length === BATCH_MAX.records || (batch && batch.bytes + body.length > BATCH_MAX.bytes)) {
      void this.#send(partition, batch)
      batch = undefined
    }
    if (batch === undefined) this.#batches.set(partition, (batch = { args: [], callers: [], bytes: 0 }))
    const { args, callers } = batch
    args.push(dispatchId, committedAtMs, body)
    batch.bytes += body.length
    return new Promise((resolve, reject) => callers.push({ resolve, reject }))
  }

  /** Sends what has been gathered, so that a later request finds it in the log. */
  flush(): void {
    if (this.#batches.size === 0) return
    Connection.borrow(this.#scripts.client).pipelined(() => {
      for (const [partition, batch] of this.#batches) void this.#send(partition, batch)
    })
    this.#batches.clear()
  }

  async #send(partition: number, { args, callers }: Omit<Batch, 'bytes'>): Promise<void> {
    const place = `partition ${partition}`
    try {
      const key = this.#keyOf(partition)
      const call = { script: 'append_dispatches', keys: [key, `${key}:end`], args } as const
      for (const [i, outcome] of ((await this.#scripts.run(call, place)) as unknown[]).entries()) {
        if (typeof outcome === 'number') callers[i].resolve(outcome)
        else callers[i].reject(errorFromReply(outcome, place))
      }
    } catch (error) {
      for (const { reject } of callers) reject(error)
    }
  }
}
