// The server's own LMDB environment. It reports each corrupt record that it meets, because background work catches
// such errors and goes on.

import { CorruptionError } from '../base/errors.js'
import { Environment } from './lmdb/environment.js'
import type { ReadTransaction } from './lmdb/environment.js'
import type { Table } from './row.js'

export class WatchedEnvironment extends Environment {
  onCorruption: ((what: string) => void) | undefined

  override readAsOf(transaction: ReadTransaction | undefined, table: Table, key: Buffer): Buffer | undefined {
    try {
      return super.readAsOf(transaction, table, key)
    } catch (error) {
      throw this.#reported(error)
    }
  }

  override *scan(...range: Parameters<Environment['scan']>): Iterable<{ key: Buffer; value: Buffer }> {
    try {
      yield* super.scan(...range)
    } catch (error) {
      throw this.#reported(error)
    }
  }

  #reported(error: unknown): unknown {
    if (error instanceof CorruptionError) this.onCorruption?.(error.message)
    return error
  }
}
