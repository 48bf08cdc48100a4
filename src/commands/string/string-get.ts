// GET, MGET, GETEX, GETDEL, GETRANGE, SUBSTR, STRLEN: what reads a string, the last two of GET's kin with a change.

import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { positiveExpireAtMsOf } from '../shared/expire-time.js'
import { parseKeys, removeKey } from '../keys/keys.js'
import { expireKey } from '../keys/expire.js'
import { announce } from '../shared/key-events.js'
import { defineStringCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { parseStringOptions } from './string-options.js'
import { streamRange, streamString, streamStringsAt } from './string-replies.js'
import { stringAt, stringOf } from './string-store.js'

const get = defineStringCommand({
  name: 'get',
  arity: 2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'The string value of a key.',
  parse: (args: Args) => args.key(),
  run(ctx, key) {
    const entry = ctx.db.findToRead(key)
    if (entry === undefined) ctx.reply.nullBulk()
    else streamString(ctx, stringOf(entry))
  },
})

const mget = defineStringCommand({
  name: 'mget',
  arity: -2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1, -1),
  summary: 'The string values of several keys; null for those that hold none.',
  complexity: 'O(N) in the number of keys',
  tips: ['request_policy:multi_shard'],
  parse: parseKeys,
  run: streamStringsAt,
})

const getex = defineStringCommand({
  name: 'getex',
  arity: -2,
  flags: Flag.Write | Flag.Fast,
  keys: keysAt(['RW', 'access', 'update'], 1),
  since: '6.2.0',
  summary: 'The string value of a key, whose expiry is set or taken away.',
  parse: (args: Args) => ({ key: args.key(), options: parseStringOptions(args, 'getex') }),
  run(ctx, { key, options }) {
    const entry = ctx.db.findToRead(key)
    if (entry === undefined) return ctx.reply.nullBulk()
    const value = stringOf(entry)
    if (options.fault !== undefined) throw options.fault
    const time = options.expire
    const atMs = time === undefined ? 0 : positiveExpireAtMsOf(time, ctx.nowMs, 'getex')
    streamString(ctx, value, () => {
      if (time !== undefined) {
        expireKey(ctx, key, entry, atMs)
      } else if (options.persist && entry.expireAtMs !== 0) {
        ctx.db.setExpiry(entry, 0)
        ctx.effect('PERSIST', key)
        announce(ctx, 'g', 'persist', key)
      }
    })
  },
})

const getdel = defineStringCommand({
  name: 'getdel',
  arity: 2,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RW', 'access', 'delete'], 1),
  since: '6.2.0',
  summary: 'The string value of a key, which is removed.',
  parse: (args: Args) => args.key(),
  run(ctx, key) {
    const entry = ctx.db.findToRead(key)
    if (entry === undefined) return ctx.reply.nullBulk()
    streamString(ctx, stringOf(entry), () => removeKey(ctx, key))
  },
})

/** Offsets from the end are negative; what lies outside is cut off. */
function runGetRange(ctx: CommandContext, { key, start, end }: { key: string; start: number; end: number }): void {
  const value = stringAt(ctx, key)
  if (value === undefined) return ctx.reply.latin1('')
  const { length } = value
  if (start < 0 && end < 0 && start > end) return ctx.reply.latin1('')
  const from = Math.max(0, start < 0 ? start + length : start)
  const to = Math.min(length - 1, Math.max(0, end < 0 ? end + length : end)) + 1
  if (from >= to) ctx.reply.latin1('')
  else streamRange(ctx, value, from, to)
}

function rangeCommand(name: string, since: string, summary: string): CommandSpec<never> {
  return defineStringCommand({
    name,
    arity: 4,
    flags: Flag.ReadOnly,
    keys: keysAt(['RO', 'access'], 1),
    since,
    summary,
    complexity: 'O(N) in the bytes returned',
    parse: (args: Args) => ({ key: args.key(), start: args.integer(), end: args.integer() }),
    run: runGetRange,
  })
}

const strlen = defineStringCommand({
  name: 'strlen',
  arity: 2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO'], 1),
  since: '2.2.0',
  summary: 'Bytes of the string value of a key; 0 when there is none.',
  parse: (args: Args) => args.key(),
  run: (ctx, key) => ctx.reply.integer(stringAt(ctx, key)?.length ?? 0),
})

export const stringGetters: readonly CommandSpec<never>[] = [
  get,
  mget,
  getex,
  getdel,
  rangeCommand('getrange', '2.4.0', 'Part of the string value of a key.'),
  rangeCommand('substr', '1.0.0', 'Part of the string value of a key; the old name of GETRANGE.'),
  strlen,
]
