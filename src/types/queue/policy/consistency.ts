// Checks the policies of a stream that was built from a client's bytes.

import { STREAM_ID_BYTES } from '../../../base/stream-id.js'
import { Inspection } from '../../../storage/btree/inspection.js'
import { extensionType } from '../../stream/extension-type.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { deliveryOf, policyOf, policyRecordOf } from '../accessors.js'
import { startOfFields, sliceOfEntry } from '../delivery/entry-fields.js'
import { RATE_USED, REINDEX_FROM, REWOUND_TO, TRIMMED_FROM } from '../delivery/group-delivery.js'
import { decodeRow, rowsOf } from '../jobs/job-rows.js'
import { GAP_AFTER, GAP_TO, INDEXED_TO, UNROUTED_FROM } from '../scheduler/backlog.js'
import { TREE } from '../scheduler/keys.js'
import { PLAIN_TO } from '../scheduler/plain-run.js'
import { PURGE_FROM, PURGE_TO } from '../scheduler/purges.js'
import { tenantKey } from '../scheduler/route.js'
import { verifyScheduler } from '../scheduler/scheduler-check.js'
import { decodeLimits } from '../scheduler/tenant-limits.js'
import { ageMarksOf } from './aging.js'
import type { PolicyRecord } from './policy-record.js'
import { scheduledFields } from './schedule-data.js'
import { ScheduleReceipts } from './schedule-receipts.js'
import { decodeScheduled, dueMsOf, scheduleKey, sequenceOf } from './schedule.js'

/** The IDs in a group's state. */
const POSITIONS = [
  INDEXED_TO,
  UNROUTED_FROM,
  GAP_AFTER,
  GAP_TO,
  PLAIN_TO,
  PURGE_FROM,
  PURGE_TO,
  REINDEX_FROM,
  REWOUND_TO,
  TRIMMED_FROM,
]
const TREES_BY_ID = [TREE.HOLDS, TREE.ROUTES, TREE.PAYLOADS, TREE.UNREAD, TREE.MARKS, TREE.SKIPS, TREE.STARTS]

/**
 * Decodes their items, and makes the checks of `millrace check` and of the verifying mode.
 * @param areFields whether the bytes are the fields of an entry
 * @throws any error, for what cannot be decoded
 */
export function isConsistent(stream: StreamValue, areFields: (bytes: Buffer) => boolean): boolean {
  const policy = policyOf(stream)!
  let isSound = Object.values(policy.state).every(value => typeof value === 'string' || Number.isFinite(value))
  const onFound = (_: string, isRecoverable: boolean): void => void (isSound &&= isRecoverable)
  extensionType().check(new Inspection(onFound, () => undefined), stream)
  ageMarksOf(policy)
  for (const item of policy.schedule.from()) {
    decodeScheduled(item.value)
    isSound &&= item.key.equals(scheduleKey(dueMsOf(item.key), sequenceOf(item.key)))
    isSound &&= areFields(scheduledFields(policy, item))
  }
  for (const receipt of new ScheduleReceipts(policy).all()) isSound &&= sequenceOf(receipt.token) >= 0
  for (const { key, value } of policy.jobs === undefined ? [] : rowsOf(policy.jobs)) decodeRow(key, value)
  return (
    isSound && stream.groups().every(group => policyRecordOf(group) === undefined || isSoundGroup(group, areFields))
  )
}

function hasValidCounters({ state }: PolicyRecord): boolean {
  const isValid = (name: string, value: number): boolean =>
    value >= 0 && (name === RATE_USED ? Number.isFinite : Number.isInteger)(value)
  return Object.entries(state).every(([name, value]) => typeof value === 'string' || isValid(name, value))
}

function isSoundGroup(group: StreamGroup, areFields: (bytes: Buffer) => boolean): boolean {
  const { scheduler, record } = deliveryOf(group)!
  for (const items of [scheduler.purges.all(), scheduler.weights.all()]) Array.from<unknown>(items)
  for (const { key, value } of record.tree(TREE.LIMITS).from()) {
    if (key.latin1Slice() !== tenantKey(decodeLimits(value).value)) return false
  }
  for (const tree of TREES_BY_ID) {
    for (const { key, value } of record.tree(tree).from()) {
      if (key.length !== STREAM_ID_BYTES) return false
      if (tree === TREE.PAYLOADS && !areFields(value.subarray(startOfFields(sliceOfEntry(value))))) return false
    }
  }
  verifyScheduler(group)
  const has = (name: string): boolean => record.id(name) !== undefined
  const hasPositions = POSITIONS.every(name => has(name) || record.value(name) === undefined)
  return (
    hasPositions && has(PURGE_FROM) === has(PURGE_TO) && (has(GAP_AFTER) || !has(GAP_TO)) && hasValidCounters(record)
  )
}
