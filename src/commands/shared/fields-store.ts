// What the commands on collections do before and after they use some fields, members or elements.

import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import type { KeyValue, TypeName } from '../../types/key-value.js'
import type { ListValue } from '../../types/list/list-value.js'
import type { SetValue } from '../../types/set/set-value.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import type { CommandContext } from '../table/context.js'
import { announce, notifyOverwrite } from './key-events.js'
import { reserveValue } from './room.js'

export interface Lookups<V> {
  readonly toRead: (ctx: CommandContext, key: string) => V | undefined
  readonly toWrite: (ctx: CommandContext, key: string) => V | undefined
  readonly create: (ctx: CommandContext, key: string, first?: string) => V
}

/** How commands reach the collections of a type. The look-ups throw ReplyError WRONGTYPE. */
export function lookupsOf<V extends KeyValue>(
  type: TypeName,
  make: (rows: Keyspace['rows'], first?: string) => V,
): Lookups<V> {
  return {
    /** As Redis' reading commands do. */
    toRead: (ctx: CommandContext, key: string) => ctx.db.valueToRead<V>(key, type),
    /** For commands that Redis counts as neither hit nor miss. */
    toWrite: (ctx: CommandContext, key: string) => ctx.db.valueToWrite<V>(key, type),
    /** A new, empty value behind the key; the caller adds to it at once, beginning with `first`. */
    create(ctx: CommandContext, key: string, first?: string): V {
      const value = make(ctx.keyspace.rows, first)
      ctx.db.put(key, value)
      return value
    },
  }
}

/**
 * Puts what a command computed behind `key`, or without a result removes the key. Replies with the number of members.
 * @param before the type that the key has, if it exists
 */
export function storeResult(
  ctx: CommandContext,
  key: string,
  before: TypeName | undefined,
  result: SetValue | ZsetValue | undefined,
  event: string,
): void {
  if (result !== undefined) {
    reserveValue(ctx, result)
    ctx.db.put(key, result)
    notifyOverwrite(ctx, key, before, result.type)
    ctx.notify(result.type === 'set' ? 's' : 'z', event, key)
  } else if (before !== undefined) {
    ctx.db.remove(key)
    ctx.notify('g', 'del', key)
  }
  ctx.reply.integer(result?.count ?? 0)
  if (result === undefined && before === undefined) return
  ctx.changed()
  ctx.signalModified(key)
}

/** An empty value goes with its key. @param kind letter of notify-keyspace-events */
export function settleRemoval(
  ctx: CommandContext,
  key: string,
  value: KeyValue & { readonly count: number },
  kind: 'h' | 's' | 'z' | 'l',
  event: string,
  subkeys?: readonly string[],
): void {
  announce(ctx, kind, event, key, subkeys)
  if (value.count === 0) removeEmptied(ctx, key)
}

/** Removes the items of ranks [from, to), and with the last one the key. */
export function removeRanks(
  ctx: CommandContext,
  key: string,
  value: ListValue | ZsetValue,
  from: number,
  to: number,
  event: string,
): void {
  // The value goes whole, in O(1), rather than item by item.
  const all = to - from === value.count
  if (!all) value.removeRange(from, to)
  announce(ctx, value.type === 'list' ? 'l' : 'z', event, key)
  if (all) removeEmptied(ctx, key)
}

function removeEmptied(ctx: CommandContext, key: string): void {
  ctx.keyspace.rows.attempt.changes.exempt('emptied-key', () => ctx.db.remove(key))
  ctx.notify('g', 'del', key)
}

/** Before a command changes these, so that a cold or corrupt page is met before the first change. */
export function readMembersFirst(value: KeyValue | undefined, members: readonly string[]): void {
  // The change of a single one reads before it writes.
  if (members.length > 1) value?.readMembers?.(members)
}

/** As CommandSpec.preload(). */
export function preloadMembers(db: Database, key: string, members: readonly string[]): void {
  db.findEvenExpired(key)?.value.readMembers?.(members)
}
