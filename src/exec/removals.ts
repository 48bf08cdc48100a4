// Keys and fields that go without a command that names them: their time has come, or memory is short. Each becomes an
// effect of its own in the journal, and is told to whoever watches.

import { bulkBytesMax } from '../base/bulk.js'
import type { Database } from '../keyspace/keyspace.js'
import type { CommandRunner } from './command-runner.js'

export class Removals {
  readonly #host: CommandRunner

  constructor(host: CommandRunner) {
    this.#host = host
  }

  /** See KeyspaceHooks.reserveExpiry. */
  reserve(key: string, fields: readonly string[] = []): boolean {
    return this.#host.context.reserveSideEffect(
      fields.reduce((bytes, field) => bytes + bulkBytesMax(field), key.length),
    )
  }

  expired(db: Database, key: string): void {
    this.#host.stats.expiredKeys++
    const { context, running } = this.#host
    context.sideEffect(db.index, ['DEL', key])
    context.expired(key, db)
    context.notify('x', 'expired', key, db)
    if (!running) context.closeRecord()
  }

  fieldsExpired(db: Database, key: string, fields: readonly string[], emptied: boolean): void {
    this.#host.stats.expiredFields += fields.length
    const { context, running } = this.#host
    context.sideEffect(db.index, ['HDEL', key, ...fields])
    context.signalModifiedByServer(key, db)
    context.notify('h', 'hexpired', key, db, fields)
    if (emptied) context.notify('g', 'del', key, db)
    if (!running) context.closeRecord()
  }

  /** Removes a key for want of memory; in background(). */
  evict(db: Database, key: string, how: 'DEL' | 'UNLINK'): void {
    this.#host.stats.evictedKeys++
    const { context } = this.#host
    db.remove(key)
    context.sideEffect(db.index, [how, key])
    context.signalModifiedByServer(key, db)
    context.notify('e', 'evicted', key, db)
  }
}
