// The keys of a checkpoint, for everything that reads a store without serving it. Only this knows where a key's name
// and value are stored.

import { CorruptionError, unlessCorrupt } from '../base/errors.js'
import { weightOf } from '../storage/packed/block-format.js'
import type { KeyListReader } from '../storage/packed/block-format.js'
import { readGroup, readSummary } from '../storage/packed/block-table.js'
import type { RowSource } from '../storage/packed/block-table.js'
import { PackedRecord } from '../storage/packed/packed-record.js'
import { blocksOf } from '../storage/packed/stored-blocks.js'
import type { StoredBlock } from '../storage/packed/stored-blocks.js'
import { Table } from '../storage/row.js'
import type { Rows } from '../storage/rows.js'
import type { KeyValue, TypeName } from '../types/key-value.js'
import { typeByCode } from '../types/types.js'
import { DatabaseMap } from './database-map.js'
import { decodeDirectoryRow, DIRECTORY_KEY, directoryPrefix, encodeDirectoryKey } from './directory-row.js'
import type { DirectoryRow } from './directory-row.js'
import { PACKED, QUARANTINED } from './key-entry.js'

export interface StoredKey extends Omit<DirectoryRow, 'typeCode'> {
  readonly database: number
  /** Undefined if this release does not know it. */
  readonly type: TypeName | undefined
  /** The space of a value that is all in its packed record. */
  readonly packedBytes?: number | undefined
  /** Unload it after use. @throws CorruptionError */
  load(): KeyValue
}

/** Goes on after a record that cannot be read. */
export interface TolerantScan {
  scanAll(table: Table): Iterable<{ key: Buffer; value: Buffer | CorruptionError }>
}

type DirectoryRows = ReturnType<TolerantScan['scanAll']>

/** Of all databases, flushed ones included. @throws CorruptionError */
export function countStoredKeys(store: RowSource & { countOf(table: Table): number }): number {
  return store.countOf(Table.Directory) + readSummary(store).keys
}

/** The value of the key that `keys` stands at. It may be read later. */
export function packedValueOf(rows: Rows, block: StoredBlock, keys: KeyListReader): () => KeyValue {
  const { typeCode, place, storedBytes } = keys
  return () => {
    const spec = typeByCode(typeCode)
    if (spec?.unpack === undefined) throw new CorruptionError(`type ${typeCode} is unknown`)
    return spec.unpack(rows, PackedRecord.copyOf(block.record(place, storedBytes)))
  }
}

/** Keys come in no order. Those of flushed databases are left out. Methods throw CorruptionError. */
export class StoredKeys {
  readonly #rows: Rows
  readonly #map: DatabaseMap
  readonly #databaseOf: (generation: number) => number | undefined

  constructor(rows: Rows) {
    this.#rows = rows
    this.#map = new DatabaseMap(rows, 0)
    this.#map.load(0)
    this.#databaseOf = this.#map.reverseLookup()
  }

  all(): Iterable<StoredKey> {
    return this.#keys(this.#rows.scan(Table.Directory, Buffer.alloc(0)), () => true)
  }

  /** As all(), but passes over the keys whose names cannot be read. */
  readable(store: TolerantScan): Iterable<StoredKey> {
    return this.#keys(store.scanAll(Table.Directory), () => true, true)
  }

  of(database: number): Iterable<StoredKey> {
    const generation = this.#map.peekGeneration(database)
    if (generation === undefined) return []
    return this.#keys(
      this.#rows.scan(Table.Directory, directoryPrefix(generation)),
      keys => keys.generation === generation,
    )
  }

  /** A packed key has no index in the store, so this may read all key lists. */
  find(database: number, name: string): StoredKey | undefined {
    const generation = this.#map.peekGeneration(database)
    if (generation === undefined) return undefined
    const key = encodeDirectoryKey(generation, name)
    const value = this.#rows.read(Table.Directory, key)
    const [found] = this.#keys(
      value ? [{ key, value }] : [],
      keys => keys.generation === generation && keys.name === name,
    )
    return found
  }

  *#keys(rows: DirectoryRows, isWanted: (keys: KeyListReader) => boolean, tolerant = false): Generator<StoredKey> {
    /** Packed keys in quarantine, which have a row as well. */
    const marked = new Set<string>()
    for (const { key, value } of rows) {
      if (value instanceof CorruptionError) continue
      const row = decodeDirectoryRow(key, value)
      const generation = key.readUInt32BE(DIRECTORY_KEY.GENERATION)
      if (row.objectId === PACKED) marked.add(`${generation}:${row.name}`)
      const database = this.#databaseOf(generation)
      if (database !== undefined) yield this.#keyOf(database, row)
    }
    const attempt = <T>(read: () => T): T | undefined => (tolerant ? unlessCorrupt(read, undefined) : read())
    const groups = attempt(() => readSummary(this.#rows).groups) ?? 0
    for (let number = 0; number < groups; number++) {
      const group = attempt(() => readGroup(this.#rows, number))
      for (const block of group === undefined ? [] : blocksOf(this.#rows, number, group)) {
        if (block.hasRuns) continue
        const keys = attempt(() => block.keys())
        while (keys !== undefined && block.nextLive(keys)) {
          const database = this.#databaseOf(keys.generation)
          if (database === undefined || !isWanted(keys)) continue
          if (marked.size === 0 || !marked.has(`${keys.generation}:${keys.name}`))
            yield this.#packedKey(database, block, keys)
        }
      }
    }
  }

  #keyOf(database: number, row: DirectoryRow): StoredKey {
    const { name, typeCode, objectId, expireAtMs, fieldsExpireAtMs, quarantined } = row
    const spec = typeByCode(typeCode)
    const load = (): KeyValue => {
      if (spec === undefined) throw new CorruptionError(`type ${typeCode} is unknown`)
      if (objectId === PACKED) throw new CorruptionError(QUARANTINED)
      return spec.load(this.#rows, objectId)
    }
    return { database, name, type: spec?.name, objectId, expireAtMs, fieldsExpireAtMs, quarantined, load }
  }

  #packedKey(database: number, block: StoredBlock, keys: KeyListReader): StoredKey {
    const { name, expireAtMs, fieldsExpireAtMs } = keys
    const type = typeByCode(keys.typeCode)?.name
    const load = packedValueOf(this.#rows, block, keys)
    const packedBytes = keys.hasChunks ? undefined : weightOf(keys.storedBytes, name.length)
    return {
      database,
      name,
      type,
      objectId: PACKED,
      expireAtMs,
      fieldsExpireAtMs,
      quarantined: false,
      packedBytes,
      load,
    }
  }
}
