// Everything that replication does in Redis' formats: RDB files and commands, in both directions.

import { outcomeAsCommands } from '../commands/stream/stream-outcomes.js'
import type { Handshake } from '../commands/table/replication.js'
import { Flag } from '../commands/table/spec.js'
import { Keyspace } from '../keyspace/keyspace.js'
import type { Database } from '../keyspace/keyspace.js'
import { rdbFileOf } from '../rdb/rdb-file.js'
import { requestOf } from '../resp/request.js'
import type { Request } from '../resp/request.js'
import type { StoreSnapshot } from '../storage/lmdb/store-snapshot.js'
import { ReadRows } from '../storage/read-rows.js'
import type { ReplicationParts } from './parts.js'

/** Makes a closed data directory with everything in its checkpoint. Resolves with the stream's selected database. */
export function importFile(
  _parts: ReplicationParts,
  _file: string,
  _dir: string,
  _signal: AbortSignal,
): Promise<number> {
  return Promise.reject(new Error('following a Redis primary is not supported'))
}

/** The effects for a command of a Redis primary. */
export function effectsOf(request: Request, _db: Database): Iterable<Request> {
  return [request]
}

/** Must be started in the event-loop iteration in which the snapshot was taken. */
export async function* encodeSnapshot(
  { config, clock }: ReplicationParts,
  snapshot: StoreSnapshot,
  _replica: Handshake,
  _signal: AbortSignal,
): AsyncGenerator<Buffer, void, undefined> {
  const keyspace = new Keyspace({ rows: new ReadRows(snapshot.environment), databases: config.values.databases, clock })
  keyspace.load()
  yield rdbFileOf(keyspace, config.values.protoMaxBulkLen)
}

/** Turns effects into commands that every replica of one command stream understands. */
export class Translator {
  readonly #parts: ReplicationParts

  constructor(parts: ReplicationParts) {
    this.#parts = parts
  }

  addReplica(_replica: Handshake): void {}

  /** `effect.buffer` holds exactly the effect, and may be returned. */
  translate(_database: number, effect: Request, _nowMs: number): Iterable<Buffer> {
    if (((this.#parts.executor.table.lookup(effect)?.flags ?? 0) & Flag.Internal) === 0) return [effect.buffer]
    return (outcomeAsCommands(effect) ?? []).map(command => requestOf(command).buffer)
  }
}
