// Runs a handler for the entries of a prefix group. Retries, backoff and dead letters are the server's.

import { UsageError } from '../../base/errors.js'
import { selectedDb } from '../client/open-client.js'
import { Connection } from '../client/connection.js'
import { asError, Events } from '../client/events.js'
import { checkWhole } from './arguments.js'
import type { PrefixEntry } from './prefix-entry.js'
import { COUNT_MAX, PrefixReader } from './prefix-reader.js'
import type { ReaderEvents, ReaderOptions } from './prefix-reader.js'
import { getPrefixGroup } from './prefixes.js'

export interface PrefixWorkerOptions extends ReaderOptions {
  /** The entry is acknowledged when it returns and nacked when it throws, unless it has done either itself. */
  readonly handler: (entry: PrefixEntry) => unknown
  /** Handlers that run at once (16). It is also the default of `count`. */
  readonly concurrency?: number
}

export interface PrefixWorkerEvents extends ReaderEvents {
  /** The handler threw. */
  failed: { entry: PrefixEntry; error: Error }
}

export class PrefixWorker extends Events<PrefixWorkerEvents> {
  readonly #reader: PrefixReader
  readonly #handler: PrefixWorkerOptions['handler']
  readonly #lanes: Promise<void>[]

  private constructor(reader: PrefixReader, handler: PrefixWorkerOptions['handler'], concurrency: number) {
    super()
    this.#reader = reader
    this.#handler = handler
    reader.on('error', error => this.emit('error', error))
    this.#lanes = Array.from({ length: concurrency }, () => this.#work())
  }

  /** Rejects if the server cannot be reached, or the group is not defined with ACKWAIT. */
  static async start(options: PrefixWorkerOptions): Promise<PrefixWorker> {
    const { handler, concurrency = 16, count = concurrency } = options
    if (typeof handler !== 'function') throw new UsageError('handler must be a function')
    checkWhole('concurrency', concurrency, COUNT_MAX)
    const reader = new PrefixReader({ ...options, count })
    try {
      await checkDefinition(options)
    } catch (error) {
      await reader.close()
      throw error
    }
    return new PrefixWorker(reader, handler, concurrency)
  }

  get consumer(): string {
    return this.#reader.consumer
  }

  /** Waits for the running handlers, and closes the worker's connections. */
  async stop(): Promise<void> {
    await Promise.all([this.#reader.stop(), ...this.#lanes])
    await this.#reader.close()
  }

  async #work(): Promise<void> {
    for await (const entry of this.#reader) {
      const succeeded = await this.#handle(entry)
      if (entry.isAnswered) continue
      await (succeeded ? entry.ack() : entry.nack()).catch(error => this.emit('error', asError(error)))
    }
  }

  async #handle(entry: PrefixEntry): Promise<boolean> {
    try {
      await this.#handler(entry)
      return true
    } catch (error) {
      this.emit('failed', { entry, error: asError(error) })
      return false
    }
  }
}

async function checkDefinition({ redis, prefix, group }: ReaderOptions): Promise<void> {
  const connection = Connection.open(redis, { db: selectedDb(redis) })
  const definition = await getPrefixGroup(connection.client, prefix, group).finally(() => connection.close())
  if (definition === null) throw new UsageError(`the prefix '${prefix}' has no group '${group}'; see setPrefixGroup`)
  if (definition.ackWaitMs !== null) return
  throw new UsageError(`the group '${group}' needs ackWaitMs, or the entries of a worker that dies would never return`)
}
