// INCREX of Redis 8.8: an increment within bounds, and an expiry, in one step. NX and XX are those of Valkey 9.2. As
// in both, it is journaled as the SET of its result.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { LongDouble } from '../../base/long-double.js'
import type { Reply } from '../../resp/reply.js'
import { isPast, positiveExpireAtMsOf, wholeMs } from '../shared/expire-time.js'
import type { ExpireTime } from '../shared/expire-time.js'
import { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineStringCommand, Flag, keysAt } from '../table/spec.js'
import { removeKey } from '../keys/keys.js'
import { announce } from '../shared/key-events.js'
import { INT64_MAX, INT64_MIN, numberIn } from './string-change.js'
import { EXPIRE_WORDS, readTime } from './string-options.js'
import { storeContent, stringOf } from './string-store.js'
import type { AnyString } from './string-store.js'

const EFFECT_FRAMING_BYTES = 128

/** The numbers of BYINT or of BYFLOAT. */
interface Arithmetic<N> {
  readonly event: string
  readonly zero: N
  readonly min: N
  readonly max: N
  /** The next argument. @param what its name in an error */
  take(args: Args, what: string): N
  stored(value: AnyString): N
  /** May lie beyond `min` and `max`. */
  plus(a: N, b: N): N
  /** @throws ReplyError when it lies beyond them */
  minus(a: N, b: N): N
  isBelow(a: N, b: N): boolean
  format(value: N): string
  reply(reply: Reply, value: N): void
}

const INTEGERS: Arithmetic<bigint> = {
  event: 'incrby',
  zero: 0n,
  min: INT64_MIN,
  max: INT64_MAX,
  take: (args, what) => BigInt(args.int64(`ERR ${what} is not an integer or out of range`)),
  stored: value => BigInt(value.int64() ?? refuse(replyErrors.notAnInteger)),
  plus: (a, b) => a + b,
  minus: (a, b) => (a - b === BigInt.asIntN(64, a - b) ? a - b : refuse('ERR applied increment would overflow')),
  isBelow: (a, b) => a < b,
  format: String,
  reply: (reply, value) => reply.integer(value),
}

const FLOATS: Arithmetic<LongDouble> = {
  event: 'incrbyfloat',
  zero: LongDouble.zero,
  min: LongDouble.max.negated(),
  max: LongDouble.max,
  take: (args, what) => LongDouble.parse(args.text()) ?? refuse(`ERR ${what} is not a valid float`),
  stored: value => finite(numberIn(value) ?? refuse(replyErrors.notAFloat), 'ERR value cannot be Infinity'),
  plus: (a, b) => a.plus(b),
  minus: (a, b) => finite(a.plus(b.negated()), 'ERR applied increment would be Infinity'),
  isBelow: (a, b) => a.isBelow(b),
  format: value => value.format(),
  reply(reply, value) {
    if (reply.protocol === 2) return reply.latin1(value.format())
    // Reply.double() would round it to 53 bits.
    const line = Buffer.from(`,${value.format()}\r\n`)
    reply.wire(line, 0, line.length)
  },
}

function refuse(message: string): never {
  throw new ReplyError(message)
}

function finite(value: LongDouble, message: string): LongDouble {
  return value.isFinite ? value : refuse(message)
}

interface Step<N> {
  readonly arithmetic: Arithmetic<N>
  readonly increment: N
  readonly lower: N
  readonly upper: N
}

interface IncrexOptions<N> extends Step<N> {
  readonly key: string
  /** The options without a value, in upper case. */
  readonly flags: ReadonlySet<string>
  readonly expire: ExpireTime | undefined
}

const FLAGS = ['SATURATE', 'PERSIST', 'ENX', 'NX', 'XX']
const WITH_VALUE = ['BYINT', 'BYFLOAT', 'LBOUND', 'UBOUND', ...EXPIRE_WORDS]
/** At most one of each. */
const EXCLUSIVE = [
  ['BYINT', 'BYFLOAT'],
  ['PERSIST', ...EXPIRE_WORDS],
  ['PERSIST', 'ENX'],
  ['NX', 'XX'],
]

function parseIncrex(args: Args): IncrexOptions<unknown> {
  const key = args.key()
  const flags = new Set<string>()
  /** Where the value of each option is. The type of the bounds is known only at the end. */
  const values = new Map<string, Args>()
  let integer = 1n
  let float: LongDouble | undefined
  const isGiven = (word: string): boolean => flags.has(word) || values.has(word)
  while (args.remaining > 0) {
    const word = (args.remaining > 1 ? [...FLAGS, ...WITH_VALUE] : FLAGS).find(one => args.take(one))
    if (word === undefined || isGiven(word) || EXCLUSIVE.some(words => words.includes(word) && words.some(isGiven))) {
      throw new ReplyError(replyErrors.syntax)
    }
    if (FLAGS.includes(word)) flags.add(word)
    else values.set(word, new Args(args.request, args.at++))
    if (word === 'BYINT') integer = INTEGERS.take(values.get(word)!, 'Increment')
    if (word === 'BYFLOAT') {
      float = finite(FLOATS.take(values.get(word)!, 'Increment'), 'ERR BYFLOAT increment cannot be Infinity')
    }
  }
  const step = float === undefined ? boundedStep(INTEGERS, integer, values) : boundedStep(FLOATS, float, values)
  const unit = EXPIRE_WORDS.find(isGiven)
  const expire = unit && readTime(args, values.get(unit)!.at, unit)
  if (flags.has('ENX') && expire === undefined) throw new ReplyError('ERR ENX flag requires an expiration')
  return { key, flags, expire, ...step }
}

function boundedStep<N>(arithmetic: Arithmetic<N>, increment: N, values: ReadonlyMap<string, Args>): Step<N> {
  const bound = (word: string, initial: N): N => (values.has(word) ? arithmetic.take(values.get(word)!, word) : initial)
  const [lower, upper] = [bound('LBOUND', arithmetic.min), bound('UBOUND', arithmetic.max)]
  if (arithmetic.isBelow(upper, lower)) throw new ReplyError("ERR LBOUND can't be greater than UBOUND")
  return { arithmetic, increment, lower, upper }
}

/** Undefined when the sum is out of bounds and may not saturate. */
function resultOf<N>({ arithmetic, increment, lower, upper, flags }: IncrexOptions<N>, old: N): N | undefined {
  const sum = arithmetic.plus(old, increment)
  const isAbove = arithmetic.isBelow(upper, sum) || arithmetic.isBelow(arithmetic.max, sum)
  if (!isAbove && !arithmetic.isBelow(sum, lower) && !arithmetic.isBelow(sum, arithmetic.min)) return sum
  if (!flags.has('SATURATE')) return undefined
  return isAbove ? upper : lower
}

function runIncrex<N>(ctx: CommandContext, options: IncrexOptions<N>): void {
  const { key, arithmetic, flags, expire } = options
  const askedAtMs = expire === undefined ? 0 : positiveExpireAtMsOf(expire, ctx.nowMs, 'increx')
  const entry = ctx.db.findToWrite(key)
  const old = entry === undefined ? arithmetic.zero : arithmetic.stored(stringOf(entry))
  const result = flags.has(entry === undefined ? 'XX' : 'NX') ? undefined : resultOf(options, old)
  const applied = result === undefined ? arithmetic.zero : arithmetic.minus(result, old)
  ctx.reply.array(2)
  arithmetic.reply(ctx.reply, result ?? old)
  arithmetic.reply(ctx.reply, applied)
  if (result === undefined) return

  const hasExpiry = entry !== undefined && entry.expireAtMs !== 0
  const expireAtMs = hasExpiry && flags.has('ENX') ? 0 : askedAtMs
  if (expireAtMs !== 0 && isPast(ctx, expireAtMs)) {
    if (entry !== undefined) removeKey(ctx, key)
    return
  }
  const text = arithmetic.format(result)
  const persists = hasExpiry && flags.has('PERSIST')
  // A float may have thousands of digits.
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + text.length)
  const stored = storeContent(ctx, key, entry, text, !persists, arithmetic === FLOATS ? 'text' : 'auto')
  if (expireAtMs !== 0) ctx.db.setExpiry(stored, expireAtMs)
  ctx.effect('SET', key, text, expireAtMs !== 0 ? ['PXAT', wholeMs(expireAtMs)] : persists ? [] : ['KEEPTTL'])
  announce(ctx, '$', arithmetic.event, key)
  if (persists) ctx.notify('g', 'persist', key)
  if (expireAtMs !== 0) ctx.notify('g', 'expire', key)
}

export const increx = defineStringCommand({
  name: 'increx',
  arity: -2,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'access', 'update'], 1),
  since: '8.8.0',
  summary: 'Adds to the number that a key holds, within bounds, and sets or removes its expiry.',
  parse: parseIncrex,
  run: runIncrex,
})
