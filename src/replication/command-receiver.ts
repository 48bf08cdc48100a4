// Follows a Redis or Valkey primary: imports its RDB file and applies its commands as local journal records. Such a
// primary buffers in memory and drops a slow replica, so its stream is read as it comes and queued on disk.

import { join } from 'node:path'
import { printable } from '../base/printable.js'
import { journaledLimits } from '../commands/stream/write/node-limits.js'
import type { RedisPosition } from '../commands/table/replication.js'
import { viewCommand } from '../recovery/replay.js'
import { LargeRequest } from '../resp/large-request.js'
import { RequestParser } from '../resp/request-parser.js'
import { Request } from '../resp/request.js'
import { RejectedError } from './applier.js'
import type { Applier } from './applier.js'
import { settingsEffect, upstreamEffect } from './apply-state.js'
import { BufferedTransaction } from './buffered-transaction.js'
import { describeCommand } from './command-parts.js'
import { CHUNK_BYTES } from './frames.js'
import { fromRedis } from './from-redis.js'
import { importRdb } from './import-process.js'
import type { LinkSocket } from './link-socket.js'
import type { ReplicationParts } from './parts.js'
import { fullSync, receiveFile } from './receiver.js'
import type { Receiver, ReceiverHost } from './receiver.js'
import { SpooledInput } from './spooled-input.js'

const COMMANDS_PER_RECORD = 32
const BULK_BYTES_MAX = 2000 << 20

/** The state of reading one connection's stream. */
interface Reading {
  readonly applier: Applier
  readonly parser: RequestParser
  /** The offset of the last byte that the parser was fed. */
  fedOffset: number
  transaction: BufferedTransaction | undefined
  /** The last command of the parser. It is taken once the applier has prepared it. */
  waiting: Request | undefined
  recordOpen: boolean
  acknowledgementDue: boolean
}

export class CommandReceiver implements Receiver {
  id = '?'
  offset = 0
  /** The selected database at `offset`, which is never inside a transaction. */
  database = 0
  readonly #parts: ReplicationParts
  #received: { readonly from: number; readonly input: SpooledInput } | undefined

  /** @param position by default, where the journal says that the data is */
  constructor(parts: ReplicationParts, position?: RedisPosition) {
    this.#parts = parts
    const { upstream } = parts.dataset.applyState
    const isCurrent = upstream?.sequence === parts.dataset.store.sink.journal.nextSequence - 1
    Object.assign(this, position ?? (isCurrent ? upstream.position : {}))
  }

  get readOffset(): number {
    return this.#received === undefined ? this.offset : this.#received.from + this.#received.input.receivedBytes
  }

  forget(): void {
    this.id = '?'
  }

  async follow(host: ReceiverHost, reply: string): Promise<never> {
    const full = /^\+FULLRESYNC (\w{40}) (\d{1,16})$/.exec(reply)
    const partial = /^\+CONTINUE(?: (\w{40}))?$/.exec(reply)
    if (full === null && (partial === null || this.id === '?')) throw new Error(`unexpected reply to PSYNC: ${reply}`)
    const input = new SpooledInput(this.#parts, host.socket)
    try {
      if (full !== null) await this.#importFile(host, input, full[1], Number(full[2]))
      else {
        this.id = partial?.[1] ?? this.id
        void input.start()
      }
      return await this.#applyStream(host, input)
    } finally {
      input.close()
    }
  }

  async #importFile(host: ReceiverHost, input: SpooledInput, id: string, offset: number): Promise<void> {
    const { config } = this.#parts
    const { socket } = host
    const header = await socket.line()
    const [, delimiter, length = '-1'] = /^\$(?:EOF:(.{40})|(\d{1,15}))$/.exec(header) ?? []
    if (delimiter === undefined && length === '-1') throw new Error(`expected an RDB file, got: ${header}`)
    const chunks = delimiter === undefined ? counted(socket, Number(length)) : delimited(socket, delimiter)
    let database = 0
    // Starts the stream and keeps the link alive, without counting for WAIT.
    const acknowledgeNothing = (): void => socket.send(['REPLCONF', 'ACK', 0])
    let keepAlive: NodeJS.Timeout | undefined
    const installed = (): void => void Object.assign(this, { id, offset, database })
    await fullSync(host, config.values.dir, installed, async ({ root, data }) => {
      const path = join(root, 'dump.rdb')
      await receiveFile(host, path, Number(length), chunks)
      acknowledgeNothing()
      keepAlive = setInterval(acknowledgeNothing, 1000)
      void input.start()
      database = await importRdb(this.#parts, path, data, socket.signal)
    }).finally(() => clearInterval(keepAlive))
  }

  async #applyStream(host: ReceiverHost, input: SpooledInput): Promise<never> {
    this.#received = { from: this.offset, input }
    const applier = host.beginStreaming()
    const parser = new RequestParser(BULK_BYTES_MAX)
    const reading: Reading = {
      applier,
      parser,
      fedOffset: this.offset,
      transaction: undefined,
      waiting: undefined,
      recordOpen: false,
      acknowledgementDue: false,
    }
    // The position is journaled at once, so that a restart can resume even if the primary is idle.
    await applier.run(() => {
      this.#openRecord(reading)
      return this.#applySome(reading)
    })
    for (const buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES); ;) {
      const length = await input.read(buffer)
      reading.fedOffset += length
      parser.feed(buffer, 0, length)
      await applier.run(() => this.#applySome(reading))
      parser.settle()
      if (reading.acknowledgementDue) host.acknowledge()
      reading.acknowledgementDue = false
    }
  }

  /** Writes at most one record. False when more input is needed. */
  #applySome(reading: Reading): boolean {
    const { parser, applier } = reading
    let request: Request | undefined
    for (let i = 0; i < COMMANDS_PER_RECORD && (request = reading.waiting ?? this.#next(parser)) !== undefined; i++) {
      reading.waiting = request !== reading.waiting && applier.prepare(this.database, request) ? request : undefined
      if (reading.waiting !== undefined) break
      this.#take(reading, request)
      if (reading.transaction === undefined) this.offset = reading.fedOffset - parser.bufferedBytes
    }
    if (parser.fault !== undefined) throw new Error(`${parser.fault} after offset ${this.offset}`)
    if (reading.recordOpen) {
      applier.effect(0, upstreamEffect(this, this.#parts.dataset.store.sink.journal.nextSequence))
      applier.end()
      reading.recordOpen = false
    }
    return request !== undefined
  }

  #next(parser: RequestParser): Request | undefined {
    const request = parser.next()
    const whole = request instanceof LargeRequest ? request.whole() : request
    return whole && (this.#parts.executor.table.renames?.translateLogged(whole) ?? whole)
  }

  /** It is held again as a journal record and as data. A larger one arrives by a full sync, which streams. */
  get #transactionBytesMax(): number {
    return Math.floor(this.#parts.config.values.memoryBudget / 4)
  }

  #take(reading: Reading, request: Request): void {
    const { transaction } = reading
    if (transaction === undefined) {
      if (request.is(0, 'MULTI')) reading.transaction = new BufferedTransaction(this.#transactionBytesMax)
      else this.#execute(reading, request)
    } else if (request.is(0, 'EXEC')) {
      reading.transaction = undefined
      for (const queued of transaction.drain()) this.#execute(reading, queued)
    } else transaction.add(request)
  }

  #execute(reading: Reading, request: Request): void {
    if (request.is(0, 'PING') || reading.applier.publish(request)) return
    if (request.is(0, 'REPLCONF')) reading.acknowledgementDue = true
    else if (request.is(0, 'SELECT')) {
      if (request.argc !== 2 || !/^\d{1,7}$/.test(request.text(1))) throw new Error('SELECT names no database')
      this.database = Number(request.text(1))
    } else {
      if (!reading.recordOpen) this.#openRecord(reading)
      this.#write(reading.applier, request)
    }
  }

  #write(applier: Applier, request: Request): void {
    try {
      const commands = fromRedis(request, this.#parts.executor.keyspace, this.database)
      if (commands === undefined) return applier.effect(this.database, request)
      for (const { database, bytes } of commands) {
        const effect = new Request()
        viewCommand(effect, bytes)
        applier.effect(database, effect)
      }
    } catch (error) {
      const reason = printable((error as Error).message)
      throw new RejectedError(`cannot apply ${describeCommand(request)} in database ${this.database}: ${reason}`)
    }
  }

  #openRecord(reading: Reading): void {
    const { config, executor, dataset } = this.#parts
    reading.applier.begin(executor.nowMs)
    reading.recordOpen = true
    const inForce = journaledLimits(dataset.applyState.carried.settings)
    if (journaledLimits(config.values).some((limit, i) => limit !== inForce[i])) {
      reading.applier.effect(0, settingsEffect(config.values))
    }
  }
}

async function* counted(socket: LinkSocket, length: number): AsyncGenerator<Buffer, void, undefined> {
  for (let left = length; left > 0;) {
    const chunk = await socket.some(left)
    left -= chunk.length
    yield chunk
  }
}

/** The primary sends nothing after the delimiter until it is acknowledged. */
async function* delimited(socket: LinkSocket, delimiter: string): AsyncGenerator<Buffer, void, undefined> {
  for (let tail = Buffer.alloc(0); tail.latin1Slice() !== delimiter;) {
    const bytes = Buffer.concat([tail, await socket.some()])
    tail = bytes.subarray(-delimiter.length)
    yield bytes.subarray(0, bytes.length - tail.length)
  }
}
