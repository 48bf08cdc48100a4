// A dispatch log on a server: one partition is one stream, an offset is the first half of an entry's ID (`<offset>-0`),
// from 1 on without holes.

import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { pairsOf } from '../common/replies.js'
import { checkedPartition, CorruptLogEntry } from './dispatch-log.js'
import type { Destination, DispatchLog, LogBounds } from './dispatch-log.js'
import { checkedNewDispatch, decodeRecipients, encodeRecipients } from './dispatch-record.js'
import type { Dispatch, DispatchRecord } from './dispatch-record.js'
import { LogAppends } from './log-appends.js'
import { CorruptEntry, Malformed } from './mailbox-error.js'
import { checkOptions } from './options.js'
import { offsetNumber } from './redis-watermarks.js'

type Entry = readonly [id: Buffer, fields: readonly Buffer[]]

const ORIGIN = 1

const clients = new WeakMap<DispatchLog, RedisClient>()

/** The key of a partition, if the server behind `client` can read it in place of `log.read`. */
export function keyOnServer(log: DispatchLog, partition: number, client: RedisClient): string | undefined {
  const isPlain = clients.get(log) === client && log.read === StreamDispatchLog.prototype.read
  return isPlain ? (log as StreamDispatchLog).streamKey(partition) : undefined
}

export interface StreamDispatchLogOptions {
  /** The appends of one event-loop iteration share a call for each partition; true. */
  readonly batchAppends?: boolean
}

export class StreamDispatchLog implements DispatchLog {
  readonly #connection: Connection
  readonly #appends: LogAppends
  constructor(
    client: RedisClient,
    readonly keyPrefix = '',
    options: StreamDispatchLogOptions = {},
  ) {
    if (typeof keyPrefix !== 'string') throw new Malformed('the key prefix of a log must be a string')
    checkOptions(options, ['batchAppends'])
    this.#connection = Connection.borrow(client)
    clients.set(this, client)
    this.#appends = new LogAppends(client, partition => this.streamKey(partition), options.batchAppends ?? true)
  }

  async append(destination: Destination, dispatch: Dispatch): Promise<number> {
    const partition = checkedPartition(destination)
    const { dispatchId, committedAtMs, recipients } = checkedNewDispatch(dispatch)
    return this.#appends.add(partition, dispatchId, committedAtMs, encodeRecipients(recipients))
  }

  async read(partition: number, afterOffset: number | undefined, count: number): Promise<DispatchRecord[]> {
    this.#appends.flush()
    const from = `${(afterOffset ?? ORIGIN - 1) + 1}-0`
    const reply = await this.#connection.send('XRANGE', this.streamKey(partition), from, '+', 'COUNT', count)
    return recordsOf(reply as Entry[], partition)
  }

  /**
   * As read(), but waits up to `blockMs` for the first record. The client is busy meanwhile: give it one of its own.
   */
  async readWaiting(partition: number, afterOffset: number | undefined, count: number, blockMs: number) {
    this.#appends.flush()
    const key = this.streamKey(partition)
    const id = `${afterOffset ?? ORIGIN - 1}-0`
    // A wait longer than the client's commandTimeout is made of several shorter ones.
    for (let leftMs = blockMs; ;) {
      const waitMs = this.#connection.safeBlockMs(leftMs)
      const words = ['COUNT', count, 'BLOCK', waitMs, 'STREAMS', key, id]
      const reply = await this.#connection.send<[Buffer, Entry[]][] | null>('XREAD', words)
      if (reply !== null) return recordsOf(reply[0][1], partition)
      if (waitMs === leftMs) return []
      if (blockMs > 0) leftMs -= waitMs
    }
  }

  async bounds(partition: number): Promise<LogBounds> {
    this.#appends.flush()
    const key = this.streamKey(partition)
    if ((await this.#connection.send('EXISTS', key)) === 0) return { origin: ORIGIN, oldest: ORIGIN, next: ORIGIN }
    const reply = await this.#connection.send<unknown[]>('XINFO', 'STREAM', key)
    const info = new Map(pairsOf(reply).map(([name, value]) => [String(name), value]))
    const next = Number.parseInt(String(info.get('last-generated-id'))) + 1
    const lastDeleted = Number.parseInt(String(info.get('max-deleted-entry-id')))
    const first = info.get('first-entry') as Entry | null
    const oldest = first === null ? next : Number.parseInt(String(first[0]))
    return { origin: ORIGIN, oldest, next, ...(lastDeleted > oldest && { lastDeleted }) }
  }

  /** Forgets records below an offset: never above what is materialized. */
  async trimBefore(partition: number, offset: number): Promise<number> {
    this.#appends.flush()
    const key = this.streamKey(checkedPartition({ partition }))
    return Number(await this.#connection.send('XTRIM', key, 'MINID', `${offsetNumber(offset)}-0`))
  }

  streamKey(partition: number): string {
    return `${this.keyPrefix}mblog:{${partition}}`
  }
}

function offsetOf([id]: Entry, partition: number): number {
  const found = /^(\d+)-0$/.exec(id.toString('latin1'))
  if (found === null) throw new CorruptEntry(`partition ${partition}: entry ${id.toString('latin1')} is no record`)
  return Number(found[1])
}

function recordsOf(entries: readonly Entry[], partition: number): DispatchRecord[] {
  return entries.map((entry, index) => {
    try {
      return recordOf(entry, partition)
    } catch (error) {
      if (!(error instanceof CorruptEntry)) throw error
      throw new CorruptLogEntry(error.message, Number.parseInt(String(entry[0])), index)
    }
  })
}

function recordOf(entry: Entry, partition: number): DispatchRecord {
  const logOffset = offsetOf(entry, partition)
  const place = `partition ${partition}, offset ${logOffset}`
  const [, dispatchId, , committedAt, , body] = entry[1]
  if (entry[1].length !== 6) throw new CorruptEntry(`${place}: the entry is no record`)
  return {
    logOffset,
    dispatchId: dispatchId.toString(),
    committedAtMs: Number(committedAt.toString()),
    recipients: decodeRecipients(body, place),
  }
}
