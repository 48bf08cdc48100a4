// The end of a command for streams under prefixes, and for packed ones with a policy: those that it has changed are
// saved and counted again, and those that it has created or moved are adopted.

import type { KeyEntry } from '../../../keyspace/keyspace.js'
import { limitsOf } from '../../../types/queue/accessors.js'
import { recount } from '../../../types/queue/prefix/counting.js'
import type { Findings } from '../../../types/queue/prefix/counting.js'
import { verifyMember } from '../../../types/queue/prefix/member-check.js'
import type { CommandContext } from '../../table/context.js'
import { queuesOf } from '../queues-of.js'
import { adoptStream, orRevisit, savePolicies } from './adoption.js'

/** More are left over from a replicated or imported write, and to the background. */
const ADOPTED_AT_ONCE = 16

/** @param members keys of the selected database @param hasChanged false after a command that has only read */
export function settlePrefixes(ctx: CommandContext, members: readonly string[], hasChanged: boolean): void {
  if (!hasChanged) return
  ctx.keyspace.rows.misses.disarm()
  for (let i = 0; i < members.length; i++) {
    const entry = ctx.db.findEvenExpired(members[i])
    if (entry?.type === 'stream' && !entry.quarantined) settleMember(ctx, entry)
  }
  if (ctx.replaying) return
  const registry = queuesOf(ctx.keyspace).prefixes
  for (const [index, space] of registry.spaces) {
    if (space.adoption.unadopted.size === 0 || space.adoption.isStalled || !ctx.keyspace.hasDatabase(index)) continue
    const db = ctx.keyspace.database(index)
    for (const key of [...space.adoption.unadopted].slice(-ADOPTED_AT_ONCE)) {
      if (orRevisit(db, key, () => adoptStream(ctx, key, db))) space.adoption.removeUnadopted(key)
      if (db.findEvenExpired(key)?.isPacked === true && space.profiles.of(key)?.settings.fsync !== undefined) {
        registry.needsSync = true
      }
    }
    registry.dropUnused()
  }
}

/** After a change to a stream of the selected database. */
export function settleMember(ctx: CommandContext, entry: KeyEntry, findings?: Findings): void {
  const queues = queuesOf(ctx.db)
  const stream = savePolicies(ctx.db, entry)
  if (limitsOf(stream)?.fsync !== undefined) queues.prefixRegistry.needsSync = true
  // XGROUP DESTROY has removed a prefix group, which adoption creates again.
  if (!recount(queues, entry.name, stream, ctx, findings)) queues.prefixes?.adoption.addUnadopted(entry.name)
  verifyMember(queues.prefixRegistry, entry.name, stream, ctx.replaying)
}
