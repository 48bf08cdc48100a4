// Watermarks as the scripts store them.

import { LANE_BYTES } from '../../../src/mailbox/lane.js'
import type { LaneWatermark } from '../../../src/mailbox/lane.js'
import { Malformed } from '../../../src/mailbox/mailbox-error.js'
import { LOG_OFFSET_MAX } from '../../../src/mailbox/mailbox-seq.js'
import type { WatermarkLayout } from '../../../src/mailbox/watermark-blob.js'

export function encodeLane(lane: LaneWatermark | undefined): Buffer {
  const bytes = Buffer.alloc(LANE_BYTES)
  if (lane === undefined) return bytes
  if (lane.w > LOG_OFFSET_MAX || lane.floor > lane.w || lane.floor < 0 || !Number.isSafeInteger(lane.w + lane.floor)) {
    throw new Malformed(`no lane can hold W ${lane.w} with W_floor ${lane.floor}`)
  }
  bytes[0] = 1
  for (const [i, offset] of [lane.w, lane.floor, lane.w].entries()) bytes.writeUIntBE(offset, 1 + 6 * i, 6)
  return bytes
}

export function encodeBlob(lanes: readonly (LaneWatermark | undefined)[], layout: WatermarkLayout): Buffer {
  const records = lanes.map(encodeLane)
  const uniform = layout === 'packed-v2' && records.every(record => record.equals(records[0]))
  return uniform ? records[0] : Buffer.concat(records)
}
