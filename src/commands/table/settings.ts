// The configuration that may affect what a write command does. Replay takes these values from the journal, so a write
// command reads them from `ctx.settings` and reads no other configuration.

import type { ConfigValues } from '../../config/config.js'

/** Directive and property, in the order in which they are journaled. Part of the format: append only. */
export const JOURNALED_SETTINGS = [
  ['stream-node-max-entries', 'streamNodeMaxEntries'],
  ['stream-node-max-bytes', 'streamNodeMaxBytes'],
  ['stream-idmp-duration', 'streamIdmpDuration'],
  ['stream-idmp-maxsize', 'streamIdmpMaxsize'],
  ['hash-max-listpack-entries', 'hashMaxListpackEntries'],
  ['hash-max-listpack-value', 'hashMaxListpackValue'],
  ['zset-max-listpack-entries', 'zsetMaxListpackEntries'],
  ['zset-max-listpack-value', 'zsetMaxListpackValue'],
  ['set-max-intset-entries', 'setMaxIntsetEntries'],
  ['string-row-max-bytes', 'stringRowMaxBytes'],
  ['hll-sparse-max-bytes', 'hllSparseMaxBytes'],
] as const

export type WriteSettings = Readonly<Pick<ConfigValues, (typeof JOURNALED_SETTINGS)[number][1] | 'protoMaxBulkLen'>>

/**
 * Settings for replay. `proto-max-bulk-len` only refuses writes, and a journaled write was accepted, so it is lifted.
 * @param base supplies the values that an older journal does not record
 */
export function replaySettings(base: WriteSettings, journaled: readonly number[] = []): WriteSettings {
  const settings = { ...base, protoMaxBulkLen: Infinity }
  for (const [i, [, property]] of JOURNALED_SETTINGS.entries()) settings[property] = journaled[i] ?? base[property]
  return settings
}
