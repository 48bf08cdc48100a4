// Brings streams in line with the prefix definitions. Only a primary decides to, and journals it as XPREFIXAPPLY.

import { unlessCorrupt } from '../../../base/errors.js'
import { ID_MIN } from '../../../base/stream-id.js'
import type { Database, KeyEntry } from '../../../keyspace/keyspace.js'
import { GROUP, SECTION } from '../../../types/stream/packed/layout.js'
import { PACKED_LIMITS } from '../../../types/stream/packed/packed-stream.js'
import { bindPaged } from '../../../types/stream/prefix/binding.js'
import { enter, enterAlone, leave, recount } from '../../../types/stream/prefix/counting.js'
import { letterOriginsOf } from '../../../types/stream/prefix/letter-origins.js'
import type { LetterOrigins } from '../../../types/stream/prefix/letter-origins.js'
import { membershipBytes, NO_PROFILE } from '../../../types/stream/prefix/membership.js'
import type { Profile } from '../../../types/stream/prefix/membership.js'
import type { Pass, PrefixSpace } from '../../../types/stream/prefix/prefix-space.js'
import { INHERITED } from '../../../types/stream/prefix/resolve.js'
import { PackedStream } from '../../../types/stream/stream-api.js'
import type { Stream, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { Server } from '../../table/server.js'
import { newOrigins, ORIGINS_EFFECT_BYTES, sourcesOfNewest, storeOrigins } from './letter-targets.js'

export const APPLY_COMMAND = 'XPREFIXAPPLY'
export const ADOPTED_COMMAND = 'XPREFIXADOPTED'

const FRAMING_BYTES = 64
/** Looking at a name costs far less than adopting a stream. */
export const NAMES_PER_STREAM = 8

/** The profile that a stream has now, which may be outdated. */
export function profileOf(ctx: CommandContext, { membership }: StreamValue): Profile | undefined {
  return membership && ctx.keyspace.prefixes.profiles.get(membership.profile)
}

interface Adoption {
  readonly entry: KeyEntry
  readonly profile: Profile | undefined
  /** The groups to create. */
  readonly missing: readonly string[]
  /** Undefined if they stay. */
  readonly origins: LetterOrigins | undefined
}

/**
 * Adopts the stream of a key if it needs that. What was looked up of it before is void afterwards.
 * @param sources the keys that a dead letter for this stream has been through
 * @returns false when it has to wait: it belongs to another shard, or the journal has no room
 * @throws PageMiss, CorruptionError
 */
export function adoptStream(ctx: CommandContext, key: string, db = ctx.db, sources: readonly string[] = []): boolean {
  const adoption = planAdoption(ctx, db, key, sources)
  return adoption === undefined || carryOut(ctx, db, adoption)
}

/** Undefined if there is nothing to do. @throws PageMiss, CorruptionError */
function planAdoption(
  ctx: CommandContext,
  db: Database,
  key: string,
  sources: readonly string[],
): Adoption | undefined {
  const space = db.prefixes
  const entry = db.findEvenExpired(key)
  if (space === undefined || entry?.type !== 'stream') return undefined
  const stream = entry.value as StreamValue
  const planFor = (origins: LetterOrigins | undefined): Adoption => {
    const profile = space.profileOf(key, origins ?? letterOriginsOf(stream))
    const missing = [...(profile?.groups.keys() ?? [])].filter(name => stream.group(name) === undefined)
    return { entry, profile, missing, origins }
  }
  const plan = planFor(newOrigins(space, key, stream, sources))
  // A replica has the same strays, and needs the effect even if it changes nothing.
  const isUnadopted = space.unadopted.has(key)
  if (plan.origins === undefined && plan.missing.length === 0 && isBound(stream, plan.profile) && !isUnadopted) {
    return undefined
  }
  // What a producer adds is a job, whatever its fields.
  const isProduced = isUnadopted && ctx.request.argc > 0 && ctx.request.is(0, 'XADD')
  const found = isProduced ? [] : sourcesOfNewest(key, stream)
  return found.length === 0 ? plan : planFor(newOrigins(space, key, stream, [...sources, ...found]))
}

function carryOut(ctx: CommandContext, db: Database, { entry, missing, origins }: Adoption): boolean {
  const key = entry.name
  const bytes = missing.reduce((sum, name) => sum + FRAMING_BYTES + name.length, FRAMING_BYTES + key.length)
  const originsBytes = origins === undefined ? 0 : ORIGINS_EFFECT_BYTES + key.length
  if (!db.mayChange(key) || !ctx.reserveSideEffect(bytes + originsBytes)) return false
  // Corruption shows here, before the first change.
  if (!entry.isPacked) (entry.value as StreamValue).groups()
  ctx.keyspace.rows.misses.disarm()
  db.fenced(key, () => {
    if (origins !== undefined) storeOrigins(ctx, db, entry, origins)
    applyProfile(ctx, db, entry, missing)
  })
  ctx.sideEffect(db.index, [APPLY_COMMAND, key, ...missing])
  return true
}

function isBound(stream: StreamValue, profile: Profile | undefined): boolean {
  const { membership } = stream
  if (profile !== undefined) return membership?.isCounted === true && membership.profile === profile.number
  if (membership !== undefined) return membership.profile === NO_PROFILE && stream instanceof PackedStream
  return stream.policy?.settings[INHERITED] === undefined
}

/** What XPREFIXAPPLY does. @param groups to create, unless they exist */
export function applyProfile(ctx: CommandContext, db: Database, entry: KeyEntry, groups: readonly string[]): void {
  const key = entry.name
  let stream = entry.value as StreamValue
  const profile = db.prefixes?.profileOf(key, letterOriginsOf(stream))
  if (stream instanceof PackedStream && !fits(stream, profile, groups)) stream = db.promote(entry) as Stream
  leave(db, key, stream)
  for (const name of groups) {
    if (stream.group(name) !== undefined) continue
    stream.createGroup(name, ID_MIN, undefined)
    ctx.notify('t', 'xgroup-create', key, db)
  }
  if (stream instanceof PackedStream) stream.bind(profile, ctx.nowMs)
  else bindInPages(db, key, stream as Stream, profile, ctx.nowMs)
  if (profile === undefined && stream instanceof PackedStream && stream.policies?.hasOwn === false) {
    // What is left of the prefix's policies needs a timer.
    stream.policies.makeOwn()
    db.prefixRegistry.ownPolicies.count(db.generationNumber, 1)
  }
  stream = savePolicies(db, entry)
  db.prefixes?.removeUnadopted(key)
  ctx.wake(key, db)
  if (profile !== undefined) enter(db, stream, profile.number)
  else if (stream instanceof PackedStream && stream.hasOwnPolicy) enterAlone(stream)
  recount(db, key, stream, { nowMs: ctx.nowMs, wake: waitKey => ctx.wake(waitKey, db) })
}

function fits(stream: PackedStream, profile: Profile | undefined, groups: readonly string[]): boolean {
  if (profile === undefined) return true
  if (stream.groupCount + groups.length > PACKED_LIMITS.groups) return false
  const sectionBytes = SECTION.MEMBERSHIP + membershipBytes(profile.queues.length)
  return stream.hasRoom(groups.reduce((sum, name) => sum + GROUP.NAME + name.length, sectionBytes))
}

function bindInPages(db: Database, key: string, stream: Stream, profile: Profile | undefined, nowMs: number): void {
  if (stream.policy === undefined) {
    if (profile === undefined) return
    stream.createPolicy()
    db.indexStream(key, stream)
  }
  bindPaged(stream, profile, nowMs)
  stream.policy!.setMembership(undefined)
  stream.policy!.noteWrite()
}

/** Writes back what has changed of a packed stream's policies, or promotes it. Returns the stream as it is then. */
export function savePolicies(db: Database, entry: KeyEntry): StreamValue {
  const stream = entry.value as StreamValue
  return stream instanceof PackedStream && stream.policies?.save() === false ? (db.promote(entry) as Stream) : stream
}

/** Whether adoptSome() has work that it may do. */
export function mayAdopt(server: Server, space: PrefixSpace): boolean {
  return space.isAdopting && !space.isStalled && !(space.needsRoom && isExhausted(server))
}

function isExhausted({ durability }: Server): boolean {
  return durability?.headroom?.exhausted === true
}

/**
 * Whether it waits while the disk reserve is used up. New options go through, since they may be what lets a backlog
 * drain. So does all else for a stream that has such a backlog.
 */
function needsRoom({ entry, profile, missing }: Adoption): boolean {
  const { membership } = entry.value as StreamValue
  if (membership === undefined) return profile !== undefined
  return missing.length > 0 && membership.marks.every(({ lag, pending }) => lag + pending === 0)
}

/** A step of the background work in the selected database, of about `max` streams. Reads block. */
export function adoptSome(ctx: CommandContext, max: number): void {
  const { db } = ctx
  const space = db.prefixes!
  let left = max
  for (const key of space.unadopted) {
    if (left === 0) return
    if (!ifReadable(ctx, key, () => adoptStream(ctx, key))) continue
    space.removeUnadopted(key)
    left--
  }
  if (space.needsPass) continuePass(ctx, space, left)
  else space.isStalled = space.unadopted.size > 0 && ctx.keyspace.scope !== undefined
  db.prefixRegistry.dropUnused()
}

function continuePass(ctx: CommandContext, space: PrefixSpace, max: number): void {
  const pass = (space.pass ??= { cursor: 0n, hasSkipped: false, lacksRoom: false, changed: [], hasLostTrack: false })
  let names = max * NAMES_PER_STREAM
  do {
    const found = ctx.db.scanner.scanAll(pass.cursor, NAMES_PER_STREAM)
    pass.cursor = found.cursor
    names -= Math.max(found.entries.length, 1)
    for (const { name, type } of found.entries) {
      if (type !== 'stream' || !space.needsVisit(name)) continue
      names -= NAMES_PER_STREAM
      if (!ifReadable(ctx, name, () => visit(ctx, pass, name))) pass.hasSkipped = true
    }
  } while (pass.cursor !== 0n && names > 0)
  // Corruption may have started it over.
  if (pass.cursor !== 0n || space.pass !== pass) return
  space.pass = undefined
  const isCurrent = pass.changed.length === 0 && !pass.hasLostTrack
  space.needsRoom = isCurrent && pass.lacksRoom
  space.isStalled = isCurrent && !pass.lacksRoom && pass.hasSkipped && ctx.keyspace.scope !== undefined
  if (pass.hasSkipped || pass.lacksRoom || !space.completePass(pass)) return
  space.endPass(true)
  ctx.sideEffect(ctx.db.index, [ADOPTED_COMMAND])
}

/** Returns as adoptStream(). */
function visit(ctx: CommandContext, pass: Pass, key: string): boolean {
  const adoption = planAdoption(ctx, ctx.db, key, [])
  if (adoption === undefined) return true
  if (!isExhausted(ctx.server) || !needsRoom(adoption)) return carryOut(ctx, ctx.db, adoption)
  pass.lacksRoom = true
  return true
}

/** A corrupt stream is adopted after its repair. */
function ifReadable(ctx: CommandContext, key: string, adopt: () => boolean): boolean {
  const packAndAdopt = (): boolean => {
    if (ctx.db.mayChange(key) && !isExhausted(ctx.server)) ctx.db.pack(key)
    return adopt()
  }
  return ctx.keyspace.rows.misses.suspended(() => unlessCorrupt(packAndAdopt, true))
}

/** Keys that could not be changed may be now: they are served and adopted again. */
export function scopeChanged(ctx: CommandContext): void {
  for (const [index, space] of ctx.keyspace.prefixes.spaces) {
    space.isStalled = space.needsRoom = false
    if (space.pass?.hasSkipped === true) space.pass = undefined
    for (const queue of space.queues) {
      queue.unpark()
      ctx.wake(queue.waitKey, ctx.keyspace.database(index))
    }
  }
}
