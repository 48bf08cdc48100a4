// SET, SETNX, SETEX, PSETEX, GETSET, MSET, MSETNX and MSETEX. Relative expiries are journaled as absolute ones, and
// comparisons and MSETEX as plain SETs; everything else depends on the data alone and is journaled as it came.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Args } from '../table/args.js'
import { announce, commitChange, notifyOverwrite } from '../shared/key-events.js'
import type { CommandContext } from '../table/context.js'
import { positiveExpireAtMsOf, wholeMs } from '../shared/expire-time.js'
import type { ExpireTime } from '../shared/expire-time.js'
import { countedKeys, defineStringCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { parseStringOptions } from './string-options.js'
import type { StringOptions } from './string-options.js'
import { streamString } from './string-replies.js'
import { givenContent, storeContent, stringOf } from './string-store.js'
import type { GivenContent } from './string-store.js'
import { COMPARISONS, hasWord, satisfies } from './string-condition.js'
import type { Request } from '../../resp/request.js'
import type { KeyEntry } from '../../keyspace/keyspace.js'

interface SetOptions {
  readonly key: string
  readonly content: GivenContent
  /** Undefined for the plain SET, which is nearly every one. */
  readonly options: StringOptions | undefined
}

/** The plain SET, which is nearly every one, has no `options`. */
function parseSet(args: Args): SetOptions {
  const key = args.key()
  const content = givenContent(args)
  return { key, content, options: args.remaining === 0 ? undefined : parseStringOptions(args, 'set') }
}

/** As storeContent(), for the commands that replace a value whatever it was. */
function overwrite(
  ctx: CommandContext,
  key: string,
  entry: KeyEntry | undefined,
  content: GivenContent,
  keepTtl = false,
): KeyEntry {
  const before = entry?.type
  const stored = storeContent(ctx, key, entry, content, keepTtl)
  notifyOverwrite(ctx, key, before, 'string')
  return stored
}

function runSet(ctx: CommandContext, { key, content, options }: SetOptions): void {
  if (options !== undefined) return runSetWith(ctx, key, content, options)
  overwrite(ctx, key, ctx.db.findToWrite(key), content)
  commitChange(ctx, '$', 'set', key)
  ctx.reply.ok()
}

function runSetWith(ctx: CommandContext, key: string, content: GivenContent, options: StringOptions): void {
  const expireAtMs = options.expire === undefined ? 0 : positiveExpireAtMsOf(options.expire, ctx.nowMs, 'set')
  const entry = options.get ? ctx.db.findToRead(key) : ctx.db.findToWrite(key)
  const old = options.get && entry !== undefined ? stringOf(entry) : undefined
  const { condition } = options
  const refused =
    (entry === undefined ? options.xx : options.nx) ||
    (condition !== undefined && !satisfies(entry && stringOf(entry), condition))
  const store = (): void => {
    if (refused) return
    storeExpiring(ctx, key, entry, content, expireAtMs, options.keepTtl)
    if (expireAtMs === 0 && condition === undefined) ctx.changed()
    else journalSet(ctx, key, content, expireAtMs, options.keepTtl)
  }
  // A replay needs no reply, which would hold the whole string.
  if (old !== undefined && !ctx.replaying) return streamString(ctx, old, store)
  store()
  if (options.get || refused) ctx.reply.nullBulk()
  else ctx.reply.ok()
}

function storeExpiring(
  ctx: CommandContext,
  key: string,
  entry: KeyEntry | undefined,
  content: GivenContent,
  expireAtMs: number,
  keepTtl: boolean,
): void {
  const stored = overwrite(ctx, key, entry, content, keepTtl)
  if (expireAtMs !== 0) ctx.db.setExpiry(stored, expireAtMs)
  announce(ctx, '$', 'set', key)
  if (expireAtMs !== 0) ctx.notify('g', 'expire', key)
}

function journalSet(ctx: CommandContext, key: string, content: GivenContent, atMs: number, keepTtl: boolean): void {
  if (atMs !== 0) ctx.effect('SET', key, content, 'PXAT', wholeMs(atMs))
  else if (keepTtl) ctx.effect('SET', key, content, 'KEEPTTL')
  else ctx.effect('SET', key, content)
}

/** SET returns the old value only with GET, and depends on it only with a comparison. */
function setKeyFlags(request: Request): readonly string[] {
  if (hasWord(request, 3, ['GET'])) return ['RW', 'access', 'update']
  return [hasWord(request, 3, COMPARISONS) ? 'RW' : 'OW', 'update']
}

const set = defineStringCommand({
  name: 'set',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  takesLarge: true,
  keys: [{ ...keysAt(['RW', 'access', 'update', 'variable_flags'], 1)[0], flagsFor: setKeyFlags }],
  summary: 'Sets the string value of a key, on conditions and with an expiry if wanted.',
  parse: parseSet,
  run: runSet,
})

const setnx = defineStringCommand({
  name: 'setnx',
  arity: 3,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  takesLarge: true,
  keys: keysAt(['OW', 'insert'], 1),
  summary: 'Sets the string value of a key that does not exist.',
  parse: (args: Args) => ({ key: args.key(), content: givenContent(args) }),
  run(ctx, { key, content }) {
    if (ctx.db.findToWrite(key) !== undefined) return ctx.reply.integer(0)
    storeContent(ctx, key, undefined, content)
    commitChange(ctx, '$', 'set', key)
    ctx.reply.integer(1)
  },
})

function setWithExpiry(name: string, unit: 's' | 'ms', since: string, summary: string): CommandSpec<never> {
  return defineStringCommand({
    name,
    arity: 4,
    flags: Flag.Write | Flag.DenyOom,
    takesLarge: true,
    keys: keysAt(['OW', 'update'], 1),
    since,
    summary,
    parse(args: Args) {
      const key = args.key()
      const time: ExpireTime = { value: args.int64(), unit, absolute: false }
      return { key, time, content: givenContent(args) }
    },
    run(ctx, { key, time, content }) {
      const expireAtMs = positiveExpireAtMsOf(time, ctx.nowMs, name)
      storeExpiring(ctx, key, ctx.db.findToWrite(key), content, expireAtMs, false)
      journalSet(ctx, key, content, expireAtMs, false)
      ctx.reply.ok()
    },
  })
}

const getset = defineStringCommand({
  name: 'getset',
  arity: 3,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  takesLarge: true,
  keys: keysAt(['RW', 'access', 'update'], 1),
  summary: 'Sets the string value of a key and returns the old value.',
  parse: (args: Args) => ({ key: args.key(), content: givenContent(args) }),
  run(ctx, { key, content }) {
    const entry = ctx.db.findToRead(key)
    const store = (): void => {
      overwrite(ctx, key, entry, content)
      commitChange(ctx, '$', 'set', key)
    }
    if (entry !== undefined && !ctx.replaying) return streamString(ctx, stringOf(entry), store)
    ctx.reply.nullBulk()
    store()
  },
})

interface Pairs {
  readonly keys: string[]
  readonly contents: GivenContent[]
}

function parsePairs(args: Args, name: string): Pairs {
  if (args.remaining % 2 !== 0) throw new ReplyError(replyErrors.wrongArity(name))
  return takePairs(args, args.remaining / 2)
}

function takePairs(args: Args, count: number): Pairs {
  const pairs: Pairs = { keys: [], contents: [] }
  for (let i = 0; i < count; i++) {
    pairs.keys.push(args.key())
    pairs.contents.push(givenContent(args))
  }
  return pairs
}

function storePairs(ctx: CommandContext, { keys, contents }: Pairs): void {
  for (let i = 0; i < keys.length; i++) {
    overwrite(ctx, keys[i], ctx.db.findToWrite(keys[i]), contents[i])
    announce(ctx, '$', 'set', keys[i])
  }
  ctx.changed(keys.length)
}

const mset = defineStringCommand({
  name: 'mset',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  takesLarge: true,
  keys: keysAt(['OW', 'update'], 1, -1, 2),
  since: '1.0.1',
  summary: 'Sets the string values of several keys.',
  complexity: 'O(N) in the number of keys',
  tips: ['request_policy:multi_shard', 'response_policy:all_succeeded'],
  parse: (args: Args) => parsePairs(args, 'mset'),
  run(ctx, pairs) {
    storePairs(ctx, pairs)
    ctx.reply.ok()
  },
})

const msetnx = defineStringCommand({
  name: 'msetnx',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  takesLarge: true,
  keys: keysAt(['OW', 'insert'], 1, -1, 2),
  since: '1.0.1',
  summary: 'Sets the string values of several keys if none of them exists.',
  complexity: 'O(N) in the number of keys',
  parse: (args: Args) => parsePairs(args, 'msetnx'),
  run(ctx, pairs) {
    for (const key of pairs.keys) if (ctx.db.findToWrite(key) !== undefined) return ctx.reply.integer(0)
    storePairs(ctx, pairs)
    ctx.reply.integer(1)
  },
})

const BAD_NUMKEYS = 'ERR invalid numkeys value'
/** A SET effect with an expiry, apart from its key and value. */
const SET_EFFECT_BYTES = 96

const msetex = defineStringCommand({
  name: 'msetex',
  arity: -4,
  flags: Flag.Write | Flag.DenyOom | Flag.MovableKeys,
  keys: countedKeys(['OW', 'update'], 1, 2),
  since: '8.4.0',
  summary: 'Sets the string values of several keys with one expiry, optionally only if all or none of them exist.',
  complexity: 'O(N) in the number of keys',
  tips: ['request_policy:multi_shard', 'response_policy:all_succeeded'],
  parse(args: Args) {
    const count = args.integer(BAD_NUMKEYS)
    if (count < 1 || count >= 2 ** 31) throw new ReplyError(BAD_NUMKEYS)
    if (2 * count > args.remaining) throw new ReplyError('ERR wrong number of key-value pairs')
    return { ...takePairs(args, count), options: parseStringOptions(args, 'msetex') }
  },
  run(ctx, { keys, contents, options: { nx, xx, expire, keepTtl } }) {
    const expireAtMs = expire === undefined ? 0 : positiveExpireAtMsOf(expire, ctx.nowMs, 'msetex')
    if (keys.some(key => (ctx.db.findToWrite(key) === undefined ? xx : nx))) return ctx.reply.integer(0)
    ctx.reserveEffects(ctx.request.to - ctx.request.from + keys.length * SET_EFFECT_BYTES)
    for (const [i, key] of keys.entries()) {
      storeExpiring(ctx, key, ctx.db.findToWrite(key), contents[i], expireAtMs, keepTtl)
      journalSet(ctx, key, contents[i], expireAtMs, keepTtl)
    }
    ctx.reply.integer(1)
  },
})

export const stringSetters: readonly CommandSpec<never>[] = [
  set,
  setnx,
  setWithExpiry('setex', 's', '2.0.0', 'Sets the string value of a key that expires after a number of seconds.'),
  setWithExpiry('psetex', 'ms', '2.6.0', 'Sets the string value of a key that expires after milliseconds.'),
  getset,
  mset,
  msetnx,
  msetex,
]
