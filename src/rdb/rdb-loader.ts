// Loads an RDB file of Redis or Valkey into a keyspace, in steps between which a checkpoint may run. The version
// of a file only says what it may hold, so a later one loads as long as its types and records are known.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import { printable } from '../base/printable.js'
import type { Database } from '../keyspace/keyspace.js'
import type { Request } from '../resp/request.js'
import type { Rows } from '../storage/rows.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import { CRC64_BYTES, isAbsentCrc64 } from './crc64.js'
import { codecFor, typeCode } from './dump-payload.js'
import type { FileReader } from './file-reader.js'
import { HashTemplates } from './hash-templates.js'
import { readInlineCommand } from './inline-command.js'
import { EmptyValueError, PayloadError } from './payload-error.js'
import { withoutServerAlias } from './portable-library.js'
import { OWN_HEADER, RDB_VERSION } from './rdb-dialect.js'
import { OPCODE, OPCODE_MIN } from './rdb-opcodes.js'
import type { PackingLimits, Steps } from './value-codec.js'

export const RDB_HEADER_BYTES = 9
const CHECKSUM_VERSION = 5
const MODULE = 7
const MODULE_FIELD = { END: 0, SIGNED: 1, UNSIGNED: 2, FLOAT: 3, DOUBLE: 4, STRING: 5 } as const
/** The approximate memory of an open key, without its name and contents. */
const KEY_BYTES = 600
const NAME_CHARS_MAX = 200
const KEYS_PER_STEP = 1024
/** How Valkey begins a file that it compressed as a whole. */
const COMPRESSED_MAGIC = 'VCS'
const COMPRESSED =
  'the file is compressed with LZ4 or Zstandard; set "rdbcompression yes" in Valkey, and run SAVE or BGREWRITEAOF'

export interface LoadTarget {
  readonly rows: Rows
  readonly packing: PackingLimits
  /** Keys that expired before are dropped, unless the file is the base of an AOF. 0 keeps all. */
  readonly nowMs: number
  readonly skipModules: boolean
  database(index: number): Database
  loadFunction(code: Buffer): void
  loadPrefixes(catalog: Buffer, db: Database): void
  /** Runs a command that stands between the keys. */
  command(request: Request, db: Database): void
  /** Valkey was receiving these hash slots: the first and last of each range. */
  slotImport(name: string, bounds: number[]): void
  /** Something was left out; `what` is a plural noun. */
  skipped(what: string): void
}

export function isRdbHeader(bytes: Buffer): boolean {
  return /^(REDIS|VALKEY|MILLRACE)/.test(bytes.latin1Slice()) || bytes.latin1Slice().startsWith(COMPRESSED_MAGIC)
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
  readonly #templates = new HashTemplates()
  #isValkey = false
  /** A command may follow that needs a key whose time has come, so such keys are removed at the end. */
  #mayHaveCommands = false
  /** The databases that have such keys. */
  readonly #withExpired = new Set<Database>()
  #db: Database
  #key: string | undefined
  /** Of the next key. */
  #expireAtMs = 0
  #hasMetadata = false

  constructor(reader: FileReader, target: LoadTarget) {
    this.#reader = reader
    this.#target = target
    this.#db = target.database(0)
    reader.templates = this.#templates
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
      if (code >= OPCODE_MIN) {
        this.#readRecord(code)
        continue
      }
      this.#key = reader.text()
      if (this.#hasMetadata) this.#requireSkip('module metadata records')
      if (code === MODULE) this.#skipModuleValue()
      else yield* this.#readValue(this.#key, typeCode(code, this.#isValkey))
      this.#key = undefined
      this.#expireAtMs = 0
      this.#hasMetadata = false
    }
    yield* this.#removeExpired()
    if (version < CHECKSUM_VERSION) return
    const actual = reader.checksum()
    const stored = reader.raw(CRC64_BYTES)
    if (!isAbsentCrc64(stored) && !stored.equals(actual)) throw new PayloadError('the checksum does not match')
  }

  #readHeader(): number {
    const header = this.#reader.raw(RDB_HEADER_BYTES).latin1Slice()
    if (header.startsWith(COMPRESSED_MAGIC)) throw new PayloadError(COMPRESSED)
    if (header === OWN_HEADER) return RDB_VERSION.OWN
    const [, magic, digits] = /^(REDIS|VALKEY)(\d+)$/.exec(header) ?? []
    if (magic === undefined) throw new PayloadError('this is not an RDB file')
    const version = Number(digits)
    this.#isValkey = magic === 'VALKEY'
    if (version < (this.#isValkey ? RDB_VERSION.VALKEY : 1))
      throw new PayloadError(`there is no RDB version ${version}`)
    this.#mayHaveCommands = this.#isValkey && version > RDB_VERSION.VALKEY
    return version
  }

  #readRecord(code: number): void {
    const reader = this.#reader
    if (this.#isValkey && code === OPCODE.SLOT_IMPORT) return this.#readSlotImport()
    if (this.#isValkey && code === OPCODE.COMMAND) return this.#target.command(readInlineCommand(reader), this.#db)
    if (!this.#isValkey && code === OPCODE.NO_EVICTION) return this.#target.skipped('exemptions from eviction')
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
      case OPCODE.PREFIXES:
        return this.#target.loadPrefixes(reader.string(), this.#db)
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
      case OPCODE.HASH_TEMPLATE:
        return this.#templates.define(reader)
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

  *#readValue(key: string, code: number): Steps {
    const codec = codecFor(code)
    const { rows, packing, nowMs } = this.#target
    const db = this.#db
    db.releaseCursors()
    if (db.findEvenExpired(key) !== undefined) throw new PayloadError('duplicate key')
    this.#reader.spend(key.length)
    try {
      const value = yield* codec.read(this.#reader, code, rows, packing)
      const hasExpired = this.#expireAtMs !== 0 && this.#expireAtMs < nowMs && !this.isAofBase
      if (hasExpired && !this.#mayHaveCommands) {
        value.drop()
        return this.#target.skipped('expired keys')
      }
      const entry = db.put(key, value)
      if (this.#expireAtMs !== 0) db.setExpiry(entry, this.#expireAtMs)
      if (value.type === 'stream' && (value as StreamValue).isExtended) db.packLater(key)
      if (hasExpired) this.#withExpired.add(db)
    } catch (error) {
      if (!(error instanceof EmptyValueError)) throw error
      this.#target.skipped('empty keys')
    }
  }

  *#removeExpired(): Steps {
    for (const db of this.#withExpired) {
      for (let count = 1; ; count++) {
        const key = db.scanner.soonestToExpire()
        if (key === undefined || key.expireAtMs >= this.#target.nowMs) break
        db.remove(key.name)
        this.#target.skipped('expired keys')
        if (count % KEYS_PER_STEP === 0) yield
      }
    }
  }

  #skipModuleValue(): void {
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
