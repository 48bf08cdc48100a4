// Tells others of a change to a key: watching and blocked clients, and the subscribers of keyspace notifications.

import type { Database } from '../../keyspace/keyspace.js'
import type { TypeName } from '../../types/key-value.js'
import type { CommandContext } from '../table/context.js'

/** For a key of the selected database. The arguments are those of ctx.notify(). */
export function announce(
  ctx: CommandContext,
  kind: string,
  event: string,
  key: string,
  subkeys?: readonly string[],
): void {
  ctx.signalModified(key)
  ctx.notify(kind, event, key, ctx.db, subkeys)
}

/** As announce(), for `count` changes that are journaled as the request itself. */
export function commitChange(ctx: CommandContext, kind: string, event: string, key: string, count = 1): void {
  ctx.changed(count)
  announce(ctx, kind, event, key)
}

/** @param before the type of the replaced value; undefined when the key did not exist */
export function notifyOverwrite(
  ctx: CommandContext,
  key: string,
  before: TypeName | undefined,
  after: TypeName,
  db: Database = ctx.db,
): void {
  if (before === undefined) return
  ctx.notify('o', 'overwritten', key, db)
  if (before !== after) ctx.notify('c', 'type_changed', key, db)
}
