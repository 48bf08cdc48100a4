// The journal-only commands of prefixes. See docs/format/prefixes.md.

import { decodeCatalog } from '../../../types/queue/prefix/catalog.js'
import type { Catalog } from '../../../types/queue/prefix/catalog.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import type { CommandSpec } from '../../table/spec.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { queuesOf } from '../queues-of.js'
import { APPLY_COMMAND, applyProfile } from './adoption.js'
import { ADOPTED_COMMAND, UPDATE_ARGUMENT } from './adoption-pass.js'
import { recheckIfSmall } from './retuning.js'

export const LOAD_COMMAND = 'XPREFIXLOAD'

/** Replaces the definitions of the selected database, without journaling that. */
export function loadCatalog(ctx: CommandContext, catalog: Catalog): void {
  const { db } = ctx
  const { prefixRegistry, timers } = queuesOf(db)
  const space = prefixRegistry.spaceOf(db.index)
  const gone = space.setCatalog(catalog)
  if ([...space.queues].some(({ pausedUntilMs }) => pausedUntilMs > 0)) timers.noteTime(ctx.nowMs)
  if (db.size === 0) space.endPass(true)
  recheckIfSmall(ctx)
  for (const { waitKey } of [...gone, ...space.queues]) ctx.wake(waitKey)
  prefixRegistry.dropUnused()
}

const load = defineQueueCommand({
  name: LOAD_COMMAND.toLowerCase(),
  arity: 2,
  flags: Flag.Write | Flag.Internal,
  summary: 'Replaces all prefix definitions of a database.',
  parse: a => decodeCatalog(a.bytes().toString()),
  run: loadCatalog,
})

const apply = defineQueueCommand({
  name: APPLY_COMMAND.toLowerCase(),
  arity: -2,
  flags: Flag.Write | Flag.Internal,
  keys: UPDATES_KEY,
  summary: 'Creates groups on a stream, and gives it the settings of its prefixes.',
  parse: a => ({ key: a.text(), groups: Array.from({ length: a.remaining }, () => a.text()) }),
  run(ctx, { key, groups }) {
    const entry = ctx.db.findEvenExpired(key)
    if (entry?.type === 'stream') applyProfile(ctx, ctx.db, entry, groups)
    queuesOf(ctx.db).prefixRegistry.dropUnused()
  },
})

const adopted = defineQueueCommand({
  name: ADOPTED_COMMAND.toLowerCase(),
  arity: -1,
  flags: Flag.Write | Flag.Internal,
  summary: 'Notes that all streams of a database have the settings of their prefixes.',
  parse(a) {
    const updates = a.take(UPDATE_ARGUMENT)
    a.end()
    return updates
  },
  run(ctx, updates) {
    const { prefixes, prefixRegistry } = queuesOf(ctx.db)
    if (updates) prefixes?.profiles.updateAfterPass()
    prefixes?.endPass(false)
    if (updates) recheckIfSmall(ctx)
    prefixRegistry.dropUnused()
  },
})

export const prefixEffects: readonly CommandSpec<never>[] = [load, apply, adopted]
