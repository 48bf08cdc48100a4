// Decides which origins a dead-letter stream under a prefix stores, and journals them. Only a primary does, so a
// replayed adoption gives the profile that it gave the first time.

import { unlessCorrupt } from '../../../base/errors.js'
import { ID_MAX, ID_MIN, isZeroId } from '../../../base/stream-id.js'
import type { Database, KeyEntry } from '../../../keyspace/keyspace.js'
import { deliveryOf, letterOriginsOf, membershipOf, policyRecordOf } from '../../../types/queue/accessors.js'
import { encodePolicy } from '../../../types/queue/policy/policy-codec.js'
import { PREFIX_BYTES_MAX } from '../../../types/queue/prefix/catalog.js'
import {
  closestTo,
  HOLDS_LETTERS,
  LETTERS_EXPECTED_FROM,
  LETTERS_FROM,
  namedSourceOf,
  originOf,
} from '../../../types/queue/prefix/letter-origins.js'
import type { LetterOrigins } from '../../../types/queue/prefix/letter-origins.js'
import { NO_PROFILE } from '../../../types/queue/prefix/membership.js'
import type { Profile } from '../../../types/queue/prefix/membership.js'
import type { Order } from '../../../types/queue/prefix/orders.js'
import type { PrefixSpace } from '../../../types/queue/prefix/prefix-space.js'
import { ownSettings } from '../../../types/queue/prefix/resolve.js'
import type { Stream, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { headersOf } from '../delivery/letter-header.js'
import type { LetterHeader } from '../delivery/letter-header.js'
import { queuesOf } from '../queues-of.js'

/** An upper bound for what storeOrigins() journals, without the key. Origins are encoded in UTF-8. */
export const ORIGINS_EFFECT_BYTES = 4 * PREFIX_BYTES_MAX + 1024

/** The keys that a letter has been through, as far as a prefix can tell them apart. */
export function sourcesOf(headers: readonly LetterHeader[]): string[] {
  return headers.map(({ stream }) => stream.latin1Slice(0, Math.min(stream.length, PREFIX_BYTES_MAX)))
}

/**
 * The sources of the stream's newest entry, if that is a letter and no job of a prefix group. It tells of letters
 * that were restored, or written before the prefix was defined. @throws PageMiss
 */
export function sourcesOfNewest(key: string, stream: StreamValue): string[] {
  return unlessCorrupt(() => {
    const newest = stream.range(ID_MIN, ID_MAX, 1, 'backwards').first()
    const headers = newest === undefined ? [] : headersOf(newest)
    if (headers.length === 0 || headers[0].stream.latin1Slice() === key) return []
    const isAdopted = (membershipOf(stream)?.profile ?? NO_PROFILE) !== NO_PROFILE
    const group = isAdopted ? stream.group(headers[0].group.latin1Slice()) : undefined
    const isJob = group !== undefined && policyRecordOf(group)?.value(HOLDS_LETTERS) === undefined
    return isJob ? [] : sourcesOf(headers)
  }, [])
}

/**
 * The source of a default dead-letter stream that inherits from a prefix although it has that source's letters. A
 * client or an earlier release has written those. @throws PageMiss
 */
export function overlookedSources(space: PrefixSpace, key: string, stream: StreamValue): string[] {
  const source = namedSourceOf(key)
  if (source === undefined) return []
  const stored = letterOriginsOf(stream)
  const { profiles } = space
  if (profiles.of(key, stored) === profiles.of(key, { ...stored, [LETTERS_FROM]: originOf(key, source) })) return []
  return unlessCorrupt(() => {
    const newest = stream.range(ID_MIN, ID_MAX, 1, 'backwards').first()
    return newest !== undefined && headersOf(newest).at(0)?.stream.latin1Slice() === source ? [source] : []
  }, [])
}

/**
 * The origins that the stream should store; undefined if it does.
 * @param sources of the letters that it has, or gets now
 */
export function newOrigins(
  space: PrefixSpace,
  key: string,
  stream: StreamValue,
  sources: readonly string[],
): LetterOrigins | undefined {
  const stored = letterOriginsOf(stream)
  const expected = space.expectedOrigin(key)
  const shared = sources
    .map(source => originOf(key, source.slice(0, PREFIX_BYTES_MAX)))
    .filter(origin => space.sharesPrefix(key, origin))
  const from = closestTo(key, [stored[LETTERS_FROM], ...shared, sources.length > 0 ? expected : undefined])
  if (from === stored[LETTERS_FROM] && expected === stored[LETTERS_EXPECTED_FROM]) return undefined
  return { [LETTERS_FROM]: from, [LETTERS_EXPECTED_FROM]: expected }
}

/**
 * The orders that destroy the groups which a stream inherited before it turned out to be for letters, if nothing has
 * used them. Nobody would read such a group, and it would hold the letters' retention back. @throws PageMiss
 */
export function ordersForStrayGroups(
  stream: StreamValue,
  before: Profile | undefined,
  after: Profile | undefined,
): Order[] {
  const isUnused = (name: string): boolean => {
    const group = stream.group(name)
    if (group === undefined || !isZeroId(group.lastDeliveredId) || group.consumerCount > 0) return false
    return Object.keys(ownSettings(deliveryOf(group)?.policy)).length === 0
  }
  const beginsWithNoJob = (): boolean => {
    const oldest = stream.range(ID_MIN, ID_MAX, 1).first()
    return oldest === undefined || headersOf(oldest).length > 0
  }
  const names = [...(before?.groups.keys() ?? [])].filter(name => after?.groups.has(name) !== true && isUnused(name))
  if (names.length === 0 || !unlessCorrupt(beginsWithNoJob, false)) return []
  return names.map(group => ({ serial: 0, kind: 'destroy', prefix: '', group }))
}

/** Does what the effect that it journals does. The stream must be adopted afterwards. */
export function storeOrigins(ctx: CommandContext, db: Database, entry: KeyEntry, origins: LetterOrigins): void {
  const stream = (entry.isPacked ? db.promote(entry) : entry.value) as Stream
  const policy = queuesOf(db).ensurePolicy(entry.name, stream)
  const state: Record<string, string | number> = {}
  for (const name of [LETTERS_FROM, LETTERS_EXPECTED_FROM] as const) {
    policy.setValue(name, origins[name])
    // The effect cannot remove a value, but a counter of 0 stands for none.
    state[name] = origins[name] ?? 0
  }
  const part = encodePolicy({ settings: policy.settings, state, roots: [], dueMs: Infinity })
  ctx.sideEffect(db.index, ['XIMPORT', entry.name, 'POLICY', part])
}
