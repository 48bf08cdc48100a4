// Keeps the fields of scheduled entries out of the tree that is sorted by due time, where each insert would rewrite
// its neighbours. They are appended to one of a few buckets, each for a span of due times. So they are written once,
// and the entries of a page leave at about the same time. Layout: docs/format/policy.md.
//
// Whether an entry's fields are inline is local: it is not journaled, and a replica may decide otherwise.

import { CorruptionError } from '../../../base/errors.js'
import { getU48, putU48 } from '../../../storage/row.js'
import type { Item, ItemTree } from './item-tree.js'
import {
  decodeScheduled,
  DUE_BYTES,
  dueMsOf,
  firstDueMsOf,
  scheduleKey,
  sequenceOf,
  tokenOf,
  waitBytesOf,
} from './schedule.js'

export const SCHEDULE_TREE = { ENTRIES: 0, NAMES: 3, MOVED_TOKENS: 4, DATA: 9 } as const

/** Stands in place of the fields of an unnamed entry. */
const REFERENCE = { MARK: 0x52, BUCKET: 1, FIELD_BYTES: 3, BYTES: 7 } as const
const DATA_KEY = { BUCKET: 0, SEQUENCE: 2, FIRST_DUE_MS: 8, BYTES: 14 } as const
/** A bucket spans the due times of at most about this share of the entries. */
const BUCKET_SHARE = 1 / 64
/** The buckets for spans of one length. It is a prime, so that round times fall into different ones. */
const BUCKETS_PER_LENGTH = 251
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
  const key = Buffer.allocUnsafe(DATA_KEY.BYTES)
  key.writeUInt16BE(item.value.readUInt16BE(at + REFERENCE.BUCKET), DATA_KEY.BUCKET)
  putU48(key, DATA_KEY.SEQUENCE, sequenceOf(item.key))
  putU48(key, DATA_KEY.FIRST_DUE_MS, firstDueMsOf(item))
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

/** A separator is a key that may be cut short. */
function separatorMs(separator: Buffer): number {
  let ms = 0
  for (let i = 0; i < DUE_BYTES; i++) ms = ms * 256 + (i < separator.length ? separator[i] : 0)
  return ms
}

/**
 * The span of a bucket follows from how densely the entries lie around `key`, so the buckets are few and small whether
 * the due times cover a minute or a year. Any bucket would be correct.
 */
function bucketOf(schedule: ItemTree, key: Buffer): number {
  const near = schedule.extentNear(key)
  if (near === undefined) return 0
  const msPerEntry = (separatorMs(near.to) - separatorMs(near.from)) / near.count
  const spanBits = Math.floor(Math.log2(Math.max(msPerEntry * schedule.count * BUCKET_SHARE, 1)))
  return spanBits * BUCKETS_PER_LENGTH + (Math.floor(dueMsOf(key) / 2 ** spanBits) % BUCKETS_PER_LENGTH)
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
  reference.writeUInt16BE(bucketOf(schedule, key), at + REFERENCE.BUCKET)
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
