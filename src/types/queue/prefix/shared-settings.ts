// A policy in pages stores its own settings, and the number of the profile that has the others.

import type { Rows } from '../../../storage/rows.js'
import type { Scalars } from '../policy/policy-codec.js'
import { differ } from './catalog.js'
import type { Profile } from './membership.js'
import { PrefixRegistry } from './prefix-registry.js'
import { inherit, INHERITED, ownSettings } from './resolve.js'

/** The setting that has the number. It is only in the stored form. */
const PROFILE = 'profile'

/** @param group undefined for the stream's policy */
function defaultsOf(profile: Profile | undefined, group: string | undefined): Scalars | undefined {
  return group === undefined ? profile?.settings : profile?.groups.get(group)
}

/** @param settings in effect. They are stored in full unless the profile gives exactly these. */
export function storedSettings(settings: Scalars, profile: Profile | undefined, group: string | undefined): Scalars {
  const defaults = defaultsOf(profile, group)
  if (profile === undefined || defaults === undefined) return settings
  const own = ownSettings(settings)
  return differ(inherit(own, defaults), settings) ? settings : { ...own, [PROFILE]: profile.number }
}

/**
 * The reverse. The profile is gone only if the stream was corrupt while the others left it; adoption then follows.
 * @throws CorruptionError
 */
export function loadSettings(
  rows: Rows,
  stored: Scalars,
  group: string | undefined,
): { readonly settings: Scalars; readonly profile: Profile | undefined } {
  if (stored[PROFILE] === undefined) return { settings: stored, profile: undefined }
  const { [PROFILE]: number, ...own } = stored
  const profile = PrefixRegistry.of(rows).profiles.get(number as number)
  const defaults = defaultsOf(profile, group)
  if (defaults === undefined) return { settings: { ...own, [INHERITED]: '' }, profile: undefined }
  return { settings: Object.keys(own).length === 0 ? defaults : inherit(own, defaults), profile }
}
