// RESTORE: a key from the bytes of Redis' RDB format, or of Millrace's own.
// RESTORE is journaled with its payload, in a version that every release reads, and an absolute expiry. A payload is
// looked at in full before the keyspace changes, so that a bad one leaves no trace.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { isIntact, isLaterVersion, valueOf, versionOf } from '../../rdb/dump-payload.js'
import { journaledPayload } from '../../rdb/journaled-payload.js'
import { PayloadError, UnsupportedTypeError } from '../../rdb/payload-error.js'
import { filledOrDropped } from '../../types/key-value.js'
import type { KeyValue } from '../../types/key-value.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { admitPolicies } from '../queue/policy/restored.js'
import type { Args } from '../table/args.js'
import { announce, notifyOverwrite } from '../shared/key-events.js'
import { reserveValue } from '../shared/room.js'
import type { CommandContext } from '../table/context.js'
import { isPast, wholeMs } from '../shared/expire-time.js'
import { listpackLimits } from '../hash/hash-store.js'
import { integersMax } from '../set/set-store.js'
import { defineKeyCommand, Flag, keysAt } from '../table/spec.js'
import { zsetLimits } from '../zset/zset-store.js'
import { tryParse, unwrap } from '../stream/arguments.js'

const BUSY_KEY = 'BUSYKEY Target key name already exists.'
const INVALID_TTL = 'ERR Invalid TTL value, must be >= 0'
const INVALID_IDLE_TIME = 'ERR Invalid IDLETIME value, must be >= 0'
const INVALID_FREQUENCY = 'ERR Invalid FREQ value, must be >= 0 and <= 255'
const NOT_INTACT = 'ERR DUMP payload version or checksum are wrong'
const BAD_FORMAT = 'ERR Bad data format'

const PAYLOAD_AT = 3
const EFFECT_FRAMING_BYTES = 128
const FREQUENCY_MAX = 255
/** A payload may unpack to this many times the longest string that may be sent. */
const UNPACKED_RATIO = 4

interface RestoreOptions {
  readonly key: string
  /** Judged after a look at the key, as in Redis. */
  readonly ttl: number | bigint | ReplyError
  readonly replace: boolean
  readonly absolute: boolean
  readonly idleS: number
  readonly frequency: number | undefined
}

function parseRestore(args: Args): RestoreOptions {
  const key = args.key()
  // Judged after a look at the key, as in Redis.
  const ttl = tryParse(args, parseTtl)
  args.at = PAYLOAD_AT + 1
  let replace = false
  let absolute = false
  let idleS: number | undefined
  let frequency: number | undefined
  while (args.remaining > 0) {
    if (args.take('REPLACE')) replace = true
    else if (args.take('ABSTTL')) absolute = true
    else if (args.remaining > 1 && frequency === undefined && args.take('IDLETIME')) {
      idleS = args.integer()
      if (idleS < 0) throw new ReplyError(INVALID_IDLE_TIME)
    } else if (args.remaining > 1 && idleS === undefined && args.take('FREQ')) {
      frequency = args.integer()
      if (frequency < 0 || frequency > FREQUENCY_MAX) throw new ReplyError(INVALID_FREQUENCY)
    } else throw new ReplyError(replyErrors.syntax)
  }
  return { key, ttl, replace, absolute, idleS: idleS ?? 0, frequency }
}

function parseTtl(args: Args): number | bigint {
  const ttl = args.int64()
  if (ttl < 0) throw new ReplyError(INVALID_TTL)
  return ttl
}

/** The expiry in Unix ms, 0 for none; relative ones wrap at 64 bits, as in Redis. */
function expireAtMsOf(ttl: number | bigint, absolute: boolean, nowMs: number): number {
  if (absolute || ttl == 0) return Number(ttl)
  return Number(BigInt.asIntN(64, BigInt(ttl) + BigInt(nowMs)))
}

/** The value is made of the payload that is journaled, so that replay makes the same. */
function restored(ctx: CommandContext, key: string, given: Buffer): { value: KeyValue; payload: Buffer } {
  if (!isIntact(given)) throw new ReplyError(NOT_INTACT)
  const stringBytesMax = ctx.settings.protoMaxBulkLen
  const limits = { stringBytesMax, unpackedBytesMax: UNPACKED_RATIO * stringBytesMax, nowMs: ctx.nowMs }
  const packing = { integersMax: integersMax(ctx), listpack: listpackLimits(ctx), zset: zsetLimits(ctx) }
  try {
    const payload = journaledPayload(given, limits)
    if (payload !== given) ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + payload.length)
    return { value: ctx.building(check => valueOf(payload, ctx.keyspace.rows, { ...limits, check }, packing)), payload }
  } catch (error) {
    if (!(error instanceof PayloadError)) throw error
    // For the versions that Redis 8.8 reads, the reply is the same as its.
    const saysWhy = error instanceof UnsupportedTypeError && isLaterVersion(versionOf(given))
    throw new ReplyError(saysWhy ? `${BAD_FORMAT}: ${error.message}` : BAD_FORMAT)
  }
}

const hasPolicies = (value: KeyValue): value is StreamValue =>
  value.type === 'stream' && (value as StreamValue).isExtended

/** As restored(), for a value that may take the key. One that has expired is dropped. */
function admitted(ctx: CommandContext, key: string, given: Buffer, hasExpired: boolean): ReturnType<typeof restored> {
  const { changes } = ctx.keyspace.rows.attempt
  const { hasUnjournaled } = changes
  try {
    const result = restored(ctx, key, given)
    const { value } = result
    if (hasExpired) value.drop()
    else {
      reserveValue(ctx, value)
      if (hasPolicies(value))
        filledOrDropped(
          ctx.keyspace.rows,
          () => value,
          () => admitPolicies(ctx, key, value),
        )
    }
    return result
  } finally {
    // Only the timer index has changed so far, and a value that is dropped takes its timers along.
    changes.hasUnjournaled = hasUnjournaled
  }
}

export const restore = defineKeyCommand({
  name: 'restore',
  arity: -4,
  flags: Flag.Write | Flag.DenyOom,
  categories: ['keyspace', 'dangerous'],
  keys: keysAt(['OW', 'update'], 1),
  since: '2.6.0',
  summary: 'Makes a key out of the serialization that DUMP gave.',
  complexity: 'O(N) in the bytes of the value, O(log N) for each entry of a collection',
  parse: parseRestore,
  run(ctx, { key, ttl, replace, absolute, idleS, frequency }) {
    if (!replace && ctx.db.findToWrite(key) !== undefined) throw new ReplyError(BUSY_KEY)
    const given = ctx.request.bytes(PAYLOAD_AT)
    const expireAtMs = expireAtMsOf(unwrap(ttl), absolute, ctx.nowMs)
    const hasExpired = expireAtMs !== 0 && isPast(ctx, expireAtMs)
    const { value, payload } = admitted(ctx, key, given, hasExpired)
    const before = ctx.db.findEvenExpired(key)?.type
    const removed = ctx.db.remove(key)
    ctx.reply.ok()
    if (hasExpired) {
      if (!removed) return
      ctx.effect('DEL', key)
      announce(ctx, 'g', 'del', key)
      return
    }
    const entry = ctx.db.put(key, value)
    if (expireAtMs !== 0) ctx.db.setExpiry(entry, expireAtMs)
    const { frequencies } = ctx.keyspace
    if (frequencies === undefined) entry.accessMs = Math.max(0, ctx.nowMs - idleS * 1000)
    else if (frequency !== undefined) frequencies.set(entry, frequency, ctx.nowMs)
    if (absolute && payload === given) ctx.changed()
    else ctx.effect('RESTORE', key, wholeMs(expireAtMs), payload, ...(replace ? ['REPLACE'] : []), 'ABSTTL')
    announce(ctx, 'g', 'restore', key)
    notifyOverwrite(ctx, key, before, entry.type)
    // It is packed later, if it is small.
    if (hasPolicies(value)) ctx.keyspace.drained.note(ctx.db.index, key, ctx.nowMs)
  },
})
