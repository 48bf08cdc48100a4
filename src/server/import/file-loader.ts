// Applies one file of Redis to an offline server: an RDB section, commands, or the first followed by the second.

import { TIMESTAMP_MIN_MS } from 'millrace-shared/clock'
import { CorruptionError, ReplyError, UsageError } from '../../base/errors.js'
import { listpackLimits } from '../../commands/hash/hash-store.js'
import { LOAD_COMMAND } from '../../commands/queue/prefix/prefix-effects.js'
import { integersMax } from '../../commands/set/set-store.js'
import { zsetLimits } from '../../commands/zset/zset-store.js'
import type { Executor } from '../../exec/executor.js'
import type { Database } from '../../keyspace/keyspace.js'
import { AofReader } from '../../rdb/aof-reader.js'
import { FileReader, readExactly } from '../../rdb/file-reader.js'
import { PayloadError } from '../../rdb/payload-error.js'
import { isRdbHeader, RDB_HEADER_BYTES, RdbLoader } from '../../rdb/rdb-loader.js'
import type { LoadTarget } from '../../rdb/rdb-loader.js'
import { Replay } from '../../recovery/replay.js'
import { describeCommand, streamOptions } from '../../replication/command-parts.js'
import { fromRedis } from '../../replication/from-redis.js'
import { slotDeletions, slotImportOf, slotsBetween } from '../../replication/slot-records.js'
import { requestOf } from '../../resp/request.js'
import type { Request } from '../../resp/request.js'

const DATABASES_MAX = 1 << 20
const STEP_BYTES = 256 * 1024
const STEP_COMMANDS = 256
const IGNORED = ['PING', 'PUBLISH', 'SPUBLISH']
const SCRIPTS = ['EVAL', 'EVALSHA']
/** Modules prefix their commands, except for vector sets. */
const MODULE_COMMAND = /^(\w+\.\w+|VADD|VREM|VSETATTR)$/i
const NAME_BYTES_MAX = 64
/** Replay's messages are about the journal. */
const REPLAY_FAILURE = /cannot be done again: (.*)\. The journal/s

export interface LoadOptions {
  readonly skipModules?: boolean
  /** Drops an incomplete command or transaction at the end of an AOF. */
  readonly allowTruncated?: boolean
  readonly keepExpired?: boolean
  /** The files of other shards are loaded as well, so this one may only add keys, and may repeat their libraries. */
  readonly isShard?: boolean
}

/** A file's contents cannot be imported. */
export class SourceError extends UsageError {}

export interface SourceFile {
  readonly path: string
  readonly fd: number
  readonly size: number
}

export interface LoadStep {
  readonly offset: number
  /** Roughly what the step added to memory. */
  readonly bytes: number
  /** Of those, the entries of streams. */
  readonly appendedBytes?: number
}

export class FileLoader {
  /** Counts of what was left out, by description. */
  readonly skipped = new Map<string, number>()
  streamDatabase = 0
  readonly #executor: Executor
  readonly #replay: Replay
  readonly #nowMs: number
  /** The slots that Valkey has begun to receive, by the name of the migration. */
  readonly #slotImports = new Map<string, ReadonlySet<number>>()
  #skipsModules = false
  #location = (): string => 'offset 0'

  constructor(executor: Executor, nowMs: number) {
    this.#executor = executor
    this.#nowMs = nowMs
    // The runner's own context, because the scripts of an old AOF call back into it.
    this.#replay = new Replay(executor, executor.runner.context, (_row, _request, _database, why) => {
      throw new UsageError(why)
    })
  }

  /** @throws SourceError naming the offset, and the key or command */
  *load(file: SourceFile, options: LoadOptions): Generator<LoadStep, void, undefined> {
    try {
      if (file.size === 0 && !file.path.endsWith('.aof')) throw new PayloadError('the file is empty')
      this.#skipsModules = options.skipModules === true
      const from = isRdbHeader(bytesAt(file, 0)) ? yield* this.#loadRdb(file, options) : 0
      if (options.isShard === true && from < file.size) throw new PayloadError('several files must all be RDB files')
      yield* this.#loadCommands(file, from, options.allowTruncated === true ? this.#completeEnd(file, from) : file.size)
    } catch (error) {
      if (!(error instanceof PayloadError || error instanceof ReplyError)) throw error
      throw new SourceError(`Cannot import ${file.path} at ${this.#location()}: ${error.message}.`)
    }
  }

  /** After the last file. The keys are partial copies, which Valkey too deletes when it starts. */
  dropUnfinishedImports(): void {
    const { keyspace } = this.#executor
    for (const slots of this.#slotImports.values()) {
      for (const { database, bytes } of slotDeletions(keyspace, slots)) this.#run(database, bytes)
      this.#skip('hash slots whose migration to this node had not finished', slots.size)
    }
  }

  /** Returns where commands begin. */
  *#loadRdb(file: SourceFile, options: LoadOptions): Generator<LoadStep, number, undefined> {
    const reader = new FileReader(file.fd, file.size, this.#nowMs)
    const loader = new RdbLoader(reader, this.#target(options))
    this.#location = () => loader.location
    for (const _ of loader.steps()) yield this.#checked({ offset: reader.offset, ...reader.endStep() })
    this.streamDatabase = loader.streamDatabase
    if (loader.isAofBase || /^[*#]/.test(bytesAt(file, reader.offset).latin1Slice())) return reader.offset
    this.#skip('bytes after the end of the RDB data', reader.remaining)
    return file.size
  }

  #target({ keepExpired = false, skipModules = false, isShard = false }: LoadOptions): LoadTarget {
    const { context } = this.#executor.runner
    const { keyspace } = this.#executor
    return {
      rows: keyspace.rows,
      packing: {
        integersMax: integersMax(context),
        listpack: listpackLimits(context),
        zset: zsetLimits(context),
        stringRowBytesMax: context.settings.stringRowMaxBytes,
      },
      nowMs: keepExpired ? 0 : this.#nowMs,
      skipModules,
      database: index => this.#database(index),
      loadFunction: code => {
        if (isShard && [...keyspace.libraries.codes.values()].some(loaded => loaded.equals(code))) return
        this.#run(0, requestOf(['FUNCTION', 'LOAD', code]).buffer)
      },
      loadPrefixes: (catalog, db) => this.#run(db.index, requestOf([LOAD_COMMAND, catalog]).buffer),
      command: (request, db) => {
        if (isShard) throw new PayloadError('the file holds commands of a full sync; save it again')
        if (!request.is(0, 'MULTI') && !request.is(0, 'EXEC')) this.#applyInline(request, db)
      },
      slotImport: (name, bounds) => {
        if (isShard) throw new PayloadError('the file was saved during a slot migration; save it again afterwards')
        this.#slotImports.set(name, slotsBetween(bounds))
      },
      skipped: what => this.#skip(what, 1),
    }
  }

  *#loadCommands(file: SourceFile, from: number, to: number): Generator<LoadStep, void, undefined> {
    const reader = new AofReader(file.fd, from, to)
    const { renames } = this.#executor.table
    let { request } = reader
    let running = false
    this.#location = () => `offset ${reader.offset}${running ? `, command ${describeCommand(request)}` : ''}`
    let db = this.#database(0)
    let inTransaction = false
    let stepFrom = from
    for (let commands = 1; reader.next(); commands++) {
      request = renames?.translateLogged(reader.request) ?? reader.request
      running = true
      if (request.is(0, 'SELECT')) db = this.#database(request.argc === 2 ? Number(request.text(1)) : NaN)
      else if (request.is(0, inTransaction ? 'EXEC' : 'MULTI')) inTransaction = !inTransaction
      else this.#apply(request, db)
      running = false
      if (commands % STEP_COMMANDS !== 0 && reader.offset - stepFrom < STEP_BYTES) continue
      this.#executor.keyspace.lazyFreeSome(STEP_COMMANDS)
      yield this.#checked({ offset: reader.offset, bytes: reader.offset - stepFrom })
      stepFrom = reader.offset
    }
    if (reader.offset === to && !inTransaction) return
    const part = inTransaction ? 'transaction' : 'command'
    throw new PayloadError(`the file is truncated inside a ${part}; --allow-truncated drops the end of the last file`)
  }

  #checked(step: LoadStep): LoadStep {
    if (!this.#executor.keyspace.directoryMemory.hasRoomFor(0)) throw new PayloadError('no memory is left for new keys')
    return step
  }

  /** Where the last complete command or transaction ends. */
  #completeEnd(file: SourceFile, from: number): number {
    const reader = new AofReader(file.fd, from, file.size)
    this.#location = () => `offset ${reader.offset}`
    let transactionAt: number | undefined
    while (reader.next()) {
      if (reader.request.is(0, 'MULTI')) transactionAt ??= reader.offset
      else if (reader.request.is(0, 'EXEC')) transactionAt = undefined
    }
    const end = transactionAt ?? reader.offset
    this.#skip('bytes at the truncated end of the AOF', file.size - end)
    return end
  }

  #skipModuleCommand(request: Request, db: Database): boolean {
    const name = request.lengths[0] <= NAME_BYTES_MAX ? request.text(0) : ''
    if (MODULE_COMMAND.test(name)) {
      if (!this.#skipsModules) throw new PayloadError('modules are not supported; --skip-modules leaves them out')
    } else if (
      this.#skipsModules &&
      /^RENAME(NX)?$/i.test(name) &&
      request.argc === 3 &&
      !db.findEvenExpired(request.text(1))
    ) {
      // A key that was skipped replaces the destination.
      db.remove(request.text(2))
    } else return false
    this.#skip('module commands', 1)
    return true
  }

  #applyInline(logged: Request, db: Database): void {
    const request = this.#executor.table.renames?.translateLogged(logged) ?? logged
    try {
      this.#apply(request, db)
    } catch (error) {
      if (!(error instanceof PayloadError || error instanceof ReplyError)) throw error
      throw new PayloadError(`command ${describeCommand(request)}: ${error.message}`)
    }
  }

  #apply(request: Request, db: Database): void {
    if (IGNORED.some(name => request.is(0, name)) || this.#skipModuleCommand(request, db)) return
    const bytes = request.buffer.subarray(request.from, request.to)
    const isScript = SCRIPTS.some(name => request.is(0, name))
    if (!isScript && !(request.is(0, 'SCRIPT') && request.argc === 3 && request.is(1, 'LOAD'))) {
      this.#noteSlotImport(request)
      if (request.is(0, 'BLESS') && request.argc > 1 && request.is(1, 'SET')) this.#skip('exemptions from eviction', 1)
      const commands = fromRedis(request, this.#executor.keyspace, db.index) ?? [{ database: db.index, bytes }]
      const nowMs = this.#timeOf(request)
      for (const command of commands) this.#run(command.database, command.bytes, nowMs)
      return this.#replay.enter(0, this.#nowMs)
    }
    try {
      this.#run(db.index, bytes)
    } catch (error) {
      // Before version 5, Redis logged a script that had written even if it failed afterwards.
      if (!(error instanceof PayloadError) || !/ script: [\da-f]{40}/.test(error.message)) throw error
      this.#skip('errors raised by scripts', 1)
    }
  }

  #noteSlotImport(request: Request): void {
    const step = slotImportOf(request)
    if (step?.bounds !== undefined) this.#slotImports.set(step.name, slotsBetween(step.bounds))
    else if (step !== undefined) this.#slotImports.delete(step.name)
  }

  /** An idempotent add runs at its entry's time, so that an expired idempotent ID cannot turn away a new entry. */
  #timeOf(request: Request): number {
    if (!request.is(0, 'XADD')) return this.#nowMs
    const { idempotence, end } = streamOptions(request)
    const entryMs = idempotence.length > 0 && end < request.argc ? parseInt(request.text(end)) : NaN
    return entryMs >= TIMESTAMP_MIN_MS ? Math.min(entryMs, this.#nowMs) : this.#nowMs
  }

  #run(database: number, bytes: Buffer, nowMs = this.#nowMs): void {
    try {
      this.#replay.run({ sequence: 0, nowMs, effects: [{ database, bytes }] })
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      throw new PayloadError(REPLAY_FAILURE.exec(error.message)?.[1] ?? 'the command is invalid')
    }
  }

  #database(index: number): Database {
    if (Number.isInteger(index) && index >= 0 && index < DATABASES_MAX) return this.#executor.keyspace.database(index)
    throw new PayloadError('invalid database number')
  }

  #skip(what: string, count: number): void {
    if (count > 0) this.skipped.set(what, (this.skipped.get(what) ?? 0) + count)
  }
}

function bytesAt({ fd, size }: SourceFile, offset: number): Buffer {
  const bytes = Buffer.alloc(Math.min(RDB_HEADER_BYTES, size - offset))
  readExactly(fd, bytes, offset)
  return bytes
}
