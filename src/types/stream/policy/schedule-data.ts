// Keeps the fields of scheduled entries out of the tree that is sorted by due time, where each insert would rewrite
// its neighbours. They are appended to one of a few buckets, each for a span of due times. So they are written once,
// and the entries of a page leave at about the same time. Layout: docs/format/policy.md.
//
// Whether an entry's fields are inline is local: it is not journaled, and a replica may decide otherwise.

import { CorruptionError } from '../../../base/errors.js'
import { getU48, putU48 } from '../../../storage/row.js'
import type { Item, ItemTree } from './item-tree.js'
import { decodeScheduled, firstDueMsOf, scheduleKey, sequenceOf, tokenOf, waitBytesOf } from './schedule.js'

export const SCHEDULE_TREE = { ENTRIES: 0, NAMES: 3, MOVED_TOKENS: 4, DATA: 9 } as const

/** Stands in place of the fields of an unnamed entry. The bucket spans 2 ** SPAN_BITS ms. */
const REFERENCE = { MARK: 0x52, SPAN_BITS: 1, FIELD_BYTES: 2, BYTES: 6 } as const
const DATA_KEY = { BUCKET_MS: 0, SEQUENCE: 6, FIRST_DUE_MS: 12, BYTES: 18 } as const
/** There are 16 buckets between a delay and its double. */
const BUCKET_BITS = 4
/** Below any of these, a second tree costs more than it saves. */
export const SEPARATE_FROM = { entries: 64, bytes: 128, delayMs: 1000 } as const

export interface ScheduleTrees {
  readonly schedule: ItemTree
  readonly scheduleData: ItemTree
}

/** -1 if the fields are inline. */
function referenceAt(value: Buffer): number {
  const at = waitBytesOf(value)
  if (value[at] !== REFERENCE.MARK) return -1
  if (value.length !== at + REFERENCE.BYTES) throw new CorruptionError('a scheduled entry has a malformed reference')
  return at
}

/** The key of the entry's fields in the data tree. Undefined if they are inline. @throws CorruptionError */
export function dataKeyOf(item: Item): Buffer | undefined {
  const at = referenceAt(item.value)
  if (at < 0) return undefined
  const firstDueMs = firstDueMsOf(item)
  const key = Buffer.allocUnsafe(DATA_KEY.BYTES)
  putU48(key, DATA_KEY.BUCKET_MS, firstDueMs - (firstDueMs % 2 ** item.value[at + REFERENCE.SPAN_BITS]))
  putU48(key, DATA_KEY.SEQUENCE, sequenceOf(item.key))
  putU48(key, DATA_KEY.FIRST_DUE_MS, firstDueMs)
  return key
}

/** The first token of the entry whose fields have this key. */
export function tokenOfData(key: Buffer): Buffer {
  return scheduleKey(getU48(key, DATA_KEY.FIRST_DUE_MS), getU48(key, DATA_KEY.SEQUENCE))
}

/** The length that the entry's value has with its fields inline. Reads no page. */
export function scheduledBytes({ value }: Item): number {
  const at = referenceAt(value)
  return at < 0 ? value.length : at + value.readUInt32BE(at + REFERENCE.FIELD_BYTES)
}

/** The fields of an item of the schedule, as a RESP array. @throws PageMiss, CorruptionError */
export function scheduledFields(policy: ScheduleTrees, item: Item): Buffer {
  const key = dataKeyOf(item)
  const fields = key === undefined ? decodeScheduled(item.value).body : policy.scheduleData.get(key)
  if (fields === undefined) throw new CorruptionError(`the fields of scheduled entry ${tokenOf(item.key)} are missing`)
  return fields
}

/** The item with its fields inline. @throws PageMiss, CorruptionError */
export function inlined(policy: ScheduleTrees, item: Item): Item {
  const at = referenceAt(item.value)
  if (at < 0) return item
  return { key: item.key, value: Buffer.concat([item.value.subarray(0, at), scheduledFields(policy, item)]) }
}

/**
 * Stores the fields of a new unnamed entry apart, if that pays. If so, returns the value for the schedule.
 * @throws PageMiss, CorruptionError before any change
 */
export function separateFields(policy: ScheduleTrees, { key, value }: Item, delayMs: number): Buffer | undefined {
  const { schedule } = policy
  const at = waitBytesOf(value)
  const bytes = value.length - at
  if (!schedule.isPaged || schedule.count < SEPARATE_FROM.entries) return undefined
  if (bytes < SEPARATE_FROM.bytes || delayMs < SEPARATE_FROM.delayMs) return undefined
  const reference = Buffer.allocUnsafe(at + REFERENCE.BYTES)
  for (let i = 0; i < at; i++) reference[i] = value[i]
  reference[at] = REFERENCE.MARK
  reference[at + REFERENCE.SPAN_BITS] = Math.floor(Math.log2(delayMs)) - BUCKET_BITS
  reference.writeUInt32BE(bytes, at + REFERENCE.FIELD_BYTES)
  // Only XCFGRESTORE can have given two entries the same first token.
  return policy.scheduleData.append(dataKeyOf({ key, value: reference })!, value.subarray(at)) ? reference : undefined
}

/** The first of a schedule's `items`, up to the one whose fields reach `bytesMax`. */
export function withinBytes(items: Item[], bytesMax: number): Item[] {
  let bytes = 0
  const last = items.findIndex(item => (bytes += scheduledBytes(item)) >= bytesMax)
  return last < 0 ? items : items.slice(0, last + 1)
}
