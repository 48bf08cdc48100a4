// What the set commands share: the set of a key.

import { SetValue } from '../../types/set/set-value.js'
import type { CommandContext } from '../table/context.js'

/** The set of a key, looked up as Redis' reading commands do. @throws ReplyError WRONGTYPE */
export function setAt(ctx: CommandContext, key: string): SetValue | undefined {
  return ctx.db.valueToRead<SetValue>(key, 'set')
}

/** As setAt(), for commands that Redis counts as neither hit nor miss. */
export function setToWrite(ctx: CommandContext, key: string): SetValue | undefined {
  return ctx.db.valueToWrite<SetValue>(key, 'set')
}

/** A new, empty set behind the key; the caller adds to it at once. */
export function createSet(ctx: CommandContext, key: string, first?: string): SetValue {
  const set = SetValue.create(ctx.keyspace.rows, first)
  ctx.db.put(key, set)
  return set
}

export function integersMax(ctx: CommandContext): number {
  return ctx.settings.setMaxIntsetEntries
}
