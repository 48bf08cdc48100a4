// What the commands on hashes, sets and sorted sets do before and after they use some fields or members.

import type { Database } from '../../keyspace/keyspace.js'
import type { KeyValue } from '../../types/key-value.js'
import type { CommandContext } from '../table/context.js'

/** An empty value goes with its key. @param kind letter of notify-keyspace-events */
export function settleRemoval(
  ctx: CommandContext,
  key: string,
  value: KeyValue & { readonly count: number },
  kind: 'h' | 's' | 'z',
  event: string,
  subkeys?: readonly string[],
): void {
  ctx.signalModified(key)
  ctx.notify(kind, event, key, ctx.db, subkeys)
  if (value.count > 0) return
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
