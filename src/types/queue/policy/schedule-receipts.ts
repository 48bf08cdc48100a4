// The tokens that XSCHEDULE gave for idempotent IDs and for the dates that have run, by digest and by expiry.
// Layout: docs/format/policy.md.

import { createHash } from 'node:crypto'
import { CorruptionError } from '../../../base/errors.js'
import { getU48 } from '../../../storage/row.js'
import { keyOf, numberKey } from '../scheduler/keys.js'
import type { Item, ItemTree } from './item-tree.js'
import type { PolicyRecord } from './policy-record.js'
import { TIME_MS_MAX } from './timer-index.js'

export const RECEIPT_DIGEST_BYTES = 16
const TIME_BYTES = 6
const VALUE_BYTES = 18
/** An expired receipt stays this long, so that the timer removes many at once. */
const FORGET_DELAY_MS = 1000

export interface Receipt {
  readonly digest: Buffer
  /** The key of the scheduled entry. */
  readonly token: Buffer
  /** The first Unix ms at which it no longer counts. */
  readonly expiryMs: number
}

export function receiptDigest(producer: Buffer, id: Buffer): Buffer {
  const length = Buffer.allocUnsafe(4)
  length.writeUInt32BE(producer.length)
  return createHash('sha256').update(length).update(producer).update(id).digest().subarray(0, RECEIPT_DIGEST_BYTES)
}

function withTime(unixMs: number, rest: Buffer): Buffer {
  return Buffer.concat([keyOf(numberKey(unixMs)), rest])
}

function receiptOf({ key, value }: Item): Receipt {
  if (value.length !== VALUE_BYTES) throw new CorruptionError(`a receipt of XSCHEDULE has ${value.length} bytes`)
  return { digest: key, token: value.subarray(TIME_BYTES), expiryMs: getU48(value, 0) }
}

function forgetMsOf(expiryMs: number): number {
  return Math.min(expiryMs + FORGET_DELAY_MS, TIME_MS_MAX)
}

/** A view of a stream's policy record. */
export class ScheduleReceipts {
  readonly #record: PolicyRecord
  readonly #byDigest: ItemTree
  readonly #byExpiry: ItemTree

  constructor(record: PolicyRecord) {
    this.#record = record
    this.#byDigest = record.tree(1)
    this.#byExpiry = record.tree(2)
  }

  /** Also one that has expired. */
  get(digest: Buffer): Receipt | undefined {
    const value = this.#byDigest.get(digest)
    return value && receiptOf({ key: digest, value })
  }

  *all(): Generator<Receipt> {
    for (const item of this.#byDigest.from()) yield receiptOf(item)
  }

  set({ digest, token, expiryMs }: Receipt): void {
    const old = this.get(digest)
    if (old !== undefined && old.expiryMs !== expiryMs) this.#byExpiry.delete(withTime(old.expiryMs, digest))
    this.#byDigest.set(digest, withTime(expiryMs, token))
    this.#byExpiry.set(withTime(expiryMs, digest))
    this.#record.wakeAt(forgetMsOf(expiryMs))
  }

  /** How many never expire. */
  get lastingCount(): number {
    return this.#byExpiry.count - this.#byExpiry.rank(withTime(TIME_MS_MAX, Buffer.alloc(0)))
  }

  /** When the timer should remove some, in Unix ms; Infinity when there are none. */
  get nextForgetMs(): number {
    const first = this.#byExpiry.first()
    return first === undefined ? Infinity : forgetMsOf(getU48(first.key, 0))
  }

  /** The digests of the first `countMax` receipts in order of expiry that have expired at `nowMs`. */
  expired(nowMs: number, countMax: number): Buffer[] {
    const digests: Buffer[] = []
    for (const { key } of this.#byExpiry.from()) {
      if (digests.length === countMax || getU48(key, 0) > nowMs) break
      digests.push(key.subarray(TIME_BYTES))
    }
    return digests
  }

  preload(digest: Buffer): void {
    this.#byDigest.preload(digest)
  }

  /** Removes the `count` that expire first. */
  forgetFirst(count: number): void {
    const digests = this.expired(Infinity, count)
    for (const digest of digests) this.#byDigest.delete(digest)
    this.#byExpiry.dropFirst(digests.length)
  }
}
