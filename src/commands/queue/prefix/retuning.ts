// After options of a prefix have changed in place, a stream may need a reader or its timer sooner than it has arranged.
// A pass over the keys finds those streams, and writes no other. Tickets and timers are local, so it journals nothing.

import { unlessCorrupt } from '../../../base/errors.js'
import { deliveryOf, isQuiet, membershipOf, policyOf, policyRecordOf } from '../../../types/queue/accessors.js'
import { groupDueMs, streamDueMs } from '../../../types/queue/policy/due-time.js'
import type { PolicyRecord } from '../../../types/queue/policy/policy-record.js'
import type { Scalars } from '../../../types/queue/policy/policy-codec.js'
import { differ } from '../../../types/queue/prefix/catalog.js'
import type { Profile } from '../../../types/queue/prefix/membership.js'
import { withPrefix } from '../../../types/queue/prefix/adoption-state.js'
import type { PrefixSpace } from '../../../types/queue/prefix/prefix-space.js'
import { inherit, ownSettings } from '../../../types/queue/prefix/resolve.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { Server } from '../../table/server.js'
import { queuesOf } from '../queues-of.js'
import { profileOf } from './adoption.js'
import { settleMember } from './settling.js'

/** A database of up to so many keys is adopted, or checked again, before the command replies. */
export const ADOPTED_AT_ONCE = 1000
/** Looking at a name costs far less than looking at a stream. */
export const NAMES_PER_STREAM = 8

export function mayRecheck({ clock }: Server, space: PrefixSpace): boolean {
  return space.adoption.unchecked.length > 0 && !space.adoption.recheckPause.lasts(clock.nowMs())
}

export function recheckIfSmall(ctx: CommandContext): void {
  const space = queuesOf(ctx.db).prefixes
  if (space === undefined || ctx.db.size > ADOPTED_AT_ONCE) return
  space.adoption.recheck = undefined
  recheckSome(ctx, Infinity)
}

/** A step of the pass in the selected database, of about `max` streams. Reads block. */
export function recheckSome(ctx: CommandContext, max: number): void {
  const { db, keyspace } = ctx
  const space = queuesOf(db).prefixes
  if (space === undefined || space.adoption.unchecked.length === 0) return
  const pass = (space.adoption.recheck ??= { cursor: 0n, prefixes: space.adoption.unchecked, unreadable: [] })
  let names = max * NAMES_PER_STREAM
  do {
    const found = db.scanner.scanAll(pass.cursor, NAMES_PER_STREAM)
    pass.cursor = found.cursor
    names -= Math.max(found.entries.length, 1)
    for (const { name, type } of found.entries) {
      if (type !== 'stream' || !pass.prefixes.some(prefix => name.startsWith(prefix))) continue
      names -= NAMES_PER_STREAM
      const isRead = keyspace.rows.misses.blocking(() => unlessCorrupt(() => (recheck(ctx, name), true), false))
      if (!isRead) pass.unreadable = withPrefix(pass.unreadable, name)
    }
  } while (pass.cursor !== 0n && names > 0)
  if (pass.cursor === 0n) space.adoption.endRecheck(pass, ctx.nowMs)
}

function recheck(ctx: CommandContext, key: string): void {
  const entry = ctx.db.findEvenExpired(key)
  if (entry?.type !== 'stream' || entry.quarantined) return
  const stream = entry.value as StreamValue
  const profile = membershipOf(stream)?.isCounted === true ? profileOf(ctx, stream) : undefined
  if (profile === undefined) return
  if (stream instanceof Stream) {
    if (!followsProfile(stream, profile)) return queuesOf(ctx.db).prefixes!.adoption.addUnadopted(key)
    lowerTimers(stream, profile, ctx.nowMs)
  }
  for (const name of isQuiet(stream) ? [] : profile.groups.keys()) {
    const delivery = deliveryOf(stream.group(name))
    if (delivery?.limitsTenants === true && delivery.refreshTenants()) delivery.record.wakeAt(ctx.nowMs)
  }
  settleMember(ctx, entry)
  ctx.wake(key)
}

/** A stream of format version 7 stores all its settings, until it is adopted. */
function followsProfile(stream: Stream, profile: Profile): boolean {
  const follows = (policy: PolicyRecord | undefined, defaults: Scalars): boolean =>
    policy === undefined || !differ(policy.settings, inherit(ownSettings(policy.settings), defaults))
  if (!follows(policyOf(stream), profile.settings)) return false
  return [...profile.groups].every(([name, defaults]) => follows(policyRecordOf(stream.group(name)), defaults))
}

/** The timer of a packed stream is derived when it is counted. */
function lowerTimers(stream: Stream, profile: Profile, nowMs: number): void {
  const policy = policyOf(stream)!
  policy.wakeAt(Math.max(streamDueMs(stream, policy.limits, nowMs, true), nowMs))
  for (const name of profile.groups.keys()) {
    const group = stream.group(name)
    const delivery = deliveryOf(group)
    delivery?.record.wakeAt(Math.max(groupDueMs(stream, group!, delivery.policy, nowMs), nowMs))
  }
}
