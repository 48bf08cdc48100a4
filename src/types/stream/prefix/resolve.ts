// Which settings a stream gets: for each option its own, or else that of the longest prefix.

import { deadLetterKey, isDeadLetterKey } from '../../../base/dead-letter-key.js'
import { needsIndex } from '../delivery/group-policy.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { Scalars } from '../policy/policy-codec.js'
import type { Catalog } from './catalog.js'

/**
 * The setting that lists the names of the inherited ones. Every policy under a prefix has it, so a prefix group without
 * options still retries what is nacked.
 */
export const INHERITED = 'inherited'

export function ownSettings(settings: Scalars = {}): Scalars {
  const inherited = [INHERITED, ...String(settings[INHERITED] ?? '').split(' ')]
  return Object.fromEntries(Object.entries(settings).filter(([name]) => !inherited.includes(name)))
}

export function hasOwnSettings(settings: Scalars): boolean {
  return Object.keys(ownSettings(settings)).length > 0
}

/** The settings in effect. @param defaults undefined outside all prefixes */
export function inherit(own: Scalars, defaults: Scalars | undefined): Scalars {
  const settings: Record<string, number | string> = { ...defaults, ...own }
  const policy: GroupPolicy = settings
  const unusable = [
    ...(policy.fairBy === undefined ? ['maxPendingPer', 'ratePer', 'ratePerMs', 'weights'] : []),
    ...(policy.orderBy === undefined || needsIndex(policy) ? ['lookAhead'] : []),
    INHERITED,
  ]
  for (const name of unusable) delete settings[name]
  if (defaults === undefined) return settings
  const names = Object.keys(settings).filter(name => !(name in own))
  return { ...settings, [INHERITED]: names.sort().join(' ') }
}

/** Whether a prefix group with these settings writes dead letters to `key`. */
export function isLetterTarget({ stamp }: Catalog, { deadLetter }: GroupPolicy, key: string): boolean {
  return deadLetter === key || (stamp > 0 && deadLetter !== undefined && isDeadLetterKey(deadLetter, key))
}

/** The dead-letter stream of a group of the stream `key`. Under a cluster's definitions, each slot has its own. */
export function letterTargetOf(
  db: { readonly prefixes: { readonly catalog: Catalog } | undefined },
  key: string,
  policy: GroupPolicy = {},
): string | undefined {
  const { deadLetter } = policy
  if (deadLetter === undefined || !db.prefixes?.catalog.stamp) return deadLetter
  return 'deadLetter' in ownSettings(policy) ? deadLetter : deadLetterKey(deadLetter, key)
}
