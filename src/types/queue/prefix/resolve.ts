// Which settings a stream gets: for each option its own, or else that of the longest prefix.

import { deadLetterSuffix } from 'millrace-shared/queue-defaults'
import { deadLetterKey, isDeadLetterKey } from '../../../base/dead-letter-key.js'
import { needsIndex, TENANT_SETTINGS, usesDefaultTarget, weightsOf } from '../delivery/group-policy.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { Scalars } from '../policy/policy-codec.js'
import type { Catalog } from './catalog.js'

/**
 * The setting that lists the names of the inherited ones. Every policy under a prefix has it, so a prefix group without
 * options still retries what is nacked.
 */
export const INHERITED = 'inherited'
/** The setting that keeps, as JSON, the own ones that inheritance has left without effect for now. */
const DORMANT = 'dormant'

export function ownSettings(settings: Scalars = {}): Scalars {
  const inherited = [INHERITED, DORMANT, ...String(settings[INHERITED] ?? '').split(' ')]
  const own = Object.fromEntries(Object.entries(settings).filter(([name]) => !inherited.includes(name)))
  return DORMANT in settings ? { ...own, ...(JSON.parse(String(settings[DORMANT])) as Scalars) } : own
}

/** The settings in effect. @param defaults undefined outside all prefixes */
export function inherit(own: Scalars, defaults: Scalars | undefined): Scalars {
  const settings: Record<string, number | string> = { ...defaults, ...own }
  const policy: GroupPolicy = settings
  const unusable = [
    ...(policy.fairBy === undefined ? [...TENANT_SETTINGS, 'weights'] : []),
    ...(policy.orderBy === undefined || needsIndex(policy) ? ['lookAhead'] : []),
    INHERITED,
  ]
  for (const name of unusable) delete settings[name]
  const names = Object.keys(settings).filter(name => !(name in own))
  const dormant = unusable.filter(name => name in own).map(name => [name, own[name]])
  if (dormant.length > 0) settings[DORMANT] = JSON.stringify(Object.fromEntries(dormant))
  return defaults === undefined ? settings : { ...settings, [INHERITED]: names.sort().join(' ') }
}

/** What nested prefixes give a group: the longer one wins, for each option and each weight. Every pause holds. */
export function overlay(outer: GroupPolicy = {}, inner: GroupPolicy): GroupPolicy {
  const merged = { ...outer, ...inner }
  if (outer.pausedUntil !== undefined) merged.pausedUntil = Math.max(outer.pausedUntil, inner.pausedUntil ?? 0)
  if (outer.weights !== undefined && inner.weights !== undefined) {
    merged.weights = JSON.stringify([...new Map([...weightsOf(outer), ...weightsOf(inner)])])
  }
  return merged
}

/** Whether a prefix group with these settings writes dead letters to `key`. */
export function isLetterTarget({ stamp }: Catalog, { deadLetter }: GroupPolicy, key: string): boolean {
  return deadLetter === key || (stamp > 0 && deadLetter !== undefined && isDeadLetterKey(deadLetter, key))
}

/**
 * The dead-letter stream of a group of the stream `key`. Under a cluster's definitions, each slot has its own.
 */
export function letterTargetOf(
  db: { readonly isCluster: boolean; readonly prefixes: { readonly catalog: Catalog } | undefined },
  key: string,
  policy: GroupPolicy = {},
): string | undefined {
  if (usesDefaultTarget(policy)) return key + deadLetterSuffix(key, db.isCluster)
  const { deadLetter } = policy
  if (deadLetter === undefined || !db.prefixes?.catalog.stamp) return deadLetter
  return 'deadLetter' in ownSettings(policy) ? deadLetter : deadLetterKey(deadLetter, key)
}
