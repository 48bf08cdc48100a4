// The keys of a checkpoint, for everything that reads a store without serving it. Only this knows where a key's name
// and value are stored.

import { CorruptionError } from '../base/errors.js'
import { Table } from '../storage/row.js'
import type { Rows } from '../storage/rows.js'
import type { KeyValue, TypeName } from '../types/key-value.js'
import { typeByCode } from '../types/types.js'
import { DatabaseMap } from './database-map.js'
import { decodeDirectoryRow, DIRECTORY_KEY, directoryPrefix, encodeDirectoryKey } from './directory-row.js'
import type { DirectoryRow } from './directory-row.js'

export interface StoredKey extends Omit<DirectoryRow, 'typeCode'> {
  readonly database: number
  /** Undefined if this release does not know it. */
  readonly type: TypeName | undefined
  /** Also of a quarantined key. Unload it after use. @throws CorruptionError */
  load(): KeyValue
}

/** Goes on after a record that cannot be read. */
export interface TolerantScan {
  scanAll(table: Table): Iterable<{ key: Buffer; value: Buffer | CorruptionError }>
}

/** Keys of flushed databases are left out. Methods throw CorruptionError. */
export class StoredKeys {
  readonly #rows: Rows
  readonly #map: DatabaseMap

  constructor(rows: Rows) {
    this.#rows = rows
    this.#map = new DatabaseMap(rows, 0)
    this.#map.load(0)
  }

  /** The keys of a database come together. */
  all(): Iterable<StoredKey> {
    return this.#decode(this.#rows.scan(Table.Directory, Buffer.alloc(0)))
  }

  /** As all(), but passes over the keys whose records fail their checksums. */
  readable(store: TolerantScan): Iterable<StoredKey> {
    return this.#decode(store.scanAll(Table.Directory))
  }

  of(database: number): Iterable<StoredKey> {
    const slot = this.#map.peekSlot(database)
    return slot === undefined ? [] : this.#decode(this.#rows.scan(Table.Directory, directoryPrefix(slot)))
  }

  find(database: number, name: string): StoredKey | undefined {
    const slot = this.#map.peekSlot(database)
    if (slot === undefined) return undefined
    const key = encodeDirectoryKey(slot, name)
    const value = this.#rows.read(Table.Directory, key)
    return value && this.#keyOf(database, decodeDirectoryRow(key, value))
  }

  *#decode(records: ReturnType<TolerantScan['scanAll']>): Generator<StoredKey, void, undefined> {
    const databaseOf = this.#map.reverseLookup()
    for (const { key, value } of records) {
      if (value instanceof CorruptionError) continue
      const row = decodeDirectoryRow(key, value)
      const database = databaseOf(key.readUInt32BE(DIRECTORY_KEY.SLOT))
      if (database !== undefined) yield this.#keyOf(database, row)
    }
  }

  #keyOf(database: number, row: DirectoryRow): StoredKey {
    const { name, typeCode, objectId, expireAtMs, fieldsExpireAtMs, quarantined } = row
    const spec = typeByCode(typeCode)
    const load = (): KeyValue => {
      if (spec === undefined) throw new CorruptionError(`type ${typeCode} is unknown`)
      return spec.load(this.#rows, objectId)
    }
    return { database, name, type: spec?.name, objectId, expireAtMs, fieldsExpireAtMs, quarantined, load }
  }
}
