// HSET, HMSET, HSETNX, HDEL, HINCRBY, HINCRBYFLOAT.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { LongDouble } from '../../base/long-double.js'
import { counterText, int64Of } from '../../base/numbers.js'
import { BorrowedBytes } from '../../types/compact-record.js'
import { TEXT_BYTES_MAX } from '../../types/string/string-row.js'
import type { Content } from '../../types/hashed/fields.js'
import { removalRow } from '../shared/collection-rows.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { preloadMembers, readMembersFirst } from '../shared/fields-store.js'
import { announce } from '../shared/key-events.js'
import { createHash, hashToWrite, listpackLimits } from './hash-store.js'
import { defineHashCommand, Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { addInt64 } from '../string/string-change.js'
import { contentOf } from '../string/string-store.js'

interface SetOptions {
  readonly key: string
  readonly fields: readonly string[]
  readonly values: readonly GivenValue[]
}

/** A short value goes from the request straight into a compact hash. */
type GivenValue = Content | BorrowedBytes

function takeValue(args: Args): GivenValue {
  const { request, at } = args
  if (request.lengths[at] > TEXT_BYTES_MAX) return contentOf(args)
  return new BorrowedBytes(request.buffer, request.starts[at], request.lengths[args.at++])
}

function parseSet(args: Args, name: string): SetOptions {
  const key = args.key()
  if (args.remaining % 2 === 1) throw new ReplyError(replyErrors.wrongArity(name))
  // One pair is what most bring, see Args.texts().
  if (args.remaining === 2) return { key, fields: [args.text()], values: [takeValue(args)] }
  const fields: string[] = []
  const values: GivenValue[] = []
  while (args.remaining > 0) {
    fields.push(args.text())
    values.push(takeValue(args))
  }
  return { key, fields, values }
}

/** Returns the number of new fields. */
function setFields(ctx: CommandContext, { key, fields, values }: SetOptions): number {
  const hash = hashToWrite(ctx, key) ?? createHash(ctx, key)
  readMembersFirst(hash, fields)
  const limits = listpackLimits(ctx)
  let added = 0
  for (let i = 0; i < fields.length; i++) if (hash.set(fields[i], values[i], limits)) added++
  ctx.changed(fields.length)
  announce(ctx, 'h', 'hset', key, fields)
  return added
}

const defineFieldCommand = withDefaults({
  arity: 4,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'access', 'update'], 1),
  group: 'hash',
  since: '2.0.0',
  complexity: 'O(log N)',
})
const MANY_FIELDS = { arity: -4, keys: keysAt(['RW', 'update'], 1), complexity: 'O(log N) for each field' }

const hset = defineFieldCommand({
  ...MANY_FIELDS,
  name: 'hset',
  summary: 'Sets fields of a hash, which is created if needed, and returns how many were new.',
  parse: (args: Args) => parseSet(args, 'hset'),
  preload: (db, { key, fields }) => preloadMembers(db, key, fields),
  run: (ctx, options) => ctx.reply.integer(setFields(ctx, options)),
})

const hmset = defineFieldCommand({
  ...MANY_FIELDS,
  name: 'hmset',
  summary: 'Sets fields of a hash; HSET with another reply.',
  parse: (args: Args) => parseSet(args, 'hmset'),
  run(ctx, options) {
    setFields(ctx, options)
    ctx.reply.ok()
  },
})

const hsetnx = defineFieldCommand({
  name: 'hsetnx',
  keys: keysAt(['RW', 'insert'], 1),
  summary: 'Sets a field of a hash unless the hash has it.',
  parse: (args: Args) => ({ key: args.key(), field: args.text(), value: contentOf(args) }),
  run(ctx, { key, field, value }) {
    const found = hashToWrite(ctx, key)
    if (found?.has(field) === true) return ctx.reply.integer(0)
    const hash = found ?? createHash(ctx, key)
    hash.set(field, value, listpackLimits(ctx))
    ctx.changed()
    announce(ctx, 'h', 'hset', key, [field])
    ctx.reply.integer(1)
  },
})

const hdel = defineHashCommand(
  removalRow('hdel', 'hash', 'Removes fields from a hash and returns how many there were.'),
)

function textOf(content: Content): string {
  return typeof content === 'string' ? content : content.latin1Slice()
}

const hincrby = defineFieldCommand({
  name: 'hincrby',
  summary: 'Adds to the integer that a field of a hash holds.',
  parse: (args: Args) => ({ key: args.key(), field: args.text(), delta: args.int64() }),
  run(ctx, { key, field, delta }) {
    const found = hashToWrite(ctx, key)
    const value = found?.get(field)
    const old = value === undefined ? 0 : int64Of(textOf(value))
    if (old === undefined) throw new ReplyError('ERR hash value is not an integer')
    const sum = addInt64(old, delta)
    const hash = found ?? createHash(ctx, key)
    hash.set(field, counterText(sum), listpackLimits(ctx), true)
    ctx.changed()
    announce(ctx, 'h', 'hincrby', key, [field])
    ctx.reply.integer(sum)
  },
})

const hincrbyfloat = defineFieldCommand({
  name: 'hincrbyfloat',
  since: '2.6.0',
  summary: 'Adds a decimal number to the one that a field of a hash holds.',
  parse(args: Args) {
    const key = args.key()
    const field = args.text()
    const delta = LongDouble.parse(args.text())
    if (delta === undefined) throw new ReplyError(replyErrors.notAFloat)
    if (!delta.isFinite) throw new ReplyError('ERR value is NaN or Infinity')
    return { key, field, delta }
  },
  run(ctx, { key, field, delta }) {
    const found = hashToWrite(ctx, key)
    const value = found?.get(field)
    const old = value === undefined ? LongDouble.zero : LongDouble.parse(textOf(value))
    if (old === undefined) throw new ReplyError('ERR hash value is not a float')
    const sum = old.plus(delta)
    if (!sum.isFinite) throw new ReplyError('ERR increment would produce NaN or Infinity')
    const text = sum.format()
    const hash = found ?? createHash(ctx, key)
    hash.set(field, text, listpackLimits(ctx), true)
    ctx.effect('HSET', key, field, text)
    const expireAtMs = hash.expiryOf(field)
    if (expireAtMs !== 0) ctx.effect('HPEXPIREAT', key, expireAtMs, 'FIELDS', 1, field)
    announce(ctx, 'h', 'hincrbyfloat', key, [field])
    ctx.reply.latin1(text)
  },
})

export const hashChangers: readonly CommandSpec<never>[] = [hset, hmset, hsetnx, hdel, hincrby, hincrbyfloat]
