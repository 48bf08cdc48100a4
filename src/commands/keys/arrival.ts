// Reports that RENAME, MOVE or COPY has given a value to a key.

import type { Database, KeyEntry } from '../../keyspace/keyspace.js'
import type { CommandContext } from '../table/context.js'

/** The purge, and the pass that corrects deadlines after a clock step, may be past that key. */
export function noteArrival(ctx: CommandContext, db: Database, entry: KeyEntry): void {
  const { type, name } = entry
  for (const listener of ctx.keyspace.arrivalListeners) listener(entry)
  if (type === 'stream' && !ctx.replaying) ctx.server.timers?.steps.noteArrival(db.generationNumber, name)
}
