// Offline conversion of a shard's watermarks: 192 fields to packed-v1, v1 to v2, and v2 back to v1 for a downgrade.

import type { RedisClient } from '../common/redis-client.js'
import { isSameLane } from './lane.js'
import type { LaneWatermark } from './lane.js'
import { CorruptWatermark } from './mailbox-error.js'
import { MailboxKeys } from './mailbox-keys.js'
import { runScript, textOf } from './mailbox-scripts.js'
import { checkOptions } from './options.js'
import { placeOf, RedisWatermarks } from './redis-watermarks.js'
import { decodeBlob } from './watermark-blob.js'
import type { WatermarkLayout } from './watermark-blob.js'

export interface Conversion {
  readonly shard: number
  readonly from: WatermarkLayout | 'legacy-192'
  readonly to: WatermarkLayout
  readonly epoch: number
  readonly lanes: readonly (LaneWatermark | undefined)[]
  readonly blobBytes: number
  /** False after a dry run, and when the shard had the layout already. */
  readonly hasWritten: boolean
}

/** @throws NotFenced, CorruptWatermark, LegacyLayout (192 fields to v2), ShardNotOpen; then nothing has changed */
export async function convertWatermarks(
  client: RedisClient,
  shard: number,
  to: WatermarkLayout,
  options: { readonly dryRun: boolean; readonly keyPrefix?: string },
): Promise<Conversion> {
  checkOptions(options, ['dryRun', 'keyPrefix'])
  const keys = new MailboxKeys(options.keyPrefix)
  const call = {
    script: 'convert_watermarks',
    keys: [keys.registry(shard), keys.watermarks(shard)],
    args: [to, options.dryRun ? 1 : 0],
  } as const
  const reply = (await runScript(client, call, placeOf(shard), CorruptWatermark)) as Buffer[]
  const from = textOf(reply[0]) as Conversion['from']
  const lanes = decodeBlob(reply[3], to, placeOf(shard))
  const hasWritten = !options.dryRun && from !== to
  if (hasWritten) {
    // Read it once more, as an owner will.
    const after = await new RedisWatermarks(client, keys).read(shard)
    if (after.layout !== to || !lanes.every((lane, i) => isSameLane(lane, after.lanes[i]))) {
      throw new CorruptWatermark(`${placeOf(shard)}: the converted watermarks read differently`)
    }
  }
  return { shard, from, to, epoch: Number(textOf(reply[2])), lanes, blobBytes: reply[3].length, hasWritten }
}
