// The server's own LMDB environment. It reports each corrupt record that it meets, because background work catches
// such errors and goes on.

import { CorruptionError } from '../base/errors.js'
import { Environment } from './lmdb/environment.js'
import type { ReadMode } from './lmdb/environment.js'
import type { Table } from './row.js'

export class WatchedEnvironment extends Environment {
  onCorruption: ((what: string) => void) | undefined

  override read(table: Table, key: Buffer, mode?: ReadMode): Buffer | undefined {
    try {
      return super.read(table, key, mode)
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
