// Sends the appends to a dispatch log: each at once, or those of one event-loop iteration in one call a partition.
//
// Invariant: an append is sent before the later appends of its partition, and before its client's later commands.

import { setImmediate } from 'node:timers'
import { Connection } from '../common/connection.js'
import type { Argument } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { errorFromReply } from './mailbox-error.js'
import { runScript } from './mailbox-scripts.js'

/** These bound how long one script blocks other clients. */
const BATCH_MAX = { records: 256, bytes: 256 * 1024 }

interface Batch {
  readonly args: Argument[]
  readonly callers: { resolve(offset: number): void; reject(error: unknown): void }[]
  bytes: number
}

/** The logs that hold appends back. */
const gathering = new Set<LogAppends>()
const watched = new WeakSet<RedisClient>()
let watchesExit = false

/** A held append would be lost if the client or the process ended first, and misplaced after a SELECT. */
function watch(client: RedisClient): void {
  if (!watchesExit) process.on('exit', () => gathering.forEach(appends => appends.flush()))
  watchesExit = true
  watched.add(client)
  // ioredis has no event for these.
  for (const name of ['sendCommand', 'quit', 'disconnect']) {
    const method = Reflect.get(client, name) as (...args: unknown[]) => unknown
    Reflect.set(client, name, (...args: unknown[]) => {
      for (const appends of gathering) if (appends.client === client) appends.flush()
      return method.apply(client, args)
    })
  }
}

export class LogAppends {
  readonly #keyOf: (partition: number) => string
  readonly #gathers: boolean
  readonly #batches = new Map<number, Batch>()

  constructor(
    readonly client: RedisClient,
    keyOf: (partition: number) => string,
    gathers: boolean,
  ) {
    this.#gathers = gathers
    this.#keyOf = keyOf
  }

  /** Resolves with the record's offset. */
  add(partition: number, dispatchId: string, committedAtMs: number, body: Buffer): Promise<number> {
    let batch = this.#batches.get(partition)
    if (batch?.callers.length === BATCH_MAX.records || (batch && batch.bytes + body.length > BATCH_MAX.bytes)) {
      this.flush()
      batch = undefined
    }
    if (batch === undefined) this.#batches.set(partition, (batch = { args: [], callers: [], bytes: 0 }))
    const { args, callers } = batch
    args.push(dispatchId, committedAtMs, body)
    batch.bytes += body.length
    const offset = new Promise<number>((resolve, reject) => callers.push({ resolve, reject }))
    // A client that connects sends commands of its own, which must not let this append overtake those in its queue.
    if (!this.#gathers || this.client.status !== 'ready') this.flush()
    else if (!gathering.has(this)) {
      if (!watched.has(this.client)) watch(this.client)
      gathering.add(this)
      setImmediate(() => this.flush())
    }
    return offset
  }

  /** Sends what has been gathered, so that a later request finds it in the log. */
  flush(): void {
    gathering.delete(this)
    if (this.#batches.size === 0) return
    Connection.borrow(this.client).pipelined(() => {
      for (const [partition, batch] of this.#batches) void this.#send(partition, batch)
    })
    this.#batches.clear()
  }

  async #send(partition: number, { args, callers }: Batch): Promise<void> {
    const place = `partition ${partition}`
    try {
      const key = this.#keyOf(partition)
      const call = { script: 'append_dispatches', keys: [key, `${key}:end`], args } as const
      for (const [i, outcome] of ((await runScript(this.client, call, place)) as unknown[]).entries()) {
        if (typeof outcome === 'number') callers[i].resolve(outcome)
        else callers[i].reject(errorFromReply(outcome, place))
      }
    } catch (error) {
      for (const { reject } of callers) reject(error)
    }
  }
}
