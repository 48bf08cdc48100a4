// APPEND, SETRANGE, INCR, DECR, INCRBY, DECRBY, INCRBYFLOAT: what changes a string and keeps its expiry.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { LongDouble, NUMBER_CHARS_MAX } from '../../base/long-double.js'
import { counterText } from '../../base/numbers.js'
import { LargeArgument } from '../../resp/large-argument.js'
import { announce, commitChange } from '../shared/key-events.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineStringCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import {
  checkLength,
  givenContent,
  isLong,
  storeContent,
  storeZeros,
  stringEntryToWrite,
  stringOf,
  stringToChange,
} from './string-store.js'
import type { AnyString } from './string-store.js'

export const INT64_MAX = 0x7fffffffffffffffn
export const INT64_MIN = -0x8000000000000000n

const append = defineStringCommand({
  name: 'append',
  arity: 3,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  takesLarge: true,
  keys: keysAt(['RW', 'insert'], 1),
  since: '2.0.0',
  summary: 'Adds bytes at the end of the string value of a key.',
  complexity: 'O(1) amortized',
  parse: (args: Args) => ({ key: args.key(), tail: givenContent(args) }),
  run(ctx, { key, tail }) {
    const entry = stringEntryToWrite(ctx, key)
    let length = tail.length
    if (entry === undefined) {
      storeContent(ctx, key, undefined, tail)
    } else {
      length += stringOf(entry).length
      checkLength(ctx, length)
      const value = stringToChange(ctx, entry, length)
      if (tail instanceof LargeArgument) for (const chunk of tail.chunks) value.append(chunk)
      else value.append(typeof tail === 'string' ? Buffer.from(tail, 'latin1') : tail)
    }
    commitChange(ctx, '$', 'append', key)
    ctx.reply.integer(length)
  },
})

const setrange = defineStringCommand({
  name: 'setrange',
  arity: 4,
  flags: Flag.Write | Flag.DenyOom,
  keys: keysAt(['RW', 'update'], 1),
  since: '2.2.0',
  summary: 'Writes bytes into the string value of a key, from an offset on.',
  complexity: 'O(N) in the bytes written, and in those before them that did not exist',
  parse(args: Args) {
    const key = args.key()
    const offset = args.integer()
    if (offset < 0) throw new ReplyError('ERR offset is out of range')
    return { key, offset, chunk: args.bytes() }
  },
  run(ctx, { key, offset, chunk }) {
    const entry = stringEntryToWrite(ctx, key)
    const before = entry === undefined ? 0 : stringOf(entry).length
    if (chunk.length === 0) return ctx.reply.integer(before)
    checkLength(ctx, offset + chunk.length)
    const length = Math.max(before, offset + chunk.length)
    if (offset > before) ctx.reserveOutput(length - before, isLong(ctx, length))
    const value = entry === undefined ? storeZeros(ctx, key, length) : stringToChange(ctx, entry, length)
    value.overwrite(offset, chunk)
    commitChange(ctx, '$', 'setrange', key)
    ctx.reply.integer(length)
  },
})

function increment(ctx: CommandContext, key: string, delta: number | bigint): void {
  const entry = ctx.db.findToWrite(key)
  const old = entry === undefined ? 0 : stringOf(entry).int64()
  if (old === undefined) throw new ReplyError(replyErrors.notAnInteger)
  const sum = addInt64(old, delta)
  storeContent(ctx, key, entry, counterText(sum), true)
  commitChange(ctx, '$', 'incrby', key)
  ctx.reply.integer(sum)
}

/** @throws ReplyError when the sum is no signed 64-bit integer */
export function addInt64(a: number | bigint, b: number | bigint): number | bigint {
  if (typeof a === 'number' && typeof b === 'number') {
    const sum = a + b
    if (Number.isSafeInteger(sum)) return sum
  }
  const sum = BigInt(a) + BigInt(b)
  if (sum > INT64_MAX || sum < INT64_MIN) throw new ReplyError('ERR increment or decrement would overflow')
  return sum
}

export function numberIn(value: AnyString): LongDouble | undefined {
  return value.length > NUMBER_CHARS_MAX ? undefined : LongDouble.parse(value.bytes().latin1Slice())
}

function incrementCommand(
  name: string,
  arity: number,
  summary: string,
  takeDelta: (args: Args) => number | bigint,
): CommandSpec<never> {
  return defineStringCommand({
    name,
    arity,
    flags: Flag.Write | Flag.DenyOom | Flag.Fast,
    keys: keysAt(['RW', 'access', 'update'], 1),
    summary,
    parse: args => ({ key: args.key(), delta: takeDelta(args) }),
    run: (ctx, { key, delta }) => increment(ctx, key, delta),
  })
}

function takeDecrement(args: Args): number | bigint {
  const delta = args.int64()
  if (delta === INT64_MIN) throw new ReplyError('ERR decrement would overflow')
  return delta === 0 ? 0 : -delta
}

const incrbyfloat = defineStringCommand({
  name: 'incrbyfloat',
  arity: 3,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'access', 'update'], 1),
  since: '2.6.0',
  summary: 'Adds a decimal number to the one that the string value of a key holds.',
  // Both numbers are read when it runs: Redis looks at the type of the key, then its number, then the argument.
  parse: (args: Args) => ({ key: args.key(), delta: args.text() }),
  run(ctx, { key, delta }) {
    const entry = ctx.db.findToWrite(key)
    const old = entry === undefined ? LongDouble.zero : numberIn(stringOf(entry))
    const step = old === undefined ? undefined : LongDouble.parse(delta)
    if (old === undefined || step === undefined) throw new ReplyError(replyErrors.notAFloat)
    const sum = old.plus(step)
    if (!sum.isFinite) throw new ReplyError('ERR increment would produce NaN or Infinity')
    const text = sum.format()
    storeContent(ctx, key, entry, text, true, 'text')
    ctx.effect('SET', key, text, 'KEEPTTL')
    announce(ctx, '$', 'incrbyfloat', key)
    ctx.reply.latin1(text)
  },
})

export const stringChangers: readonly CommandSpec<never>[] = [
  append,
  setrange,
  incrementCommand('incr', 2, 'Adds one to the integer that a key holds.', () => 1),
  incrementCommand('decr', 2, 'Subtracts one from the integer that a key holds.', () => -1),
  incrementCommand('incrby', 3, 'Adds to the integer that a key holds.', args => args.int64()),
  incrementCommand('decrby', 3, 'Subtracts from the integer that a key holds.', takeDecrement),
  incrbyfloat,
]
