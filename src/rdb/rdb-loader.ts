// Loads an RDB file of Redis or Valkey into a keyspace, in steps between which a checkpoint may run.

import { SLOT_COUNT } from '../base/hash-slot.js'
import { printable } from '../base/printable.js'
import type { Database } from '../keyspace/keyspace.js'
import type { Rows } from '../storage/rows.js'
import { CRC64_BYTES, isAbsentCrc64 } from './crc64.js'
import { codecFor, typeCode } from './dump-payload.js'
import type { FileReader } from './file-reader.js'
import { EmptyValueError, PayloadError } from './payload-error.js'
import { withoutServerAlias } from './portable-library.js'
import { RDB_VERSION, REDIS_VERSION_MAX } from './rdb-dialect.js'
import { OPCODE } from './rdb-opcodes.js'
import type { PackingLimits, Steps, ValueCodec } from './value-codec.js'

export const RDB_HEADER_BYTES = 9
const CHECKSUM_VERSION = 5
const MODULE = 7
const UNSUPPORTED: Readonly<Record<number, string>> = { 6: 'values of pre-release modules', 28: 'arrays' }
const MODULE_FIELD = { END: 0, SIGNED: 1, UNSIGNED: 2, FLOAT: 3, DOUBLE: 4, STRING: 5 } as const
/** The approximate memory of an open key, without its name and contents. */
const KEY_BYTES = 600
const NAME_CHARS_MAX = 200

export interface LoadTarget {
  readonly rows: Rows
  readonly packing: PackingLimits
  /** Keys that expired before are dropped, unless the file is the base of an AOF. 0 keeps all. */
  readonly nowMs: number
  readonly skipModules: boolean
  database(index: number): Database
  loadFunction(code: Buffer): void
  /** Valkey was receiving these hash slots: the first and last of each range. */
  slotImport(name: string, bounds: number[]): void
  /** Something was left out; `what` is a plural noun. */
  skipped(what: string): void
}

export function isRdbHeader(bytes: Buffer): boolean {
  return /^(REDIS|VALKEY)/.test(bytes.latin1Slice())
}

/** A key or command name for a message. */
export function quotedName(name: string): string {
  const text = printable(Buffer.from(name.slice(0, NAME_CHARS_MAX), 'latin1').toString())
  return `"${text}${name.length > NAME_CHARS_MAX ? '...' : ''}"`
}

export class RdbLoader {
  /** The database that a primary's command stream has selected. */
  streamDatabase = 0
  isAofBase = false
  readonly #reader: FileReader
  readonly #target: LoadTarget
  #isValkey = false
  #db: Database
  #key: string | undefined
  /** Of the next key. */
  #expireAtMs = 0
  #hasMetadata = false

  constructor(reader: FileReader, target: LoadTarget) {
    this.#reader = reader
    this.#target = target
    this.#db = target.database(0)
  }

  /** Where reading has got to, for messages. */
  get location(): string {
    const key = this.#key === undefined ? '' : `, key ${quotedName(this.#key)} of database ${this.#db.index}`
    return `offset ${this.#reader.offset}${key}`
  }

  /** @throws PayloadError */
  *steps(): Steps {
    const reader = this.#reader
    const version = this.#readHeader()
    for (let code = reader.u8(); code !== OPCODE.END; code = reader.u8()) {
      if (reader.shouldPause) yield
      reader.spend(KEY_BYTES)
      if (code >= OPCODE.KEY_METADATA) {
        this.#readRecord(code)
        continue
      }
      this.#key = reader.text()
      if (this.#hasMetadata) this.#requireSkip('module metadata records')
      const type = typeCode(code, this.#isValkey)
      const codec = codecFor(type)
      if (codec === undefined) this.#skipValue(code)
      else yield* this.#readValue(this.#key, codec, type)
      this.#key = undefined
      this.#expireAtMs = 0
      this.#hasMetadata = false
    }
    if (version < CHECKSUM_VERSION) return
    const actual = reader.checksum()
    const stored = reader.raw(CRC64_BYTES)
    if (!isAbsentCrc64(stored) && !stored.equals(actual)) throw new PayloadError('the checksum does not match')
  }

  #readHeader(): number {
    const [, magic, digits] = /^(REDIS|VALKEY)(\d+)$/.exec(this.#reader.raw(RDB_HEADER_BYTES).latin1Slice()) ?? []
    if (magic === undefined) throw new PayloadError('this is not an RDB file')
    const version = Number(digits)
    this.#isValkey = magic === 'VALKEY'
    if (magic === 'VALKEY' ? version === RDB_VERSION.VALKEY : version >= 1 && version <= REDIS_VERSION_MAX)
      return version
    throw new PayloadError(`RDB version ${version} is not supported; the newest are those of Redis 8.8 and Valkey 9`)
  }

  #readRecord(code: number): void {
    const reader = this.#reader
    if (this.#isValkey && code === OPCODE.SLOT_IMPORT) return this.#readSlotImport()
    switch (code) {
      case OPCODE.DATABASE:
        this.#db = this.#target.database(reader.length())
        return
      case OPCODE.EXPIRE_MS:
        return this.#setExpiry(reader.int64())
      case OPCODE.EXPIRE_S:
        return this.#setExpiry(reader.raw(4).readInt32LE() * 1000)
      case OPCODE.AUX:
        return this.#readAux(reader.text(), reader.text())
      case OPCODE.FUNCTION:
        return this.#target.loadFunction(withoutServerAlias(Buffer.from(reader.string())))
      case OPCODE.FREQUENCY:
        return void reader.u8()
      case OPCODE.IDLE:
        return this.#skipLengths(1)
      case OPCODE.SIZES:
        return this.#skipLengths(2)
      case OPCODE.SLOT_INFO:
        return this.#skipLengths(3)
      case OPCODE.MODULE_AUX:
        // The modules bundled with Redis 8 write these even if they were never used.
        this.#skipLengths(1)
        this.#skipModuleFields()
        return this.#target.skipped('records of module state outside keys')
      case OPCODE.KEY_METADATA:
        return this.#skipMetadata()
      default:
        throw new PayloadError(`record type ${code} is not supported`)
    }
  }

  #setExpiry(atMs: number): void {
    this.#expireAtMs = atMs === -1 ? 0 : Math.max(atMs, 1)
  }

  #readAux(name: string, value: string): void {
    if (name === 'aof-base' || name === 'aof-preamble') this.isAofBase = value === '1'
    if (name === 'repl-stream-db' && /^\d{1,9}$/.test(value)) this.streamDatabase = Number(value)
  }

  *#readValue(key: string, codec: ValueCodec, code: number): Steps {
    const { rows, packing, nowMs } = this.#target
    const db = this.#db
    db.releaseCursors()
    if (db.findEvenExpired(key) !== undefined) throw new PayloadError('duplicate key')
    this.#reader.spend(key.length)
    try {
      const value = yield* codec.read(this.#reader, code, rows, packing)
      if (this.#expireAtMs === 0) db.put(key, value)
      else if (this.#expireAtMs >= nowMs || this.isAofBase) db.setExpiry(db.put(key, value), this.#expireAtMs)
      else {
        value.drop()
        this.#target.skipped('expired keys')
      }
    } catch (error) {
      if (!(error instanceof EmptyValueError)) throw error
      this.#target.skipped('empty keys')
    }
  }

  #skipValue(code: number): void {
    if (code !== MODULE) throw new PayloadError(`${UNSUPPORTED[code] ?? `values of type ${code}`} are not supported`)
    this.#requireSkip('module keys')
    this.#skipLengths(1)
    this.#skipModuleFields()
  }

  #requireSkip(what: string): void {
    if (this.#target.skipModules) return this.#target.skipped(what)
    throw new PayloadError(`${what} are not supported; "millrace import --skip-modules" leaves them out`)
  }

  #readSlotImport(): void {
    const reader = this.#reader
    const name = reader.text()
    const ranges = reader.length()
    if (ranges > SLOT_COUNT) throw new PayloadError('invalid range of hash slots')
    const bounds = Array.from({ length: 2 * ranges }, () => reader.length())
    this.#target.slotImport(name, bounds)
  }

  #skipMetadata(): void {
    const reader = this.#reader
    this.#hasMetadata = true
    for (let classes = reader.length(); classes > 0; classes--) {
      reader.raw(4)
      this.#skipModuleFields()
    }
  }

  #skipModuleFields(): void {
    const reader = this.#reader
    for (let kind = reader.length(); kind !== MODULE_FIELD.END; kind = reader.length()) {
      if (kind === MODULE_FIELD.SIGNED || kind === MODULE_FIELD.UNSIGNED) reader.wide()
      else if (kind === MODULE_FIELD.FLOAT) reader.raw(4)
      else if (kind === MODULE_FIELD.DOUBLE) reader.raw(8)
      else if (kind === MODULE_FIELD.STRING) for (const chunk of reader.stringChunks()) void chunk
      else throw new PayloadError('module data with an unknown field')
    }
  }

  #skipLengths(count: number): void {
    for (let i = 0; i < count; i++) this.#reader.wide()
  }
}
