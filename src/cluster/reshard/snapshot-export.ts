// Turns the keys of some hash slots, as a checkpoint has them, into effects that rebuild them elsewhere.

import { hashSlot } from 'millrace-shared/hash-slot'
import { CorruptionError } from '../../base/errors.js'
import { formatDouble } from '../../base/numbers.js'
import { wholeMs } from '../../commands/shared/expire-time.js'
import { journaledLimits, NODE_LIMITS_COMMAND } from '../../commands/stream/write/node-limits.js'
import { APPLY_COMMAND } from '../../commands/queue/prefix/adoption.js'
import { IMPORT_COMMAND } from '../../commands/queue/import.js'
import type { WriteSettings } from '../../commands/table/settings.js'
import { StoredKeys } from '../../keyspace/stored-keys.js'
import type { StoredKey } from '../../keyspace/stored-keys.js'
import { batched, EFFECT_BYTES } from '../../rdb/effect-batches.js'
import type { Effect } from '../../rdb/effect-batches.js'
import { quotedName } from '../../rdb/rdb-loader.js'
import { encodePart } from '../../rdb/stream-export.js'
import { ReadRows } from '../../storage/read-rows.js'
import type { Rows } from '../../storage/rows.js'
import { HashValue } from '../../types/hash/hash-value.js'
import type { Content } from '../../types/hashed/fields.js'
import type { KeyValue } from '../../types/key-value.js'
import { ListValue } from '../../types/list/list-value.js'
import { hasOwnPolicy, isMember, limitsOf } from '../../types/queue/accessors.js'
import { SetValue } from '../../types/set/set-value.js'
import { PrefixRegistry } from '../../types/queue/prefix/prefix-registry.js'
import { PackedStream } from '../../types/stream/stream-api.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { partsOf } from '../../types/stream/stream-parts.js'
import { ChunkedString } from '../../types/string/chunked-string.js'
import type { StringValue } from '../../types/string/string-value.js'
import { ZsetValue } from '../../types/zset/zset-value.js'

const CACHE_BYTES = 2 * 1024 * 1024

/** Each step is short. One that has nothing to send yields undefined. @throws CorruptionError naming the key */
export function* exportSlots(
  snapshot: Pick<Rows, 'read' | 'scan'>,
  slots: ReadonlySet<number>,
  settings: WriteSettings,
  onKey: () => void,
): Generator<Effect | undefined> {
  yield limitsEffect(settings)
  const rows = new ReadRows(snapshot)
  rows.cache.bytesMax = CACHE_BYTES
  for (const key of new StoredKeys(rows).of(0)) {
    if (!slots.has(hashSlot(key.name))) {
      yield undefined
      continue
    }
    try {
      for (const effect of exportKey(rows, key, settings)) {
        yield effect
        rows.cache.advance()
      }
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      throw new CorruptionError(`key ${quotedName(key.name)} cannot be read: ${error.message}`)
    }
    onKey()
  }
}

function* exportKey(rows: Rows, key: StoredKey, settings: WriteSettings): Generator<Effect | undefined> {
  if (key.quarantined) throw new CorruptionError('it is quarantined')
  const value = key.load()
  if (key.type === 'stream') yield* exportAnyStream(rows, key.name, value as StreamValue)
  else yield* exportValue(key.name, value, settings)
  value.unload()
  if (key.expireAtMs !== 0) yield ['PEXPIREAT', key.name, wholeMs(key.expireAtMs)]
}

function* exportAnyStream(rows: Rows, key: string, stream: StreamValue): Generator<Effect> {
  const space = PrefixRegistry.of(rows).spaces.get(0)
  // One that is not adopted yet is adopted by a later effect, or by the target once it owns the slot.
  const isAdopted = space !== undefined && !space.adoption.awaitsPass(key) && !space.adoption.unadopted.has(key)
  // The number of a shared policy is local to a server, as are chunks, so a record with either is sent in parts.
  const isPlainRecord = stream instanceof PackedStream && !hasOwnPolicy(stream) && !stream.hasChunks
  if (isPlainRecord && isAdopted && isMember(stream)) {
    return yield [IMPORT_COMMAND, key, 'RECORD', stream.record.slice(0, stream.record.length)]
  }
  yield [IMPORT_COMMAND, key, 'CREATE', ...(limitsOf(stream)?.compression === 'zstd' ? ['ZSTD'] : [])]
  for (const part of partsOf(stream)) for (const args of encodePart(part)) yield [IMPORT_COMMAND, key, ...args]
  if (!isPlainRecord && isAdopted && space.covers(key)) yield [APPLY_COMMAND, key]
}

/** Not for a stream. */
export function exportValue(key: string, value: KeyValue, settings: WriteSettings): Iterable<Effect | undefined> {
  if (value instanceof HashValue) return exportHash(key, value)
  if (value instanceof SetValue) return batched(['SADD', key], members(value))
  if (value instanceof ListValue) return batched(['RPUSH', key], elements(value))
  if (value instanceof ZsetValue) return exportZset(key, value, settings)
  if (value instanceof ChunkedString) return exportChunks(key, value)
  return [['SET', key, (value as StringValue).bytes()]]
}

function* exportChunks(key: string, string: ChunkedString): Generator<Effect> {
  yield ['SET', key, '']
  for (let at = 0; at < string.length; at += EFFECT_BYTES) {
    yield ['APPEND', key, string.bytes(at, Math.min(at + EFFECT_BYTES, string.length))]
  }
}

function limitsEffect(settings: WriteSettings): Effect {
  return [NODE_LIMITS_COMMAND, ...journaledLimits(settings)]
}

function* exportZset(key: string, zset: ZsetValue, settings: WriteSettings): Generator<Effect> {
  const members = batched(['ZADD', key], scoredMembers(zset))
  if (zset.encoding === 'listpack') return yield* members
  // Starting out as a listpack would turn a score of -0 into 0.
  yield limitsEffect({ ...settings, zsetMaxListpackEntries: 0 })
  yield* members
  yield limitsEffect(settings)
}

function* exportHash(key: string, hash: HashValue): Generator<Effect | undefined> {
  yield* batched(['HSET', key], fields(hash))
  if (hash.soonestExpiryMs === 0) return
  for (const [field] of fields(hash)) {
    const atMs = hash.expiryOf(field)
    yield atMs === 0 ? undefined : ['HPEXPIREAT', key, atMs, 'FIELDS', 1, field]
  }
}

/** Items are read one by one, because each may be very large. */
function* fields(value: HashValue | SetValue): Generator<[string, Content]> {
  let cursor = 0
  do {
    const found: [string, Content][] = []
    cursor = value.scan(cursor, 1, (field, content) => found.push([field, content]))
    yield* found
  } while (cursor !== 0)
}

function* members(set: SetValue): Generator<Effect> {
  for (const [member] of fields(set)) yield [member]
}

function* elements(list: ListValue): Generator<Effect> {
  for (let index = 0; index < list.count; index++) yield [list.at(index)]
}

function* scoredMembers(zset: ZsetValue): Generator<Effect> {
  for (let rank = 0; rank < zset.count; rank++) {
    let item: Effect = []
    zset.each((member, score) => (item = [formatDouble(score), member]), rank, rank + 1)
    yield item
  }
}
