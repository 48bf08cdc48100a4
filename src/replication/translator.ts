// Turns effects into commands that every replica of one command stream understands.

import type { Handshake } from '../commands/table/replication.js'
import { DIALECTS } from '../rdb/rdb-dialect.js'
import type { Dialect } from '../rdb/rdb-dialect.js'
import type { Request } from '../resp/request.js'
import type { ReplicationParts } from './parts.js'
import { commonDialect, dialectOf, LossRefusal } from './redis-dialect.js'
import { lossOf, toRedis } from './to-redis.js'

export class Translator {
  readonly #parts: ReplicationParts
  #dialect: Dialect | undefined
  /** A server follows, as opposed to tools, which keep no copy of the commands. */
  #hasServer = false

  constructor(parts: ReplicationParts) {
    this.#parts = parts
  }

  addReplica(replica: Handshake): void {
    if (replica.snapshotOnly) return
    const dialect = dialectOf(replica, this.#parts.config.values.replRedisVersion)
    this.#hasServer ||= replica.port !== 0
    this.#dialect = commonDialect(this.#dialect ?? { ...dialect, serverApi: false }, dialect)
  }

  /** `effect.buffer` holds exactly the effect, and may be returned. @throws LossRefusal */
  translate(database: number, effect: Request, nowMs: number): Iterable<Buffer> {
    const [db, dialect] = [this.#parts.executor.keyspace.database(database), this.#dialect ?? DIALECTS['8.8']]
    const mayLose = !this.#hasServer || this.#parts.config.values.replAllowLoss
    const loss = mayLose ? undefined : lossOf({ request: effect, db, nowMs, dialect })
    if (loss !== undefined) throw LossRefusal.of(loss)
    return toRedis(effect, db, nowMs, dialect)
  }
}
