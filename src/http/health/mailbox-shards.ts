// Finds the mailbox shards by the names of their registries and logs (docs/format/mailbox.md), and observes them.
// A stall and a step backwards show only between two observations, so the last one is kept for each shard.

import { unlessCorrupt } from '../../base/errors.js'
import { ID_MAX, idOf, isZeroId } from '../../base/stream-id.js'
import { Watermarks } from '../../commands/mailbox/lane-watermark.js'
import { NO_OFFSET } from '../../commands/mailbox/mailbox-arguments.js'
import { textOf } from '../../commands/mailbox/mailbox-state.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import type { ListedKey } from '../../storage/packed/block-builder.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import { fieldOf } from '../../types/queue/delivery/entry-fields.js'
import { timeOf } from '../../types/queue/policy/aging.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import type { MailboxShard } from '../api.js'
import { SEVERITIES } from './diagnosis.js'
import type { StreamReader, Task } from './stream-reader.js'

const SHARDS_MAX = 10_000
const KEYS_PER_STEP = 256
const PREFIX_BYTES_MAX = 256
const SHARD_KEY = /^([^]*)(mbregistry|mblog):\{(0|[1-9]\d{0,9})\}$/
const USER_STREAM = /mbstream:\{\d+\}:\d+:/
const FIRST_OFFSET = 1
const CLOSING_BRACE = '}'.charCodeAt(0)

/** Its prefix and owner are latin1. */
export interface ShardObservation extends Omit<MailboxShard, 'isStalled' | 'severity' | 'reasons'> {
  /** 'lost': the owner fails with LogLost. 'absent': the log has had records, and nothing shows that it was here. */
  readonly log: 'intact' | 'lost' | 'absent'
}

export interface ShardKeys {
  readonly registry: string
  readonly watermarks: string
  readonly log: string
}

export function shardKeys({ prefix, shard }: Pick<ShardObservation, 'prefix' | 'shard'>): ShardKeys {
  const key = (kind: string): string => `${prefix}${kind}:{${shard}}`
  return { registry: key('mbregistry'), watermarks: key('wm'), log: key('mblog') }
}

/** The library keeps these streams in step with other keys. */
export const isMailboxStream = (key: string): boolean => SHARD_KEY.exec(key)?.[2] === 'mblog' || USER_STREAM.test(key)

/** Of a mailbox's log: the last offset that the owner is known to have copied, or NO_OFFSET. Else undefined. */
export function copiedOffsetOf(reader: StreamReader, db: number, key: string, log: StreamValue): number | undefined {
  const [, prefix, kind, shard] = SHARD_KEY.exec(key) ?? []
  if (kind !== 'mblog') return undefined
  const offset = watermarksAt(reader, db, shardKeys({ prefix, shard: Number(shard) }).watermarks)?.lowest ?? NO_OFFSET
  // A watermark beyond the end belongs to a log that was lost.
  return offset <= timeOf(log.lastId) ? offset : NO_OFFSET
}

function watermarksAt(reader: StreamReader, db: number, key: string): Watermarks | undefined {
  return reader.peek(db, key, 'hash', (hash: HashValue) => new Watermarks(hash))
}

/** Shards of one severity are sorted by name, so that the list stays the same from one request to the next. */
export function worstShardFirst(a: MailboxShard, b: MailboxShard): number {
  const byPrefix = a.prefix === b.prefix ? 0 : a.prefix < b.prefix ? -1 : 1
  return SEVERITIES.indexOf(b.severity) - SEVERITIES.indexOf(a.severity) || a.db - b.db || byPrefix || a.shard - b.shard
}

class KnownShard {
  regressions = 0
  /** The owner has been seen to keep up, or to advance. */
  hasWorked = false
  /** Its log has been seen beside it. */
  hadLog = false
  #epoch: number | undefined
  #watermark = NO_OFFSET
  #waitingSinceMs: number | undefined

  constructor(
    readonly db: number,
    readonly prefix: string,
    readonly shard: number,
  ) {}

  /** Returns `stalledMs`. A new epoch alone is no progress: an owner may crash and restart at the same record. */
  note(epoch: number, watermark: number, isBehind: boolean, nowMs: number): number {
    const before = this.#epoch ?? 0
    if (epoch < before || (epoch === before && watermark < this.#watermark)) this.regressions++
    if (!isBehind || (this.#epoch !== undefined && watermark !== this.#watermark)) {
      this.#waitingSinceMs = undefined
      this.hasWorked = true
    }
    this.#epoch = epoch
    this.#watermark = watermark
    return isBehind ? nowMs - (this.#waitingSinceMs ??= nowMs) : 0
  }
}

export class MailboxShards {
  /** Every key has been looked at once. */
  isComplete = false
  /** The last search has found more than SHARDS_MAX. */
  isTruncated = false
  readonly #reader: StreamReader
  readonly #known = new Map<string, KnownShard>()

  constructor(reader: StreamReader) {
    this.#reader = reader
  }

  *search(): Task<void> {
    const name = { bytes: Buffer.alloc(0), nameAt: 0, nameBytes: 0 } as ListedKey
    let isTruncated = false
    for (const db of this.#reader.keyspace.databases) {
      for (let cursor = db.size > 0 ? 0 : undefined; cursor !== undefined;) {
        const { directory } = db.generation
        const refs: RecordRef[] = []
        cursor = directory.scan(cursor, KEYS_PER_STEP, refs) || undefined
        for (const ref of refs) {
          directory.records.borrowName(ref, name)
          if (name.bytes[name.nameAt + name.nameBytes - 1] !== CLOSING_BRACE) continue
          if (!this.#add(db.index, directory.records.name(ref))) isTruncated = true
        }
        yield
      }
    }
    this.isTruncated = isTruncated
    this.isComplete = true
  }

  /** The shards that search() has found and that still exist. */
  *observe(): Task<ShardObservation[]> {
    const found: ShardObservation[] = []
    for (const [id, known] of this.#known) {
      const observation = this.#observe(known)
      if (observation === undefined) this.#known.delete(id)
      else found.push(observation)
      yield
    }
    return found
  }

  /** False if the key belongs to a shard for which there is no room. */
  #add(db: number, key: string): boolean {
    const [, prefix, kind, shard] = (key.includes('mb') && SHARD_KEY.exec(key)) || []
    if (prefix === undefined || prefix.length > PREFIX_BYTES_MAX) return true
    const id = `${db} ${shard} ${prefix}`
    if (this.#known.has(id) || !this.#reader.find(db, key, kind === 'mblog' ? 'stream' : 'hash')) return true
    if (this.#known.size === SHARDS_MAX) return false
    this.#known.set(id, new KnownShard(db, prefix, Number(shard)))
    return true
  }

  #observe(known: KnownShard): ShardObservation | undefined {
    const { db, prefix, shard } = known
    const [reader, keys] = [this.#reader, shardKeys(known)]
    const isOpened = reader.find(db, keys.registry, 'hash') !== undefined
    if (!isOpened && reader.find(db, keys.log) === undefined) return undefined
    const fields = reader.peek(db, keys.registry, 'hash', (hash: HashValue) =>
      ['epoch', 'owner', 'regressions'].map(field => textOf(hash, field)),
    )
    const marks = isOpened ? watermarksAt(reader, db, keys.watermarks) : { epoch: 0, lowest: NO_OFFSET }
    const log =
      marks &&
      reader.peek(db, keys.log, 'stream', (stream: StreamValue) => {
        const { lag, committedMs } = recordsAfter(stream, marks.lowest)
        const redacted = (from: number, to: number): number =>
          reader.peek(db, `${keys.log}:redacted`, 'zset', (set: ZsetValue) => countBetween(set, from, to)) ?? 0
        const isLost = lacksRecords(stream, marks.lowest, redacted)
        return { lag: lag + redacted(marks.lowest + 1, Infinity), committedMs, isLost }
      })
    const hasLog = reader.find(db, keys.log) !== undefined
    known.hadLog ||= hasLog || reader.find(db, `${keys.log}:end`, 'string') !== undefined
    const isMissing = !hasLog && (marks?.lowest ?? NO_OFFSET) >= FIRST_OFFSET
    // Without a registry, an owner may still copy the log to another server, or to another prefix.
    const waiting = isOpened ? log : undefined
    const clockMs = Math.floor(reader.executor.server.clock.monotonicUs() / 1000)
    const isBehind = (waiting?.lag ?? 0) > 0
    const stalledMs = marks === undefined ? 0 : known.note(marks.epoch, marks.lowest, isBehind, clockMs)
    const seenSinceMs = reader.nowMs() - stalledMs
    return {
      db,
      prefix,
      shard,
      epoch: marks?.epoch ?? countOf(fields?.[0]),
      owner: fields?.[1] ?? '',
      watermark: marks?.lowest ?? null,
      lag: waiting?.lag ?? null,
      unopenedRecords: isOpened ? null : (log?.lag ?? 0),
      log: waiting?.isLost || (isMissing && known.hadLog) ? 'lost' : isMissing ? 'absent' : 'intact',
      stalledMs,
      waitingSinceAtMs: !isBehind ? null : known.hasWorked ? seenSinceMs : Math.min(waiting!.committedMs, seenSinceMs),
      regressions: known.regressions + countOf(fields?.[2]),
    }
  }
}

function countBetween(set: ZsetValue, from: number, to: number): number {
  return set.countBelowScore(to, true) - set.countBelowScore(from, false)
}

/**
 * Whether a record after the watermark is gone, or the log ends before it, as the owner's checkRetained() judges.
 * @param redacted counts the records of a range that an erasure has moved out of the stream
 */
function lacksRecords(log: StreamValue, watermark: number, redacted: (from: number, to: number) => number): boolean {
  const wanted = Math.max(watermark + 1, FIRST_OFFSET)
  const next = timeOf(log.lastId) + (log.lastId.seqLo === 1 ? 2 : 1)
  const [oldest, deleted] = [log.length === 0 ? next : timeOf(log.firstId), timeOf(log.maxDeletedId)]
  if (next < wanted || (deleted >= wanted && redacted(deleted, deleted) === 0)) return true
  return oldest > wanted && (isZeroId(log.maxDeletedId) || redacted(wanted, oldest - 1) < oldest - wanted)
}

/** `committedMs` is that of the first, or Infinity if it has none. */
function recordsAfter(log: StreamValue, offset: number): { lag: number; committedMs: number } {
  const start = idOf(offset + 1)
  const [first] = unlessCorrupt(() => [...log.range(start, ID_MAX, 1)], [])
  return {
    lag: log.countRange(start, ID_MAX),
    committedMs: countOf(first && fieldOf(first, 't')?.toString()) || Infinity,
  }
}

function countOf(text = ''): number {
  return /^\d{1,15}$/.test(text) ? Number(text) : 0
}
