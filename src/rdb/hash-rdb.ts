// Hashes in Redis' dumps: a listpack of fields and values in turn (type 16) while small in Redis' eyes, else field by
// field (4). With expiries, as Redis 7.4 has them: the first of them, then field by field, each behind its distance to
// the first (24); read is the listpack with the times between, too (25). Valkey 9 (22) has times after values.
// Zipmaps (9) and ziplists (13) are read as well, and so are the forms of Redis 7.4's release candidates, which lack
// the first expiry (22, 23), and hashes with a template (29 to 32).

import { HashValue } from '../types/hash/hash-value.js'
import { readTemplateHash, TEMPLATE_TYPES } from './hash-templates.js'
import { ziplistToListpack, zipmapToListpack } from './legacy-encodings.js'
import { isBoundaryLength, ListpackWriter, readListpack } from './listpack.js'
import { ownContent } from './own-content.js'
import { FIELD_EXPIRY } from './losses.js'
import { EmptyValueError, PayloadError } from './payload-error.js'
import { RDB_VERSION } from './rdb-dialect.js'
import type { RdbReader } from './rdb-reader.js'
import type { RdbWriter } from './rdb-writer.js'
import { filled, VALKEY_TYPES } from './value-codec.js'
import type { Steps, ValueCodec } from './value-codec.js'

const HASH = 4
const ZIPMAP = 9
const ZIPLIST = 13
const LISTPACK = 16
const VALKEY_EXPIRING = VALKEY_TYPES + 22
const EARLY_EXPIRING = 22
const EARLY_EXPIRING_LISTPACK = 23
const EXPIRING = 24
const EXPIRING_LISTPACK = 25
/** Redis keeps times of fields in 48 bits. */
const EXPIRE_AT_MS_MAX = 2 ** 48 - 1
/** Its commands take less: up to the year 4199. */
export const SETTABLE_EXPIRY_MS_MAX = 2 ** 46 - 1

/** A field and a value take this at least. */
const PAIR_BYTES_MIN = 2
/** What a field takes beside its bytes and those of its value, about. */
const FIELD_BYTES = 96

export const hashCodec: ValueCodec = {
  type: 'hash',
  codes: [
    HASH,
    ZIPMAP,
    ZIPLIST,
    LISTPACK,
    VALKEY_EXPIRING,
    EARLY_EXPIRING,
    EARLY_EXPIRING_LISTPACK,
    EXPIRING,
    EXPIRING_LISTPACK,
    ...TEMPLATE_TYPES,
  ],

  write(writer, value) {
    const hash = value as HashValue
    const soonestMs = hash.soonestExpiryMs
    if (soonestMs !== 0) {
      if (writer.dialect.version === RDB_VERSION.VALKEY) return writeFields(writer, hash, VALKEY_EXPIRING)
      if (writer.dialect.fieldExpiry) return writeFields(writer, hash, EXPIRING, soonestMs)
      writer.onLoss?.(FIELD_EXPIRY)
    }
    if (hash.encoding !== 'hashtable' && !hasBoundaryElement(hash)) writeListpack(writer, hash)
    else writeFields(writer, hash, HASH)
  },

  *read(reader, code, rows, packing) {
    const hash = HashValue.create(rows)
    const set = (field: string, value: string | Buffer, expireAtMs = 0): void => {
      reader.spend(field.length + value.length + FIELD_BYTES)
      if (!hash.set(field, value, packing.listpack)) throw new PayloadError('hash with a field twice')
      if (expireAtMs < 0 || expireAtMs > EXPIRE_AT_MS_MAX) throw new PayloadError('field with an impossible expiry')
      if (expireAtMs !== 0) hash.setExpiry(field, expireAtMs)
    }
    const setAll = (bytes: Buffer): void => readListpack(bytes, listpack => set(listpack.text(), listpack.content()))
    return yield* filled(hash, function* () {
      if (code === LISTPACK) setAll(reader.string())
      else if (code === ZIPLIST) setAll(ziplistToListpack(reader.string()))
      else if (code === ZIPMAP) setAll(zipmapToListpack(reader.string()))
      else if (code === EXPIRING_LISTPACK || code === EARLY_EXPIRING_LISTPACK) readExpiringListpack(reader, code, set)
      else if (TEMPLATE_TYPES.includes(code)) yield* readWithTemplate(reader, code, set)
      else yield* readFields(reader, code, set)
      if (hash.count === 0) throw new EmptyValueError('empty hash')
    })
  },
}

function hasBoundaryElement(hash: HashValue): boolean {
  let found = false
  hash.each((field, content) => void (found ||= isBoundaryLength(field.length) || isBoundaryLength(content.length)))
  return found
}

function writeListpack(writer: RdbWriter, hash: HashValue): void {
  const listpack = new ListpackWriter(writer)
  hash.each((field, content) => {
    listpack.string(field)
    listpack.string(content)
  })
  writer.type(LISTPACK)
  writer.string(listpack.done())
}

function writeFields(writer: RdbWriter, hash: HashValue, code: number, soonestMs = 0): void {
  if (code !== HASH) writer.needsVersion(code === EXPIRING ? RDB_VERSION.FIELD_EXPIRY : RDB_VERSION.VALKEY)
  writer.type(code % VALKEY_TYPES)
  if (code === EXPIRING) writer.int64(soonestMs)
  writer.length(hash.count)
  hash.each((field, content) => {
    const expireAtMs = code === HASH ? 0 : hash.expiryOf(field)
    // 0 is none, so that 1 is the first.
    if (code === EXPIRING) writer.length(expireAtMs === 0 ? 0 : expireAtMs - soonestMs + 1)
    writer.string(field)
    writer.string(content)
    if (code === VALKEY_EXPIRING) writer.int64(expireAtMs || -1)
  })
}

type SetField = (field: string, value: string | Buffer, expireAtMs?: number) => void

function* readFields(reader: RdbReader, code: number, set: SetField): Steps {
  const soonestMs = code === EXPIRING ? reader.int64() : 1
  for (let rest = reader.count(PAIR_BYTES_MIN); rest > 0; rest--) {
    const distance = code === EXPIRING || code === EARLY_EXPIRING ? reader.length() : 0
    const field = reader.text()
    const value = ownContent(reader.string())
    if (code === VALKEY_EXPIRING) set(field, value, valkeyExpiry(reader.int64()))
    else set(field, value, distance === 0 ? 0 : soonestMs + distance - 1)
    reader.scatter()
    if (reader.shouldPause) yield
  }
}

function* readWithTemplate(reader: RdbReader, code: number, set: SetField): Steps {
  for (const [field, value] of readTemplateHash(reader, code).fields) {
    set(field, ownContent(value))
    reader.scatter()
    if (reader.shouldPause) yield
  }
}

/** Writes the hash with a template that follows in `reader` as one without. @throws PayloadError, ReplyError */
export function writeTemplateHash(writer: RdbWriter, reader: RdbReader, code: number): void {
  const { count, fields } = readTemplateHash(reader, code)
  writer.type(HASH)
  writer.length(count)
  for (const [field, value] of fields) {
    reader.spend(FIELD_BYTES)
    writer.string(field)
    writer.string(value)
  }
}

/** Valkey writes -1 for none, and allows 63 bits. */
function valkeyExpiry(atMs: number): number {
  return atMs === -1 ? 0 : Math.min(atMs || 1, SETTABLE_EXPIRY_MS_MAX)
}

function readExpiringListpack(reader: RdbReader, code: number, set: SetField): void {
  if (code === EXPIRING_LISTPACK) reader.int64() // the first expiry, which follows from the others
  readListpack(reader.string(), listpack => set(listpack.text(), listpack.content(), Number(listpack.signed())))
}
