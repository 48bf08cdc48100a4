// Writes the last checkpoint of a store as an uncompressed RDB file, holding only a few pages in memory.
// It is synchronous throughout, so LMDB serves all of it from one read transaction.

import { CorruptionError } from '../base/errors.js'
import { Libraries } from '../keyspace/libraries.js'
import { StoredKeys } from '../keyspace/stored-keys.js'
import type { StoredKey } from '../keyspace/stored-keys.js'
import { updateCrc64 } from '../native/rdb.js'
import { ReadRows } from '../storage/read-rows.js'
import type { Rows } from '../storage/rows.js'
import type { HashValue } from '../types/hash/hash-value.js'
import type { KeyValue } from '../types/key-value.js'
import { encodeCatalog } from '../types/queue/prefix/catalog.js'
import type { Catalog } from '../types/queue/prefix/catalog.js'
import { PrefixRegistry } from '../types/queue/prefix/prefix-registry.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import { CRC64_BYTES } from './crc64.js'
import { writeValue } from './dump-payload.js'
import { lossesOf, PREFIXES } from './losses.js'
import { withServerAlias } from './portable-library.js'
import { OWN_HEADER, RDB_VERSION } from './rdb-dialect.js'
import type { Dialect } from './rdb-dialect.js'
import { quotedName } from './rdb-loader.js'
import { OPCODE } from './rdb-opcodes.js'
import { RdbWriter } from './rdb-writer.js'
import { streamVersion } from './stream-rdb.js'

const CACHE_BYTES = 8 * 1024 * 1024

export interface Loss {
  readonly what: string
  readonly where: string
}

export interface ExportOptions {
  readonly dialect: Dialect
  readonly functionsOnly?: boolean
  /** Takes the next bytes of the file, which are valid only during the call. */
  write(bytes: Uint8Array): void
  /** The dialect cannot express `what` of the key that `where` names. Only lossesIn() reports Millrace's own state. */
  onLoss(what: string, where: string): void
  onKey?(): void
}

/** What a file in a dialect of Redis would lack. @throws CorruptionError naming the key */
export function* lossesIn(store: Pick<Rows, 'read' | 'scan'>, dialect: Dialect, nowMs: number): Generator<Loss> {
  const rows = new ReadRows(store)
  rows.cache.bytesMax = CACHE_BYTES
  for (const [database] of catalogsIn(rows)) yield { what: PREFIXES, where: `database ${database}` }
  for (const key of new StoredKeys(rows).all()) {
    if (key.type !== 'stream' && key.fieldsExpireAtMs === 0) continue
    for (const what of withValue(key, value => lossesOf(value, dialect, nowMs))) yield { what, where: describe(key) }
  }
}

/** By database. */
export function catalogsIn(rows: Rows): Map<number, Catalog> {
  const all = Array.from(PrefixRegistry.of(rows).spaces, ([database, { catalog }]) => [database, catalog] as const)
  return new Map(all.filter(([, { definitions }]) => definitions.length > 0))
}

/** The file gets the oldest version that holds what the dialect allows. @throws CorruptionError naming the key */
export function exportRdb(
  store: Pick<Rows, 'read' | 'scan'>,
  options: ExportOptions,
): { keys: number; version: number } {
  const rows = new ReadRows(store)
  rows.cache.bytesMax = CACHE_BYTES
  const allKeys = (): Iterable<StoredKey> => (options.functionsOnly === true ? [] : new StoredKeys(rows).all())
  const version = versionFor(allKeys(), options.dialect)
  const sum = Buffer.alloc(CRC64_BYTES)
  const writer = new RdbWriter(Infinity, options.dialect, bytes => {
    updateCrc64(bytes, sum)
    options.write(bytes)
  })
  const header = version === RDB_VERSION.VALKEY ? `VALKEY0${version}` : `REDIS00${version}`
  writer.raw(Buffer.from(version === RDB_VERSION.OWN ? OWN_HEADER : header))
  for (const [database, catalog] of version === RDB_VERSION.OWN ? catalogsIn(rows) : []) {
    writer.u8(OPCODE.DATABASE)
    writer.length(database)
    writer.u8(OPCODE.PREFIXES)
    writer.string(Buffer.from(encodeCatalog(catalog)))
  }
  const libraries = new Libraries(rows)
  libraries.load()
  for (const code of libraries.codes.values()) {
    writer.u8(OPCODE.FUNCTION)
    writer.string(options.dialect.serverApi ? code : withServerAlias(code))
  }
  let keys = 0
  let database = -1
  for (const key of allKeys()) {
    if (key.database !== database) {
      writer.u8(OPCODE.DATABASE)
      writer.length((database = key.database))
    }
    if (key.expireAtMs !== 0) {
      writer.u8(OPCODE.EXPIRE_MS)
      writer.int64(Math.floor(key.expireAtMs))
    }
    writer.key = key.name
    writer.onLoss = what => options.onLoss(what, describe(key))
    withValue(key, value => writeValue(writer, value))
    keys++
    options.onKey?.()
  }
  writer.u8(OPCODE.END)
  writer.flush()
  options.write(sum)
  return { keys, version }
}

function versionFor(keys: Iterable<StoredKey>, dialect: Dialect): number {
  if (dialect.version >= RDB_VERSION.VALKEY || !dialect.fieldExpiry) return dialect.version
  const newest = dialect.marksBackLengths === true ? RDB_VERSION.RELEASED : dialect.version
  let version = RDB_VERSION.BASE
  for (const key of keys) {
    if (key.type !== 'stream' && key.fieldsExpireAtMs === 0) continue
    withValue(key, value => {
      if (value.type === 'stream') version = Math.max(version, streamVersion(value as StreamValue, dialect))
      else if ((value as HashValue).soonestExpiryMs > 0) version = Math.max(version, RDB_VERSION.FIELD_EXPIRY)
    })
    if (version === newest) break
  }
  return version
}

function withValue<T>(key: StoredKey, use: (value: KeyValue) => T): T {
  try {
    if (key.quarantined) throw new CorruptionError('it is quarantined')
    const value = key.load()
    const result = use(value)
    value.unload()
    return result
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    throw new CorruptionError(`Cannot export ${describe(key)}: ${error.message}`)
  }
}

function describe({ database, name }: StoredKey): string {
  return `key ${quotedName(name)} of database ${database}`
}
