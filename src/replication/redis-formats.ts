// Everything that replication does in Redis' formats: RDB files and commands, in both directions.

import type { Handshake } from '../commands/table/replication.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { DIALECTS } from '../rdb/rdb-dialect.js'
import type { Dialect } from '../rdb/rdb-dialect.js'
import { viewCommand } from '../recovery/replay.js'
import { Request } from '../resp/request.js'
import type { StoreSnapshot } from '../storage/lmdb/store-snapshot.js'
import { fromRedis } from './from-redis.js'
import { importRdb } from './import-process.js'
import type { ReplicationParts } from './parts.js'
import { commonDialect, dialectOf } from './redis-dialect.js'
import { rdbOfSnapshot } from './snapshot-rdb.js'
import { toRedis } from './to-redis.js'

/** Makes a closed data directory with everything in its checkpoint. Resolves with the stream's selected database. */
export async function importFile(
  { config, log, budget }: ReplicationParts,
  file: string,
  dir: string,
  signal: AbortSignal,
): Promise<number> {
  return (await importRdb(file, dir, { config, log, budget, signal })).streamDatabase
}

/** The effects for a command of a Redis primary. @throws ReplyError when it is not supported */
export function effectsOf(
  request: Request,
  keyspace: Keyspace,
  selected: number,
): Iterable<{ database: number; effect: Request }> {
  return (
    fromRedis(request, keyspace, selected)?.map(({ database, bytes }) => {
      const effect = new Request()
      viewCommand(effect, bytes)
      return { database, effect }
    }) ?? [{ database: selected, effect: request }]
  )
}

/** Must be started in the event-loop iteration in which the snapshot was taken. */
export function encodeSnapshot(
  { config, dataset, log }: ReplicationParts,
  snapshot: StoreSnapshot,
  replica: Handshake,
  signal: AbortSignal,
): AsyncIterable<Buffer> {
  const { dir, replRedisVersion } = config.values
  const onFailed = (): void => {
    if (dataset.integrity.corruption === undefined) dataset.integrity.requestScrub()
  }
  return rdbOfSnapshot(
    { dir, sequence: snapshot.sequence, onOpened: dataset.store.holdCheckpoints(), onFailed },
    { dialect: dialectOf(replica, replRedisVersion), functionsOnly: replica.functionsOnly, log, signal },
  )
}

/** Turns effects into commands that every replica of one command stream understands. */
export class Translator {
  readonly #parts: ReplicationParts
  #dialect: Dialect | undefined

  constructor(parts: ReplicationParts) {
    this.#parts = parts
  }

  addReplica(replica: Handshake): void {
    if (replica.snapshotOnly) return
    const dialect = dialectOf(replica, this.#parts.config.values.replRedisVersion)
    this.#dialect = commonDialect(this.#dialect ?? { ...dialect, serverApi: false }, dialect)
  }

  /** `effect.buffer` holds exactly the effect, and may be returned. */
  translate(database: number, effect: Request, nowMs: number): Iterable<Buffer> {
    return toRedis(effect, this.#parts.executor.keyspace.database(database), nowMs, this.#dialect ?? DIALECTS['8.8'])
  }
}
