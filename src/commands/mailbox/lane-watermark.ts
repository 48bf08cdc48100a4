// Reads the watermarks that the mailbox library's scripts keep, in `packed-v1` or `packed-v2` (docs/format/mailbox.md).
// It refuses what lua/mailbox/_watermark.lua refuses.

import { ReplyError } from '../../base/errors.js'
import { hashAt } from '../hash/hash-store.js'
import type { CommandContext } from '../table/context.js'
import { NO_OFFSET } from './mailbox-arguments.js'
import { numberAt, textOf } from './mailbox-state.js'

export const LANES = 64
const LANE = { PRESENCE: 0, W: 1, FLOOR: 7, RECOMPUTED: 13, BYTES: 19 } as const
const EPOCH = /^[1-9]\d{0,4}$/

export interface LaneWatermark {
  readonly epoch: number
  /** NO_OFFSET for an empty lane. */
  readonly offset: number
}

/** @throws ReplyError MBXNOTOPEN, MBXWATERMARK, WRONGTYPE */
export function laneWatermark(ctx: CommandContext, key: string, lane: number): LaneWatermark {
  const hash = hashAt(ctx, key)
  if (hash === undefined) throw new ReplyError('MBXNOTOPEN the shard has no watermarks yet')
  if (hash.count !== 3) throw corrupt(`the hash has ${hash.count} fields, not 3`)
  const layout = textOf(hash, 'wm_layout')
  const epoch = textOf(hash, 'wm_epoch') ?? ''
  const blob = textOf(hash, 'wm_blob') ?? ''
  if (layout !== 'packed-v2' && layout !== 'packed-v1') throw corrupt('wm_layout is unknown')
  if (!EPOCH.test(epoch) || Number(epoch) > 0xffff) throw corrupt('wm_epoch is no epoch')
  if (layout === 'packed-v2' && blob.length === LANE.BYTES) return { epoch: Number(epoch), offset: offsetAt(blob, 0) }
  if (blob.length !== LANES * LANE.BYTES) throw corrupt(`wm_blob of ${layout} has another length`)
  const offsets = Array.from({ length: LANES }, (_, i) => offsetAt(blob, i * LANE.BYTES))
  return { epoch: Number(epoch), offset: offsets[lane] }
}

function offsetAt(blob: string, at: number): number {
  const presence = blob.charCodeAt(at + LANE.PRESENCE)
  const offset = numberAt(blob, at + LANE.W)
  const isSound = offset === numberAt(blob, at + LANE.RECOMPUTED) && offset >= numberAt(blob, at + LANE.FLOOR)
  if (isSound && presence === 1) return offset
  if (isSound && presence === 0 && offset === 0) return NO_OFFSET
  throw corrupt(`the record of lane ${at / LANE.BYTES} is damaged`)
}

function corrupt(reason: string): ReplyError {
  return new ReplyError(`MBXWATERMARK ${reason}`)
}
