// How the values of one type are written to a dump and read from one: a file per type, gathered in dump-payload.ts.

import type { Rows } from '../storage/rows.js'
import type { ListpackLimits } from '../types/hash/hash-value.js'
import type { KeyValue, TypeName } from '../types/key-value.js'
import type { ZsetLimits } from '../types/zset/zset-value.js'
import type { RdbReader } from './rdb-reader.js'
import type { RdbWriter } from './rdb-writer.js'

/** Up to which sizes restored collections are packed; those of the configuration. */
export interface PackingLimits {
  /** A set of more integers is no intset. */
  readonly integersMax: number
  readonly listpack: ListpackLimits
  readonly zset: ZsetLimits
  /** A longer string is stored in pieces, as it is read. */
  readonly stringRowBytesMax?: number
}

/** Work that yields when the reader's `shouldPause` says so. A checkpoint may run and pages may be unloaded then. */
export type Steps<T = void> = Generator<void, T, undefined>

/** Added to the type numbers that mean something else in Valkey than in Redis. */
export const VALKEY_TYPES = 256

export interface ValueCodec {
  readonly type: TypeName
  /** The types of RDB that read() understands. */
  readonly codes: readonly number[]
  /** Writes the type of RDB, then the value. @throws ReplyError when it does not fit the writer */
  write(writer: RdbWriter, value: KeyValue): void
  /**
   * Makes a value of what follows the type `code`. What it made of bad bytes it has dropped again.
   * @throws PayloadError
   */
  read(reader: RdbReader, code: number, rows: Rows, packing: PackingLimits): Steps<KeyValue>
}

/** Runs the steps that fill a new value, and drops it if they fail. */
export function* filled<T extends KeyValue>(value: T, fill: () => Steps): Steps<T> {
  try {
    yield* fill()
    return value
  } catch (error) {
    value.drop()
    throw error
  }
}
