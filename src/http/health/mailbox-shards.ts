// Finds the mailbox shards by the names of their registries (docs/format/mailbox.md), and observes them.
// A stall and a step backwards show only between two observations, so the last one is kept for each shard.

import { CorruptionError, ReplyError } from '../../base/errors.js'
import { ID_MAX, idOf } from '../../base/stream-id.js'
import { Watermarks } from '../../commands/mailbox/lane-watermark.js'
import { NO_OFFSET } from '../../commands/mailbox/mailbox-arguments.js'
import { textOf } from '../../commands/mailbox/mailbox-state.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { ListedKey } from '../../storage/packed/block-builder.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { MailboxShard } from '../api.js'
import { SEVERITIES } from './diagnosis.js'
import type { StreamReader, Task } from './stream-reader.js'

const SHARDS_MAX = 10_000
const KEYS_PER_STEP = 256
const PREFIX_BYTES_MAX = 256
const REGISTRY = new RegExp(`^([^]{0,${PREFIX_BYTES_MAX}})mbregistry:\\{(0|[1-9]\\d{0,9})\\}$`)
const CLOSING_BRACE = '}'.charCodeAt(0)

/** Its prefix and owner are latin1. */
export type ShardObservation = Omit<MailboxShard, 'isStalled' | 'severity' | 'reasons'>

export function shardKeys({ prefix, shard }: Pick<ShardObservation, 'prefix' | 'shard'>) {
  const key = (kind: string): string => `${prefix}${kind}:{${shard}}`
  return { registry: key('mbregistry'), watermarks: key('wm'), log: key('mblog') }
}

/** Shards of one severity are sorted by name, so that the list stays the same from one request to the next. */
export function worstShardFirst(a: MailboxShard, b: MailboxShard): number {
  const byPrefix = a.prefix === b.prefix ? 0 : a.prefix < b.prefix ? -1 : 1
  return SEVERITIES.indexOf(b.severity) - SEVERITIES.indexOf(a.severity) || a.db - b.db || byPrefix || a.shard - b.shard
}

class KnownShard {
  regressions = 0
  #epoch = 0
  #watermark = NO_OFFSET
  #waitingSinceMs: number | undefined

  constructor(
    readonly db: number,
    readonly prefix: string,
    readonly shard: number,
  ) {}

  /** Returns `stalledMs`. A new epoch alone is no progress: an owner may crash and restart at the same record. */
  note(epoch: number, watermark: number, isBehind: boolean, nowMs: number): number {
    if (epoch < this.#epoch || (epoch === this.#epoch && watermark < this.#watermark)) this.regressions++
    if (!isBehind || watermark !== this.#watermark) this.#waitingSinceMs = undefined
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
          if (!this.#add(db, directory.records.name(ref))) isTruncated = true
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

  /** False if the key is a registry for which there is no room. */
  #add(db: Database, key: string): boolean {
    const found = key.includes('mbregistry:{') ? REGISTRY.exec(key) : null
    const id = `${db.index} ${key}`
    if (found === null || this.#known.has(id) || !this.#has(db.index, key, 'hash')) return true
    if (this.#known.size === SHARDS_MAX) return false
    this.#known.set(id, new KnownShard(db.index, found[1], Number(found[2])))
    return true
  }

  #observe(known: KnownShard): ShardObservation | undefined {
    const { db, prefix, shard } = known
    const keys = shardKeys(known)
    if (!this.#has(db, keys.registry, 'hash')) return undefined
    const fields = this.#read(db, keys.registry, 'hash', (hash: HashValue) =>
      ['epoch', 'owner', 'regressions'].map(field => textOf(hash, field)),
    )
    const marks = this.#read(db, keys.watermarks, 'hash', (hash: HashValue) => new Watermarks(hash))
    const lag =
      marks && this.#read(db, keys.log, 'stream', (log: StreamValue) => log.countRange(idOf(marks.lowest + 1), ID_MAX))
    const nowMs = Math.floor(this.#reader.executor.server.clock.monotonicUs() / 1000)
    const stalledMs = marks === undefined ? 0 : known.note(marks.epoch, marks.lowest, (lag ?? 0) > 0, nowMs)
    return {
      db,
      prefix,
      shard,
      epoch: marks?.epoch ?? countOf(fields?.[0]),
      owner: fields?.[1] ?? '',
      watermark: marks?.lowest ?? null,
      lag: lag ?? null,
      stalledMs,
      regressions: known.regressions + countOf(fields?.[2]),
    }
  }

  #has(db: number, key: string, type: string): boolean {
    const info = this.#reader.keyspace.database(db).info(key)
    return info?.type === type && this.#reader.shows(key, info.expireAtMs)
  }

  /** Undefined if the key is missing, of another type, or damaged. */
  #read<Value, Result>(db: number, key: string, type: string, use: (value: Value) => Result): Result | undefined {
    if (!this.#has(db, key, type)) return undefined
    const info = this.#reader.keyspace.database(db).info(key)!
    try {
      return use(info.value as Value)
    } catch (error) {
      if (error instanceof CorruptionError || error instanceof ReplyError) return undefined
      throw error
    } finally {
      info.release()
    }
  }
}

function countOf(text = ''): number {
  return /^\d{1,15}$/.test(text) ? Number(text) : 0
}
