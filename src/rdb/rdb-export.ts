// Writes the last checkpoint of a store as an uncompressed RDB file, holding only a few pages in memory.
// It is synchronous throughout, so LMDB serves all of it from one read transaction.

import { CorruptionError } from '../base/errors.js'
import { DatabaseMap } from '../keyspace/database-map.js'
import { decodeDirectoryRow, DIRECTORY_KEY } from '../keyspace/directory-row.js'
import type { DirectoryRow } from '../keyspace/directory-row.js'
import { Libraries } from '../keyspace/libraries.js'
import { updateCrc64 } from '../native/rdb.js'
import { ReadRows } from '../storage/read-rows.js'
import { Table } from '../storage/row.js'
import type { Rows } from '../storage/rows.js'
import type { HashValue } from '../types/hash/hash-value.js'
import type { KeyValue } from '../types/key-value.js'
import { Stream, streamType } from '../types/stream/stream.js'
import { typeByCode } from '../types/types.js'
import { CRC64_BYTES } from './crc64.js'
import { writeValue } from './dump-payload.js'
import { RDB_VERSION } from './rdb-dialect.js'
import type { Dialect } from './rdb-dialect.js'
import { quotedName } from './rdb-loader.js'
import { OPCODE } from './rdb-opcodes.js'
import { RdbWriter } from './rdb-writer.js'
import { streamVersion } from './stream-rdb.js'

const CACHE_BYTES = 8 * 1024 * 1024

export interface ExportOptions {
  readonly dialect: Dialect
  readonly functionsOnly?: boolean
  /** Takes the next bytes of the file, which are valid only during the call. */
  write(bytes: Uint8Array): void
  /** The dialect cannot express `what` of the key that `where` names. */
  onLoss(what: string, where: string): void
  onKey?(): void
}

interface StoredKey {
  readonly database: number
  readonly row: DirectoryRow
}

/** The file gets the oldest version that holds what the dialect allows. @throws CorruptionError naming the key */
export function exportRdb(
  store: Pick<Rows, 'read' | 'scan'>,
  options: ExportOptions,
): { keys: number; version: number } {
  const rows = new ReadRows(store)
  rows.cache.bytesMax = CACHE_BYTES
  const allKeys = (): Iterable<StoredKey> => (options.functionsOnly === true ? [] : storedKeys(rows))
  const version = versionFor(rows, allKeys(), options.dialect)
  const sum = Buffer.alloc(CRC64_BYTES)
  const writer = new RdbWriter(Infinity, options.dialect, bytes => {
    updateCrc64(bytes, sum)
    options.write(bytes)
  })
  writer.raw(Buffer.from(version === RDB_VERSION.VALKEY ? `VALKEY0${version}` : `REDIS00${version}`))
  const libraries = new Libraries(rows)
  libraries.load()
  for (const code of libraries.codes.values()) {
    writer.u8(OPCODE.FUNCTION)
    writer.string(code)
  }
  let keys = 0
  let database = -1
  for (const key of allKeys()) {
    if (key.database !== database) {
      writer.u8(OPCODE.DATABASE)
      writer.length((database = key.database))
    }
    if (key.row.expireAtMs !== 0) {
      writer.u8(OPCODE.EXPIRE_MS)
      writer.int64(Math.floor(key.row.expireAtMs))
    }
    writer.key = key.row.name
    writer.onLoss = what => options.onLoss(what, describe(key))
    withValue(rows, key, value => writeValue(writer, value))
    keys++
    options.onKey?.()
  }
  writer.u8(OPCODE.END)
  writer.flush()
  options.write(sum)
  return { keys, version }
}

function versionFor(rows: Rows, keys: Iterable<StoredKey>, dialect: Dialect): number {
  if (dialect.version === RDB_VERSION.VALKEY || !dialect.fieldExpiry) return dialect.version
  let version = RDB_VERSION.BASE
  for (const key of keys) {
    if (key.row.typeCode !== streamType.code && key.row.fieldsExpireAtMs === 0) continue
    withValue(rows, key, value => {
      if (value instanceof Stream) version = Math.max(version, streamVersion(value, dialect))
      else if ((value as HashValue).soonestExpiryMs > 0) version = Math.max(version, RDB_VERSION.FIELD_EXPIRY)
    })
    if (version === dialect.version) break
  }
  return version
}

function* storedKeys(rows: Rows): Generator<StoredKey, void, undefined> {
  const map = new DatabaseMap(rows, 0)
  map.load(0)
  const databaseOf = map.reverseLookup()
  for (const { key, value } of rows.scan(Table.Directory, Buffer.alloc(0))) {
    const row = decodeDirectoryRow(key, value)
    const database = databaseOf(key.readUInt32BE(DIRECTORY_KEY.SLOT))
    if (database !== undefined) yield { database, row }
  }
}

function withValue(rows: Rows, key: StoredKey, use: (value: KeyValue) => void): void {
  try {
    const spec = typeByCode(key.row.typeCode)
    if (spec === undefined) throw new CorruptionError(`type ${key.row.typeCode} is unknown`)
    if (key.row.quarantined) throw new CorruptionError('it is quarantined')
    const value = spec.load(rows, key.row.objectId)
    use(value)
    value.unload()
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    throw new CorruptionError(`Cannot export ${describe(key)}: ${error.message}`)
  }
}

function describe({ database, row }: StoredKey): string {
  return `key ${quotedName(row.name)} of database ${database}`
}
