// The definitions that several types of collections have under different names, such as HLEN, SCARD, ZCARD and LLEN.

import type { HashValue } from '../../types/hash/hash-value.js'
import type { SetValue } from '../../types/set/set-value.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import type { CommandRow } from '../table/spec.js'
import { Flag, keysAt } from '../table/spec.js'
import { preloadMembers, readMembersFirst, settleRemoval } from './fields-store.js'

type Row<O> = CommandRow<O, 'group' | 'since'>
type Counted = (ctx: CommandContext, key: string) => { readonly count: number } | undefined

interface KeyAndMembers {
  readonly key: string
  readonly members: readonly string[]
}

export function parseKeyAndMembers(args: Args): KeyAndMembers {
  return { key: args.key(), members: args.texts() }
}

export function countRow(name: string, summary: string, valueAt: Counted): Row<string> {
  return {
    name,
    arity: 2,
    flags: Flag.ReadOnly | Flag.Fast,
    keys: keysAt(['RO'], 1),
    summary,
    complexity: 'O(1)',
    parse: args => args.key(),
    run: (ctx, key) => ctx.reply.integer(valueAt(ctx, key)?.count ?? 0),
  }
}

/** HDEL, SREM or ZREM. */
export function removalRow(name: string, type: 'hash' | 'set' | 'zset', summary: string): Row<KeyAndMembers> {
  const kind = type[0] as 'h' | 's' | 'z'
  return {
    name,
    arity: -3,
    flags: Flag.Write | Flag.Fast | Flag.Frees,
    keys: keysAt(['RW', 'delete'], 1),
    summary,
    complexity: `O(log N) for each ${type === 'hash' ? 'field' : 'member'}`,
    parse: parseKeyAndMembers,
    preload: (db, { key, members }) => preloadMembers(db, key, members),
    run(ctx, { key, members }) {
      const value = ctx.db.valueToWrite<HashValue | SetValue | ZsetValue>(key, type)
      if (value === undefined) return ctx.reply.integer(0)
      readMembersFirst(value, members)
      const removed = members.filter(member => value.remove(member))
      ctx.reply.integer(removed.length)
      if (removed.length === 0) return
      ctx.changed(removed.length)
      settleRemoval(ctx, key, value, kind, name, type === 'hash' ? removed : undefined)
    },
  }
}

const VARYING_READ = { flags: Flag.ReadOnly, keys: keysAt(['RO', 'access'], 1), tips: ['nondeterministic_output'] }
/** Of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER. */
export const RANDOM_ROW = { ...VARYING_READ, arity: -2, complexity: 'O(log N) for each member' }
/** Of HSCAN, SSCAN and ZSCAN. */
export const SCAN_ROW = {
  ...VARYING_READ,
  arity: -3,
  since: '2.8.0',
  complexity: 'O(log N) for each call, O(N) for a whole pass',
}
