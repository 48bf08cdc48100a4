// The background's pass over the keys after a change of the prefix definitions.

import { DiskLevel } from '../../../base/disk-headroom.js'
import { unlessCorrupt } from '../../../base/errors.js'
import { deliveryOf, isQuiet, membershipOf } from '../../../types/queue/accessors.js'
import type { Pass } from '../../../types/queue/prefix/adoption-state.js'
import type { PrefixSpace } from '../../../types/queue/prefix/prefix-space.js'
import { openSomeGroups } from '../../../types/stream/groups/many-groups.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { diskReaches } from '../../shared/room.js'
import type { CommandContext } from '../../table/context.js'
import type { Server } from '../../table/server.js'
import { queuesOf } from '../queues-of.js'
import { adoptStream, carryOut, nextPolicyOf, orRevisit, planAdoption, profileOf } from './adoption.js'
import type { Adoption } from './adoption.js'
import { NAMES_PER_STREAM, recheckIfSmall } from './retuning.js'

export const ADOPTED_COMMAND = 'XPREFIXADOPTED'
/** Its argument if streams were left alone. An earlier release refuses it, where it would keep their old values. */
export const UPDATE_ARGUMENT = 'UPDATE'

/** Whether adoptSome() has work that it may do. */
export function mayAdopt(server: Server, { adoption: state }: PrefixSpace): boolean {
  if (!state.isAdopting || state.isStalled || state.awaitsOtherDatabases) return false
  if (state.unadopted.size === 0 && state.passPause.lasts(server.clock.nowMs())) return false
  return !(state.needsRoom && diskReaches(server, DiskLevel.Exhausted))
}

/**
 * Whether it waits while the disk reserve is used up. New options go through, since they may be what lets a backlog
 * drain. So does all else for a stream that has such a backlog.
 */
function needsRoom({ entry, profile, missing }: Adoption): boolean {
  const membership = membershipOf(entry.value as StreamValue)
  if (membership === undefined) return profile !== undefined
  return missing.length > 0 && membership.marks.every(({ lag, pending }) => lag + pending === 0)
}

/** A step of the background work in the selected database, of about `max` streams. Reads block. */
export function adoptSome(ctx: CommandContext, max: number): void {
  const queues = queuesOf(ctx.db)
  const space = queues.prefixes!
  const state = space.adoption
  let left = max
  for (const key of state.unadopted) {
    if (left === 0 || !isOpen(ctx, space, key)) return
    if (!ifReadable(ctx, key, () => adoptStream(ctx, key))) continue
    state.removeUnadopted(key)
    left--
  }
  if (state.needsPass && !state.passPause.lasts(ctx.nowMs)) continuePass(ctx, space, left)
  else state.isStalled = state.unadopted.size > 0 && ctx.keyspace.scope !== undefined
  queues.prefixRegistry.dropUnused()
}

function continuePass(ctx: CommandContext, space: PrefixSpace, max: number): void {
  const state = space.adoption
  const pass = (state.pass ??= {
    cursor: 0n,
    hasSkipped: false,
    lacksRoom: false,
    hasUnreadable: false,
    changed: [],
    hasLostTrack: false,
  })
  let names = max * NAMES_PER_STREAM
  do {
    const found = ctx.db.scanner.scanAll(pass.cursor, NAMES_PER_STREAM)
    const streams = found.entries.filter(({ name, type }) => type === 'stream' && state.needsVisit(name))
    if (!streams.every(({ name, isPacked }) => isPacked || isOpen(ctx, space, name))) return
    pass.cursor = found.cursor
    names -= Math.max(found.entries.length, 1)
    for (const name of streams.map(entry => entry.name)) {
      names -= NAMES_PER_STREAM
      if (!ifReadable(ctx, name, () => visit(ctx, pass, name))) pass.hasSkipped = true
    }
  } while (pass.cursor !== 0n && names > 0)
  // Corruption may have started it over.
  if (pass.cursor !== 0n || state.pass !== pass) return
  state.pass = undefined
  const isCurrent = pass.changed.length === 0 && !pass.hasLostTrack
  state.needsRoom = isCurrent && pass.lacksRoom
  state.isStalled = isCurrent && !pass.lacksRoom && pass.hasSkipped && ctx.keyspace.scope !== undefined
  // The streams that were left alone must not wait for an unreadable one, so one more full pass adopts them.
  const repeats = pass.hasUnreadable && !state.passPause.hasBegun
  if (pass.hasUnreadable) state.passPause.begin(ctx.nowMs)
  if (repeats || pass.hasSkipped || pass.lacksRoom) return
  if (!state.completePass(pass) || state.awaitsOtherDatabases) return
  const hasUpdated = space.profiles.updateAfterPass()
  space.endPass(true)
  ctx.sideEffect(ctx.db.index, hasUpdated ? [ADOPTED_COMMAND, UPDATE_ARGUMENT] : [ADOPTED_COMMAND])
  if (hasUpdated) recheckIfSmall(ctx)
}

/** False while the stream's many groups are being read, a step with each call. Its adoption reports corruption. */
function isOpen(ctx: CommandContext, { adoption: state }: PrefixSpace, key: string): boolean {
  const open = (): boolean => {
    const entry = ctx.db.findEvenExpired(key)
    if (entry?.type !== 'stream' || entry.isPacked || entry.quarantined) return true
    return openSomeGroups(entry.value as StreamValue, state.opening?.key === key ? state.opening.turn : 0)
  }
  const isOver = ctx.keyspace.rows.misses.blocking(() => unlessCorrupt(open, true))
  if (!isOver) state.opening = { key, turn: state.opening?.key === key ? state.opening.turn + 1 : 1 }
  else if (state.opening?.key === key) state.opening = undefined
  return isOver
}

/** Returns as adoptStream(). */
function visit(ctx: CommandContext, pass: Pass, key: string): boolean {
  const adoption = planAdoption(ctx, ctx.db, key, [])
  if (adoption === undefined || mayStay(ctx, adoption)) return true
  if (!diskReaches(ctx.server, DiskLevel.Exhausted) || !needsRoom(adoption)) return carryOut(ctx, ctx.db, adoption)
  pass.lacksRoom = true
  return true
}

/** Whether the stream can keep its profile, which gets the new values when the pass ends. */
function mayStay(ctx: CommandContext, { entry, profile, missing, origins, orders }: Adoption): boolean {
  if (orders.length > 0) return false
  const { adoption: state, profiles } = queuesOf(ctx.db).prefixes!
  const stream = entry.value as StreamValue
  const present = membershipOf(stream)?.isCounted === true ? profileOf(ctx, stream) : undefined
  if (present === undefined || profile === undefined || missing.length > 0 || origins !== undefined) return false
  if (state.passPause.hasBegun || state.unadopted.has(entry.name)) return false
  if (profiles.contentAfterPass(present) !== profile.content) return false
  return [...profile.groups.keys()].every(name => {
    const group = stream.group(name)!
    if (isQuiet(stream) && group.pendingCount === 0) return true
    return deliveryOf(group)?.dependsOnChangeTo(nextPolicyOf(ctx, entry.name, stream, group)) === false
  })
}

function ifReadable(ctx: CommandContext, key: string, adopt: () => boolean): boolean {
  const { db, server } = ctx
  return ctx.keyspace.rows.misses.blocking(() => {
    if (db.mayChange(key) && !diskReaches(server, DiskLevel.Exhausted)) unlessCorrupt(() => db.pack(key), false)
    return orRevisit(db, key, adopt)
  })
}

/** Keys that could not be changed may be now: they are served and adopted again. */
export function scopeChanged(ctx: CommandContext): void {
  for (const [index, { adoption: state, queues }] of queuesOf(ctx.keyspace).prefixes.spaces) {
    state.isStalled = state.needsRoom = false
    if (state.pass?.hasSkipped === true) state.pass = undefined
    for (const queue of queues) {
      queue.unpark()
      ctx.wake(queue.waitKey, ctx.keyspace.database(index))
    }
  }
}
