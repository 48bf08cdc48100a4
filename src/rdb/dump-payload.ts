// A dump: one value as DUMP gives it and RESTORE takes it, in Redis' RDB format. Values in, bytes out.
//
// type (1 byte), value, then a footer: RDB version (uint16) and the CRC-64 of everything before it, low bytes first.
// Written is what Redis 7.0 reads, version 10, unless the value needs a later one (fields that expire: 12, Redis 7.4;
// streams with idempotence: 13, 8.6, or with released entries: 14, 8.8). A later version is read as long as its type
// is known, because neither Redis nor Valkey changes the layout of a type.

import { ReplyError } from '../base/errors.js'
import type { Rows } from '../storage/rows.js'
import type { KeyValue, TypeName } from '../types/key-value.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import { CRC64_BYTES, hasCrc64, isAbsentCrc64, putCrc64 } from './crc64.js'
import { hashCodec } from './hash-rdb.js'
import { listCodec } from './list-rdb.js'
import { VERSION_DEPENDENT } from './listpack.js'
import { PayloadError, UnsupportedTypeError } from './payload-error.js'
import { DIALECTS, LOSSLESS, RDB_VERSION } from './rdb-dialect.js'
import type { BackLengths, Dialect } from './rdb-dialect.js'
import { RdbReader } from './rdb-reader.js'
import type { ReadLimits } from './rdb-reader.js'
import { RdbWriter } from './rdb-writer.js'
import { setCodec } from './set-rdb.js'
import { streamCodec, writeWithoutEntries } from './stream-rdb.js'
import { stringCodec } from './string-rdb.js'
import { VALKEY_TYPES } from './value-codec.js'
import type { PackingLimits, ValueCodec } from './value-codec.js'
import { zsetCodec } from './zset-rdb.js'

const SHARED_TYPE_MAX = 21
/** A higher number in a footer is noise. */
const VERSION_MAX = 255
const VERSION_BYTES = 2
const FOOTER_BYTES = VERSION_BYTES + CRC64_BYTES

/** Redis has used 33 for two types, so it has no name here. */
const UNSUPPORTED: Readonly<Record<number, string>> = {
  6: 'values of pre-release modules',
  7: 'values of modules',
  28: 'arrays',
  34: 'sets with expiring members',
  35: 'sets with expiring members',
  [VALKEY_TYPES + 23]: 'path hashes',
}

const CODECS: readonly ValueCodec[] = [stringCodec, setCodec, hashCodec, listCodec, zsetCodec, streamCodec]
const BY_TYPE = new Map<TypeName, ValueCodec>(CODECS.map(codec => [codec.type, codec]))
const BY_CODE = new Map<number, ValueCodec>(CODECS.flatMap(codec => codec.codes.map(code => [code, codec] as const)))

/** @throws ReplyError when the dump would be longer than `bytesMax`, or the type has no form in dumps */
export function dumpOf(value: KeyValue, bytesMax: number, dialect?: Dialect): Buffer {
  const writer = new RdbWriter(bytesMax, dialect)
  writeValue(writer, value)
  return sealed(writer)
}

/**
 * @param reader called only for the rare value whose encoding depends on the reader, if the dialect does not settle it
 * @throws ReplyError as dumpOf()
 */
export function dumpFor(value: KeyValue, bytesMax: number, reader: () => BackLengths, dialect = LOSSLESS): Buffer {
  const writer = new RdbWriter(bytesMax, dialect)
  let dependsOnReader = false
  writer.onLoss = what => void (dependsOnReader ||= what === VERSION_DEPENDENT)
  writeValue(writer, value)
  return dependsOnReader ? dumpOf(value, bytesMax, { ...dialect, ...reader() }) : sealed(writer)
}

/** See writeWithoutEntries(). @throws ReplyError as dumpOf() */
export function dumpWithoutEntries(stream: StreamValue, withGroups: boolean, bytesMax: number): Buffer {
  const writer = new RdbWriter(bytesMax, DIALECTS['8.8'])
  writeWithoutEntries(writer, stream, withGroups)
  return sealed(writer)
}

/** @throws ReplyError as dumpOf() */
export function writeValue(writer: RdbWriter, value: KeyValue): void {
  const codec = BY_TYPE.get(value.type)
  if (codec === undefined) throw new ReplyError(`ERR values of type ${value.type} cannot be dumped`)
  codec.write(writer, value)
}

/** The code by which the codecs know a type byte. */
export function typeCode(byte: number, isValkey: boolean): number {
  return isValkey && byte > SHARED_TYPE_MAX ? VALKEY_TYPES + byte : byte
}

/** As typeCode(), of an intact payload. */
export function dumpTypeOf(payload: Buffer): number {
  const version = versionOf(payload)
  return typeCode(payload[0], version >= RDB_VERSION.VALKEY && version !== RDB_VERSION.OWN)
}

/** @throws UnsupportedTypeError */
export function codecFor(code: number): ValueCodec {
  const codec = BY_CODE.get(code)
  if (codec !== undefined) return codec
  throw new UnsupportedTypeError(`${UNSUPPORTED[code] ?? `values of type ${code % VALKEY_TYPES}`} are not supported`)
}

/** Whether it came after Redis 8.8 or Valkey 9.1, whose versions are the newest that are written. */
export function isLaterVersion(version: number): boolean {
  return version > RDB_VERSION.RELEASED && version !== RDB_VERSION.VALKEY && version !== RDB_VERSION.OWN
}

export function versionOf(payload: Buffer): number {
  return payload.readUInt16LE(payload.length - FOOTER_BYTES)
}

/** What was written, with the footer behind it. */
export function sealed(writer: RdbWriter): Buffer {
  writer.u16(writer.version)
  writer.raw(Buffer.alloc(CRC64_BYTES))
  const payload = writer.done()
  const end = payload.length - CRC64_BYTES
  putCrc64(payload, end, end)
  return payload
}

/** An intact payload without its footer; a view. */
export function unsealed(payload: Buffer): Buffer {
  return payload.subarray(0, payload.length - FOOTER_BYTES)
}

/** Whether the footer has a possible version, and a checksum that is right or absent. */
export function isIntact(payload: Buffer): boolean {
  if (payload.length < FOOTER_BYTES || versionOf(payload) > VERSION_MAX) return false
  const end = payload.length - CRC64_BYTES
  return lacksChecksum(payload) || hasCrc64(payload, end, end)
}

export function lacksChecksum(payload: Buffer): boolean {
  return isAbsentCrc64(payload.subarray(-CRC64_BYTES))
}

/**
 * The value of an intact payload, new and under no key. Nothing of the payload is kept.
 * @throws PayloadError when the bytes are no value; then nothing is left of it
 */
export function valueOf(payload: Buffer, rows: Rows, limits: ReadLimits, packing: PackingLimits): KeyValue {
  const reader = new RdbReader(unsealed(payload), limits)
  const code = dumpTypeOf(payload)
  reader.u8()
  const steps = codecFor(code).read(reader, code, rows, packing)
  let step = steps.next()
  while (step.done !== true) step = steps.next()
  const { value } = step
  if (reader.remaining > 0) {
    value.drop()
    throw new PayloadError('bytes behind the value')
  }
  return value
}
