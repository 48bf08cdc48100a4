// The work of the pass that follows a clock step: corrects each key, and the prefix definitions of each database.

import { stopIfInvariantBroken } from '../../../base/assert.js'
import { deliveryOf, isMember, membershipOf, policyOf } from '../../../types/queue/accessors.js'
import type { ClockSteps } from '../../../types/queue/policy/clock-steps.js'
import type { Catalog, GroupDefinition } from '../../../types/queue/prefix/catalog.js'
import { encodeCatalog } from '../../../types/queue/prefix/catalog.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { LOAD_COMMAND, loadCatalog } from '../prefix/prefix-effects.js'
import { settleMember } from '../prefix/settling.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { queuesOf } from '../queues-of.js'
import { retimeAll } from './retiming.js'

/**
 * Corrects a key of the selected database, with blocking reads. Returns false if the key needs another visit.
 * @throws ReplyError, CorruptionError
 */
export function visitKey(ctx: CommandContext, key: string): boolean {
  const entry = ctx.db.findEvenExpired(key)
  if (entry?.type !== 'stream' || entry.quarantined) return true
  const stream = entry.value as StreamValue
  if (policyOf(stream) === undefined) return true
  const { isBehind } = ctx.server.timers!.steps
  const findings = isBehind && membershipOf(stream)?.timer ? { timerMs: ctx.nowMs } : undefined
  try {
    if (!retimeAll(ctx, key, stream, group => isBehind && restartGroupTimer(group, ctx.nowMs))) return false
    if (isBehind) restartTimer(stream, ctx.nowMs)
    ctx.wake(key)
    return true
  } finally {
    // Moves the stream's tickets in the prefix queues, and the timer of a packed stream.
    if (isMember(stream) && !entry.quarantined) settleMember(ctx, entry, findings)
  }
}

/** After the clock has stepped back, the timers and the due times cached in memory are too late. */
function restartTimer(stream: StreamValue, nowMs: number): void {
  const policy = policyOf(stream)!
  policy.retentionPausedUntilMs = 0
  if (policy.hasTimer) policy.wakeAt(nowMs)
}

function restartGroupTimer(group: StreamGroup, nowMs: number): void {
  const delivery = deliveryOf(group)!
  delivery.forgetDueTimes()
  if (delivery.record.hasTimer) delivery.record.wakeAt(nowMs)
}

/** Corrects the pauses of the selected database's prefixes. @throws ReplyError */
export function visitPrefixes(ctx: CommandContext): void {
  const { db, server, nowMs } = ctx
  const { steps } = server.timers!
  const { prefixes } = queuesOf(db)
  if (prefixes === undefined) return
  const before = prefixes.catalog
  for (const { waitKey } of prefixes.queues) ctx.wake(waitKey)
  // All shards share the end of a pause, so a shard whose clock is ahead must not postpone it for the others.
  const retime = (catalog: Catalog): Catalog => withPauses(catalog, steps, nowMs, server.cluster === undefined)
  const after = retime(before)
  const text = encodeCatalog(after)
  if (text === encodeCatalog(before)) return
  if (server.cluster !== undefined) {
    return void server.cluster.prefixes.change(retime, () => false).catch(stopIfInvariantBroken)
  }
  const bytes = Buffer.from(text)
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + bytes.length)
  loadCatalog(ctx, after)
  ctx.effect(LOAD_COMMAND, bytes)
}

function withPauses(catalog: Catalog, steps: ClockSteps, nowMs: number, mayPostpone: boolean): Catalog {
  const retimed = (group: GroupDefinition): GroupDefinition => {
    const { pausedUntil } = group.settings
    const pause = pausedUntil && group.pausedFor && steps.corrected(pausedUntil, group.pausedFor, nowMs)
    if (!pause || (pause.dueMs > pausedUntil && !mayPostpone)) return group
    return { name: group.name, settings: { ...group.settings, pausedUntil: pause.dueMs }, pausedFor: pause.waitMs }
  }
  const definitions = catalog.definitions.map(definition => {
    const groups = definition.groups.map(retimed)
    return groups.every((group, i) => group === definition.groups[i]) ? definition : { ...definition, groups }
  })
  return { ...catalog, definitions }
}
