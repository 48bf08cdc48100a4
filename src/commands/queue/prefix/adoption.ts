// Brings streams in line with the prefix definitions. Only a primary decides to, and journals it as XPREFIXAPPLY.

import { assert } from '../../../base/assert.js'
import { unlessCorrupt } from '../../../base/errors.js'
import { ID_MIN } from '../../../base/stream-id.js'
import type { Database, KeyEntry } from '../../../keyspace/keyspace.js'
import {
  deliveryOf,
  hasOwnPolicy,
  letterOriginsOf,
  limitsOf,
  membershipOf,
  policiesOf,
  policyOf,
  policyRecordOf,
} from '../../../types/queue/accessors.js'
import { needsIndex } from '../../../types/queue/delivery/group-policy.js'
import { SECTION } from '../../../types/queue/packed/section.js'
import { createGroupPolicy, openPolicies } from '../../../types/queue/policy/creation.js'
import { prefixGroupsOf, voidMarks } from '../../../types/queue/policy/group-clock.js'
import { differ } from '../../../types/queue/prefix/catalog.js'
import { GROUP } from '../../../types/stream/packed/layout.js'
import { PACKED_LIMITS } from '../../../types/stream/packed/packed-stream.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { enter, enterAlone, leave, recount } from '../../../types/queue/prefix/counting.js'
import type { LetterOrigins } from '../../../types/queue/prefix/letter-origins.js'
import { membershipBytes, NO_PROFILE, uncounted } from '../../../types/queue/prefix/membership.js'
import type { Profile } from '../../../types/queue/prefix/membership.js'
import type { Order } from '../../../types/queue/prefix/orders.js'
import type { CountedProfile } from '../../../types/queue/prefix/profiles.js'
import { inherit, INHERITED, ownSettings } from '../../../types/queue/prefix/resolve.js'
import { eachExtendedGroup } from '../../../types/stream/stream-api.js'
import { PackedStream } from '../../../types/stream/stream-api.js'
import type { Stream, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { queuesOf } from '../queues-of.js'
import {
  newOrigins,
  ordersForStrayGroups,
  ORIGINS_EFFECT_BYTES,
  overlookedSources,
  sourcesOfNewest,
  storeOrigins,
} from './letter-targets.js'
import { carryOutOrder, ordersFor } from './ordered-changes.js'

export const APPLY_COMMAND = 'XPREFIXAPPLY'

const FRAMING_BYTES = 64

/** The profile that a stream has now, which may be outdated. */
export function profileOf(ctx: CommandContext, stream: StreamValue): CountedProfile | undefined {
  const membership = membershipOf(stream)
  return membership && queuesOf(ctx.keyspace).prefixes.profiles.get(membership.profile)
}

/** The settings under which the group's next delivery will be made, also if its stream has yet to be adopted. */
export function nextPolicyOf(ctx: CommandContext, key: string, stream: StreamValue, group: StreamGroup): GroupPolicy {
  const policy = deliveryOf(group)?.policy
  if (policy === undefined || queuesOf(ctx.db).prefixes?.adoption.awaitsPass(key) !== true) return policy ?? {}
  return inherit(ownSettings(policy), prefixPolicyOf(ctx, key, group.name, stream))
}

/** The group's settings from the key's prefixes, even if the stream is not adopted yet or IDLETTL has deleted it. */
export function prefixPolicyOf(
  { db }: CommandContext,
  key: string,
  group: string,
  stream?: StreamValue,
): GroupPolicy | undefined {
  const { prefixes } = queuesOf(db)
  return prefixes?.profiles.of(key, stream && letterOriginsOf(stream))?.groups.get(group)
}

export interface Adoption {
  readonly entry: KeyEntry
  readonly profile: CountedProfile | undefined
  /** The groups to create. */
  readonly missing: readonly string[]
  /** Undefined if they stay. */
  readonly origins: LetterOrigins | undefined
  /** To carry out first. */
  readonly orders: readonly Order[]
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

/** As `adopt`, or true if it leaves an unreadable stream to a later pass, or a quarantined one to its repair. */
export function orRevisit(db: Database, key: string, adopt: () => boolean): boolean {
  const isDone = unlessCorrupt<boolean | undefined>(adopt, undefined)
  if (isDone === undefined && db.findEvenExpired(key)?.quarantined === false)
    queuesOf(db).prefixes?.adoption.revisit(key)
  return isDone ?? true
}

/** Undefined if there is nothing to do. @throws PageMiss, CorruptionError */
export function planAdoption(
  ctx: CommandContext,
  db: Database,
  key: string,
  sources: readonly string[],
): Adoption | undefined {
  const space = queuesOf(db).prefixes
  const entry = db.findEvenExpired(key)
  if (space === undefined || entry?.type !== 'stream' || key === space.adoption.orderedKey) return undefined
  const stream = entry.value as StreamValue
  const planFor = (origins: LetterOrigins | undefined): Adoption => {
    const profile = space.profiles.of(key, origins ?? letterOriginsOf(stream))
    const strays = (): Order[] =>
      origins === undefined ? [] : ordersForStrayGroups(stream, profileOf(ctx, stream), profile)
    const orders = db === ctx.db ? [...ordersFor(ctx, space, entry, profile), ...strays()] : []
    return { entry, profile, missing: missingIn(stream, profile), origins, orders }
  }
  const known = [...sources, ...overlookedSources(space, key, stream)]
  const plan = planFor(newOrigins(space, key, stream, known))
  // A replica has the same strays, and needs the effect even if it changes nothing.
  const isUnadopted = space.adoption.unadopted.has(key)
  const isWhole = plan.origins === undefined && plan.missing.length + plan.orders.length === 0
  if (isWhole && isBound(ctx, stream, plan.profile) && !isUnadopted) return undefined
  // What a producer adds is a job, whatever its fields.
  const isProduced = isUnadopted && ctx.request.argc > 0 && ctx.request.is(0, 'XADD')
  const found = isProduced ? [] : sourcesOfNewest(key, stream)
  return found.length === 0 ? plan : planFor(newOrigins(space, key, stream, [...known, ...found]))
}

function missingIn(stream: StreamValue, profile: Profile | undefined): string[] {
  return [...(profile?.groups.keys() ?? [])].filter(name => stream.group(name) === undefined)
}

export function carryOut(ctx: CommandContext, db: Database, adoption: Adoption): boolean {
  const { entry, profile, origins, orders } = adoption
  const key = entry.name
  const names = [...adoption.missing, ...orders.map(({ group }) => group)]
  const originsBytes = origins === undefined ? 0 : ORIGINS_EFFECT_BYTES + key.length
  const bytes = names.reduce(
    (sum, name) => sum + FRAMING_BYTES + name.length,
    FRAMING_BYTES + key.length + originsBytes,
  )
  if (!db.mayChange(key) || !ctx.reserveSideEffect(bytes)) return false
  // Corruption shows here, before the first change.
  if (!entry.isPacked) (entry.value as Stream).groupTable.open()
  ctx.keyspace.rows.misses.disarm()
  for (const order of orders) {
    const isDone = db.fenced(key, () => {
      const isCarriedOut = carryOutOrder(ctx, entry, order)
      recount(queuesOf(db), key, savePolicies(db, entry), ctx)
      return isCarriedOut
    })
    if (!isDone || !ctx.reserveSideEffect(bytes)) return false
  }
  const missing = orders.length === 0 ? adoption.missing : missingIn(entry.value as StreamValue, profile)
  db.fenced(key, () => {
    if (origins !== undefined) storeOrigins(ctx, db, entry, origins)
    applyProfile(ctx, db, entry, missing)
  })
  ctx.sideEffect(db.index, [APPLY_COMMAND, key, ...missing])
  return true
}

function isBound(ctx: CommandContext, stream: StreamValue, profile: CountedProfile | undefined): boolean {
  const membership = membershipOf(stream)
  if (profile !== undefined)
    return membership?.isCounted === true && profileOf(ctx, stream)?.content === profile.content
  if (membership !== undefined) return membership.profile === NO_PROFILE && stream instanceof PackedStream
  return policyOf(stream)?.settings[INHERITED] === undefined
}

/** What XPREFIXAPPLY does. @param groups to create, unless they exist */
export function applyProfile(ctx: CommandContext, db: Database, entry: KeyEntry, groups: readonly string[]): void {
  const queues = queuesOf(db)
  const key = entry.name
  let stream = entry.value as StreamValue
  const profile = queues.prefixes?.profiles.of(key, letterOriginsOf(stream))
  if (stream instanceof PackedStream && !fits(stream, profile, groups)) stream = db.promote(entry) as Stream
  const spared = [...(prefixGroupsOf(stream)?.keys() ?? [])]
  const hadGroupTtl = limitsOf(stream)?.groupttl !== undefined
  leave(queues, key, stream)
  for (const name of groups) {
    if (stream.group(name) !== undefined) continue
    stream.createGroup(name, ID_MIN, undefined)
    ctx.notify('t', 'xgroup-create', key, db)
  }
  if (stream instanceof PackedStream) bindPacked(stream, profile, ctx.nowMs)
  else bindPaged(db, key, stream as Stream, profile, ctx.nowMs)
  // No use of a group is noted without GROUPTTL, or while a prefix defines the group.
  const losesTrack = limitsOf(stream)?.groupttl === undefined || spared.some(name => !profile?.groups.has(name))
  if (hadGroupTtl && losesTrack && stream.isExtended) voidMarks(stream)
  if (profile === undefined && stream instanceof PackedStream && policiesOf(stream)?.hasOwn === false) {
    // What is left of the prefix's policies needs a timer.
    policiesOf(stream)!.makeOwn()
    queues.countOwnPolicy(1)
  }
  stream = savePolicies(db, entry)
  queues.prefixes?.adoption.removeUnadopted(key)
  ctx.wake(key, db)
  if (profile !== undefined) enter(queues, stream, profile.number)
  else if (stream instanceof PackedStream && hasOwnPolicy(stream)) enterAlone(stream)
  assert(profile === undefined || isBound(ctx, stream, profile), 'an adopted stream has the profile of its key')
  recount(queues, key, stream, { nowMs: ctx.nowMs, wake: waitKey => ctx.wake(waitKey, db) })
}

function fits(stream: PackedStream, profile: Profile | undefined, groups: readonly string[]): boolean {
  if (profile === undefined) return true
  if (stream.groupCount + groups.length > PACKED_LIMITS.groups) return false
  const sectionBytes = SECTION.MEMBERSHIP + membershipBytes(profile.queues.length, profile.totals.length > 0)
  return stream.makeRoom(groups.reduce((sum, name) => sum + GROUP.NAME + name.length, sectionBytes))
}

/** The result depends only on the stream, the profile and the time. @param profile undefined outside all prefixes */
function bindPaged(db: Database, key: string, stream: Stream, profile: Profile | undefined, nowMs: number): void {
  if (profile === undefined && policyOf(stream) === undefined) return
  const policy = queuesOf(db).ensurePolicy(key, stream)
  const settings = inherit(ownSettings(policy.settings), profile?.settings)
  if (differ(settings, policy.settings)) policy.configure(settings)
  policy.share(profile)
  for (const name of profile?.groups.keys() ?? []) {
    const group = stream.group(name)
    if (group !== undefined && policyRecordOf(group) === undefined) createGroupPolicy(group)
  }
  const bind = (group: StreamGroup): void => {
    const [delivery, defaults] = [deliveryOf(group), profile?.groups.get(group.name)]
    delivery?.bind(inherit(ownSettings(delivery.policy), defaults), policy, nowMs)
    delivery?.record.share(defaults && profile)
  }
  // Only the groups that this or an earlier prefix names can change.
  const named = new Set(profile?.groups.keys().map(name => stream.group(name)?.number))
  eachExtendedGroup(stream, bind, figures => figures.followsDefaults || named.has(figures.number))
  policy.setMembership(undefined)
  policy.noteWrite()
}

/** As bindPaged(). Leaves the stream uncounted. Call `save()` on its policies afterwards. */
function bindPacked(stream: PackedStream, profile: Profile | undefined, nowMs: number): void {
  const policies = openPolicies(stream)
  for (const group of stream.groups()) {
    const settings = profile?.groups.get(group.name)
    if (settings === undefined && !policies.has(group.name)) continue
    const isIndexed = policies.isIndexed(group) || needsIndex(settings ?? {})
    if (isIndexed || group.pendingCount > 0 || policies.hasOwn) policies.delivery(group)
  }
  policies.bind(profile, nowMs)
  policies.setMembership(uncounted(profile?.number ?? NO_PROFILE))
  if (profile === undefined && !policies.hasOwn && policies.save() && policies.isEmpty) policies.removeSection()
}

/** Writes back what has changed of a packed stream's policies, or promotes it. Returns the stream as it is then. */
export function savePolicies(db: Database, entry: KeyEntry): StreamValue {
  const stream = entry.value as StreamValue
  return stream instanceof PackedStream && policiesOf(stream)?.save() === false ? (db.promote(entry) as Stream) : stream
}
