// The keyspace notifications for a key whose value is replaced as a whole.

import type { Database } from '../../keyspace/keyspace.js'
import type { TypeName } from '../../types/key-value.js'
import type { CommandContext } from '../table/context.js'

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
