// Entries that a producer may send twice: the options IDMP and IDMPAUTO of XADD, XCFGSET, XIDMPRECORD and XIDMPEXPIRE.
// XADD is journaled with its options and the ID that it answered, also when it found a duplicate: replay finds the
// same.

import { TIMESTAMP_MIN_MS } from 'millrace-shared/clock'
import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { compareIds, formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { xxh3 } from '../../../base/xxh3.js'
import type { Request } from '../../../resp/request.js'
import { windowRoom } from '../../../types/stream/packed/packed-idempotence.js'
import { digestOfId, digestOfPairs } from '../../../types/stream/stream-api.js'
import type { IdempotenceLimits, Stream } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { takeId } from '../arguments.js'
import { inPages, pagedStream, withRoom } from '../forms.js'
import { streamToWrite } from '../lookup.js'

export interface IdempotentAdd {
  readonly producer: string
  /** Of the ID given; undefined: that of fields and values is taken. */
  readonly digest: string | undefined
  /** The option is arguments [from, to) of the request. */
  readonly from: number
  readonly to: number
}

/** Takes the next arguments if they are IDMP or IDMPAUTO and what belongs to it. @throws ReplyError */
export function takeIdempotence(a: Args, given: IdempotentAdd | undefined): IdempotentAdd | undefined {
  const from = a.at
  const auto = a.remaining > 1 && a.take('IDMPAUTO')
  if (!auto && !(a.remaining > 2 && a.take('IDMP'))) return undefined
  if (given !== undefined) throw new ReplyError(streamErrors.idempotenceTwice)
  const producer = a.text()
  if (producer === '') throw new ReplyError(streamErrors.producerEmpty(auto ? 'IDMPAUTO' : 'IDMP'))
  if (auto) return { producer, digest: undefined, from, to: a.at }
  const id = a.bytes()
  if (id.length === 0) throw new ReplyError(streamErrors.idempotentIdEmpty)
  return { producer, digest: digestOfId(id), from, to: a.at }
}

/** What stands for the entry of `request`, whose fields begin at argument `fieldsFrom`. */
export function digestOfAdd(add: IdempotentAdd, request: Request, fieldsFrom: number): string {
  if (add.digest !== undefined) return add.digest
  const pairs: Buffer[] = []
  for (let i = fieldsFrom; i < request.argc; i++) pairs.push(request.bytes(i))
  return digestOfPairs(pairs)
}

/** As digestOfAdd() for IDMPAUTO, for an entry from Redis 8.8, which exports its own hash as an ordinary ID. */
export function digestFromRedis(request: Request, fieldsFrom: number): string {
  const [sums, xors] = [new BigUint64Array(2), new BigUint64Array(2)]
  const bytes = Buffer.allocUnsafe(16)
  for (let i = fieldsFrom; i < request.argc; i += 2) {
    bytes.writeBigUInt64LE(BigInt(request.lengths[i]))
    const hash = xxh3().xxh128(Buffer.concat([request.bytes(i), bytes.subarray(0, 8), request.bytes(i + 1)]))
    for (const [half, word] of [hash, hash >> 64n].entries()) {
      sums[half] += word
      xors[half] ^= word
    }
  }
  for (const [half, other] of xors.toReversed().entries()) {
    bytes.writeBigUInt64LE(BigInt.asUintN(64, sums[half] ^ ((other << 1n) | (other >> 63n))), 8 * half)
  }
  return digestOfId(bytes)
}

/** The limits of a stream that has none of its own yet. */
export function idempotenceDefaults(ctx: CommandContext): IdempotenceLimits {
  const { streamIdmpDuration, streamIdmpMaxsize } = ctx.settings
  return { durationS: streamIdmpDuration, sizeMax: streamIdmpMaxsize }
}

const DURATION_S_MAX = 86_400
const SIZE_MAX = 10_000

/** Takes the next arguments if they are one of XCFGSET's idempotence options. @throws ReplyError */
export function takeIdempotenceLimit(a: Args, limits: Partial<IdempotenceLimits>): boolean {
  if (a.remaining > 1 && a.take('IDMP-DURATION')) {
    if (limits.durationS !== undefined) throw new ReplyError(streamErrors.windowTwice('IDMP-DURATION'))
    limits.durationS = takeWithin(a, DURATION_S_MAX, streamErrors.windowDuration)
  } else if (a.remaining > 1 && a.take('IDMP-MAXSIZE')) {
    if (limits.sizeMax !== undefined) throw new ReplyError(streamErrors.windowTwice('IDMP-MAXSIZE'))
    limits.sizeMax = takeWithin(a, SIZE_MAX, streamErrors.windowSize)
  } else return false
  return true
}

function takeWithin(a: Args, max: number, error: string): number {
  const value = a.integer()
  if (value < 1 || value > max) throw new ReplyError(error)
  return value
}

/** @throws ReplyError when the key does not exist or is no stream */
export function streamNeeded(ctx: CommandContext, key: string): Stream {
  const stream = pagedStream(ctx, key)
  if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
  return stream
}

interface RecordOptions {
  readonly key: string
  readonly producer: string
  readonly idempotentId: Buffer
  readonly id: StreamId
}

function parseRecord(a: Args): RecordOptions {
  const options = { key: a.key(), producer: a.text(), idempotentId: a.bytes(), id: takeId(a) }
  if (options.producer === '') throw new ReplyError(streamErrors.recordProducerEmpty)
  if (options.idempotentId.length === 0) throw new ReplyError(streamErrors.recordIdEmpty)
  return options
}

function runRecord(ctx: CommandContext, { key, producer, idempotentId, id }: RecordOptions): void {
  const stream = withRoom(ctx, key, streamToWrite(ctx, key), windowRoom(producer))
  if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
  if (!stream.has(id)) throw new ReplyError(streamErrors.recordEntryMissing)
  const digest = digestOfId(idempotentId)
  // Only a new record is journaled.
  const known = ctx.replaying ? undefined : stream.idempotence.find(producer, digest, ctx.nowMs)
  if (known !== undefined && compareIds(known, id) !== 0) throw new ReplyError(streamErrors.recordDiffers)
  ctx.reply.ok()
  if (known !== undefined) return
  // When the entry was added, as far as its ID tells.
  const addedMs = Math.min(id.msHi * 2 ** 32 + id.msLo, ctx.nowMs)
  const limits = stream.idempotence.limits ?? idempotenceDefaults(ctx)
  if (addedMs >= TIMESTAMP_MIN_MS || ctx.replaying) {
    stream.idempotence.add(producer, digest, id, addedMs, limits)
    ctx.keyspace.producerExpiry.watch(ctx.db, key, stream)
    return ctx.changed()
  }
  // A counter tells no time, so the window begins now. Replay of the request itself would take it for one.
  const paged = inPages(ctx, key, stream)
  paged.idempotence.add(producer, digest, id, ctx.nowMs, limits)
  ctx.keyspace.producerExpiry.watch(ctx.db, key, paged)
  ctx.effect('XCFGSET', key, 'IDMP-DURATION', limits.durationS, 'IDMP-MAXSIZE', limits.sizeMax)
  ctx.effect('XIMPORT', key, 'PRODUCER', producer, digest, formatId(id), ctx.nowMs)
}

export const xidmprecord = defineStreamCommand<RecordOptions>({
  name: 'xidmprecord',
  arity: 5,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  since: '8.6.2',
  summary: 'Records the idempotent ID of an existing entry, for tools that rebuild streams.',
  complexity: 'O(1)',
  parse: parseRecord,
  run: runRecord,
})

export const xidmpexpire = defineStreamCommand({
  name: 'xidmpexpire',
  arity: 3,
  flags: Flag.Write | Flag.Internal,
  keys: keysAt(['RW', 'update'], 1),
  since: '7.0.0',
  summary: 'Deletes the first few idempotent producers that had expired at a time.',
  parse: a => ({ key: a.key(), atMs: a.integer() }),
  run(ctx, { key, atMs }) {
    const stream = streamToWrite(ctx, key)
    if (stream?.usesIdempotence === true) stream.idempotence.expire(atMs)
  },
})
