// Watermarks as the scripts store them.

import { encodeLane } from '../../../src/mailbox/lane.js'
import type { LaneWatermark } from '../../../src/mailbox/lane.js'
import type { WatermarkLayout } from '../../../src/mailbox/watermark-blob.js'

export function encodeBlob(lanes: readonly (LaneWatermark | undefined)[], layout: WatermarkLayout): Buffer {
  const records = lanes.map(encodeLane)
  const uniform = layout === 'packed-v2' && records.every(record => record.equals(records[0]))
  return uniform ? records[0] : Buffer.concat(records)
}
