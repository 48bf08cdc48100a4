// The watermarks of a shard, in `packed-v1` or `packed-v2` (docs/format/mailbox.md). The mailbox library's scripts keep
// the same hash, and this module refuses what client/lua/mailbox/_watermark.lua refuses.

import { assert } from '../../base/assert.js'
import { ReplyError } from '../../base/errors.js'
import type { ReadableHash } from '../../types/hash/unexpired-hash.js'
import { setFields } from '../shared/set-fields.js'
import type { CommandContext } from '../table/context.js'
import { NO_OFFSET } from './mailbox-arguments.js'
import { numberAt, textOf } from './mailbox-state.js'

export const LANES = 64
const LANE = { PRESENCE: 0, W: 1, FLOOR: 7, RECOMPUTED: 13, BYTES: 19 } as const
const OFFSET_BYTES = 6
const EPOCH = /^[1-9]\d{0,4}$/
const record = Buffer.alloc(LANE.BYTES)

export class Watermarks {
  readonly epoch: number
  /** The watermark of each lane, or a single watermark for all lanes. */
  readonly #offsets: number[] = []
  readonly #blob: Buffer

  /** @throws ReplyError MBXNOTOPEN, MBXWATERMARK */
  constructor(hash: ReadableHash | undefined) {
    if (hash === undefined) throw new ReplyError('MBXNOTOPEN the shard has no watermarks yet')
    if (hash.count !== 3) throw corrupt(`the hash has ${hash.count} fields, not 3`)
    const layout = textOf(hash, 'wm_layout')
    const epoch = textOf(hash, 'wm_epoch') ?? ''
    const blob = Buffer.from(textOf(hash, 'wm_blob') ?? '', 'latin1')
    if (layout !== 'packed-v2' && layout !== 'packed-v1') throw corrupt('wm_layout is unknown')
    if (!EPOCH.test(epoch) || Number(epoch) > 0xffff) throw corrupt('wm_epoch is no epoch')
    if (blob.length !== LANES * LANE.BYTES && (layout === 'packed-v1' || blob.length !== LANE.BYTES)) {
      throw corrupt(`wm_blob of ${layout} has another length`)
    }
    this.epoch = Number(epoch)
    this.#blob = blob
    for (let at = 0; at < blob.length; at += LANE.BYTES) this.#offsets.push(offsetAt(blob, at))
  }

  /** @throws ReplyError unless the shard is in this epoch */
  requireEpoch(epoch: number): void {
    if (this.epoch > epoch) throw new ReplyError(`MBXFENCED epoch ${epoch} is over, the shard is in ${this.epoch}`)
    if (this.epoch < epoch) throw new ReplyError(`MBXNOTOPEN epoch ${epoch} is not open, the shard is in ${this.epoch}`)
  }

  /** NO_OFFSET for an empty lane. */
  offsetOf(lane: number): number {
    return this.#offsets[this.#offsets.length === 1 ? 0 : lane]
  }

  get lowest(): number {
    return this.#offsets.reduce((lowest, offset) => Math.min(lowest, offset))
  }

  /** Whether all lanes have the same watermark and floor. */
  get isUniform(): boolean {
    const blob = this.#blob
    // All lane records are equal exactly if the blob equals itself shifted by one record.
    return blob.length === LANE.BYTES || blob.subarray(LANE.BYTES).equals(blob.subarray(0, -LANE.BYTES))
  }

  /** Stores that uniform lanes have advanced over the log records from offset `first` to `last`. */
  advance(ctx: CommandContext, key: string, first: number, last: number): void {
    assert(this.isUniform && first > this.offsetOf(0), 'all lanes advance from one watermark')
    const floor = this.offsetOf(0) === NO_OFFSET ? first : numberAt(this.#blob, LANE.FLOOR)
    record[LANE.PRESENCE] = 1
    record.writeUIntBE(last, LANE.W, OFFSET_BYTES)
    record.writeUIntBE(floor, LANE.FLOOR, OFFSET_BYTES)
    record.writeUIntBE(last, LANE.RECOMPUTED, OFFSET_BYTES)
    setFields(ctx, key, ['wm_layout', 'wm_blob'], ['packed-v2', record.latin1Slice()])
  }
}

function offsetAt(blob: Buffer, at: number): number {
  const presence = blob[at + LANE.PRESENCE]
  const offset = numberAt(blob, at + LANE.W)
  const isSound = offset === numberAt(blob, at + LANE.RECOMPUTED) && offset >= numberAt(blob, at + LANE.FLOOR)
  if (isSound && presence === 1) return offset
  if (isSound && presence === 0 && offset === 0) return NO_OFFSET
  throw corrupt(`the record of lane ${at / LANE.BYTES} is damaged`)
}

function corrupt(reason: string): ReplyError {
  return new ReplyError(`MBXWATERMARK ${reason}`)
}
