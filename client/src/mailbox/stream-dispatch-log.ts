// A dispatch log on a server: one partition is one stream, an offset is the first half of an entry's ID (`<offset>-0`),
// from 1 on without holes. A record from which a user was erased lies in a sorted set beside the stream instead.

import { Connection } from '../common/connection.js'
import type { WireEntry } from '../common/follow-links.js'
import type { RedisClient } from '../common/redis-client.js'
import { pairsOf } from '../common/replies.js'
import { checkedPartition, CorruptLogEntry } from './dispatch-log.js'
import type { Destination, DispatchLog, LogBounds } from './dispatch-log.js'
import { checkedNewDispatch, decodeRecipients, encodeRecipients } from './dispatch-record.js'
import type { Dispatch, DispatchRecord } from './dispatch-record.js'
import { LogAppends } from './log-appends.js'
import { CorruptEntry, Malformed } from './mailbox-error.js'
import { runScript, textOf } from './mailbox-scripts.js'
import { checkOptions } from './options.js'
import { offsetNumber } from './redis-watermarks.js'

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
    return this.#records(reply as WireEntry[], partition, afterOffset, count)
  }

  /**
   * As read(), but waits up to `blockMs` for the first record. The client is busy meanwhile: give it one of its own.
   */
  async readWaiting(
    partition: number,
    afterOffset: number | undefined,
    count: number,
    blockMs: number,
  ): Promise<DispatchRecord[]> {
    this.#appends.flush()
    const key = this.streamKey(partition)
    const id = `${afterOffset ?? ORIGIN - 1}-0`
    // A wait longer than the client's commandTimeout is made of several shorter ones.
    for (let leftMs = blockMs; ;) {
      const waitMs = this.#connection.safeBlockMs(leftMs)
      const words = ['COUNT', count, 'BLOCK', waitMs, 'STREAMS', key, id]
      const reply = await this.#connection.send<[Buffer, WireEntry[]][] | null>('XREAD', words)
      if (reply !== null) return this.#records(reply[0][1], partition, afterOffset, count)
      if (waitMs === leftMs) return []
      if (blockMs > 0) leftMs -= waitMs
    }
  }

  /** Fills the holes that erasures have left among the entries. The last record is always in the stream. */
  async #records(
    entries: WireEntry[],
    partition: number,
    afterOffset: number | undefined,
    count: number,
  ): Promise<DispatchRecord[]> {
    const after = Math.max(afterOffset ?? 0, ORIGIN - 1)
    const last = entries.length === 0 ? after : numberOf(entries[entries.length - 1])
    if (last === after + entries.length) return recordsOf(entries, partition)
    const range = [this.#redactedKey(partition), after + 1, last, 'LIMIT', 0, count]
    const members = await this.#connection.send<Buffer[]>('ZRANGEBYSCORE', range)
    const redacted = new Map(members.map(entryOfMember).map(entry => [numberOf(entry), entry]))
    // An erasure may have moved an entry between the two reads.
    const all = [...entries.filter(entry => !redacted.has(numberOf(entry))), ...redacted.values()]
    return recordsOf(all.sort((a, b) => numberOf(a) - numberOf(b)).slice(0, count), partition)
  }

  async bounds(partition: number): Promise<LogBounds> {
    this.#appends.flush()
    const key = this.streamKey(partition)
    if ((await this.#connection.send('EXISTS', key)) === 0) return { origin: ORIGIN, oldest: ORIGIN, next: ORIGIN }
    const reply = await this.#connection.send<unknown[]>('XINFO', 'STREAM', key)
    const info = new Map(pairsOf(reply).map(([name, value]) => [String(name), value]))
    // An ID that ends in -1 is left by an erasure that could not write the last record again.
    const [lastOffset, sequence] = String(info.get('last-generated-id')).split('-')
    const next = Number(lastOffset) + (sequence === '1' ? 2 : 1)
    const lastDeleted = Number.parseInt(String(info.get('max-deleted-entry-id')))
    const first = info.get('first-entry') as WireEntry | null
    let oldest = first === null ? next : numberOf(first)
    if (String(info.get('max-deleted-entry-id')) !== '0-0') oldest = await this.#oldestRedacted(partition, oldest)
    // An interrupted erasure can leave a moved record as the last deleted one.
    const isLost = lastDeleted > oldest && (await this.#countRedacted(partition, lastDeleted, lastDeleted)) === 0
    return { origin: ORIGIN, oldest, next, ...(isLost && { lastDeleted }) }
  }

  #countRedacted(partition: number, from: number, to: number): Promise<number> {
    return this.#connection.send<number>('ZCOUNT', this.#redactedKey(partition), from, to)
  }

  /** Where the redacted records begin that lead up to `first` without a hole. A plain XTRIM leaves others behind. */
  async #oldestRedacted(partition: number, first: number): Promise<number> {
    const countFrom = (offset: number): Promise<number> => this.#countRedacted(partition, offset, first - 1)
    let [low, high] = [first - (await countFrom(0)), first]
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      if ((await countFrom(middle)) === first - middle) high = middle
      else low = middle + 1
    }
    return low
  }

  /** Forgets records below an offset: never above what is materialized. */
  async trimBefore(partition: number, offset: number): Promise<number> {
    this.#appends.flush()
    const key = this.streamKey(checkedPartition({ partition }))
    const trimmed = await this.#connection.send<number>('XTRIM', key, 'MINID', `${offsetNumber(offset)}-0`)
    return (
      trimmed + (await this.#connection.send<number>('ZREMRANGEBYSCORE', this.#redactedKey(partition), 0, offset - 1))
    )
  }

  async trimExpired(partition: number, upTo: number, beforeMs: number): Promise<'end' | 'found' | 'more'> {
    return textOf(await this.#run('trim_log', partition, [offsetNumber(upTo), beforeMs])) as 'end' | 'found' | 'more'
  }

  async eraseUser(partition: number, user: string, upTo: number): Promise<number> {
    const args = [offsetNumber(upTo), user]
    for (let from = 0, last = -1; ;) {
      const [reached, stop, changed] = (await this.#run('redact_log', partition, [from, ...args])) as unknown[]
      from = Number(reached)
      last = Math.max(last, Number(changed))
      if (textOf(stop) === 'end') return last
    }
  }

  #run(script: 'trim_log' | 'redact_log', partition: number, args: (string | number)[]): Promise<unknown> {
    const keys = [this.streamKey(checkedPartition({ partition })), this.#redactedKey(partition)]
    return runScript(this.#connection.client, { script, keys, args }, `partition ${partition}`)
  }

  #redactedKey(partition: number): string {
    return `${this.streamKey(partition)}:redacted`
  }

  streamKey(partition: number): string {
    return `${this.keyPrefix}mblog:{${partition}}`
  }
}

function numberOf([id]: WireEntry): number {
  return Number.parseInt(String(id))
}

/** A member is `<offset> <time> <bytes of the dispatch id> `, the dispatch id and the recipients. */
function entryOfMember(member: Buffer): WireEntry {
  const [head, offset, time, idBytes] = /^(\d+) (\d+) (\d+) /.exec(member.toString('latin1', 0, 64)) ?? []
  if (head === undefined) throw new CorruptEntry('a redacted record of the log cannot be read')
  const bodyAt = head.length + Number(idBytes)
  const fields = ['d', member.subarray(head.length, bodyAt), 't', time, 'b', member.subarray(bodyAt)]
  return [Buffer.from(`${offset}-0`), fields.map(field => Buffer.from(field))]
}

function recordsOf(entries: readonly WireEntry[], partition: number): DispatchRecord[] {
  return entries.map((entry, index) => {
    try {
      return recordOf(entry, partition)
    } catch (error) {
      if (!(error instanceof CorruptEntry)) throw error
      throw new CorruptLogEntry(error.message, numberOf(entry), index)
    }
  })
}

function recordOf(entry: WireEntry, partition: number): DispatchRecord {
  const id = entry[0].toString('latin1')
  if (!/^\d+-0$/.test(id)) throw new CorruptEntry(`partition ${partition}: entry ${id} is no record`)
  const logOffset = Number.parseInt(id)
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
