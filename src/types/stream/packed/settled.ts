// Tells from the bytes of a packed stream whether it has unfinished work, without a cursor for it or its groups.

import { StoredWork } from '../../../storage/packed/block-format.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import {
  compareWith,
  EXTENSION,
  GROUP,
  groupsOffset,
  hasSection,
  HEADER,
  headerField,
  INDEX,
  nodesOffset,
  readId,
  sectionOffset,
} from './layout.js'
import { entryTable, sealedCount } from './sealed-section.js'

export function groupCountOf(record: PackedRecord): number {
  return headerField(record, HEADER.GROUPS)
}

export function workOf(record: PackedRecord): StoredWork {
  if (!isSettled(record)) return StoredWork.Unknown
  return groupCountOf(record) === 0 ? StoredWork.NoGroups : StoredWork.Settled
}

/** No group has an unread or a pending entry. False for a malformed record. */
export function isSettled(record: PackedRecord): boolean {
  const { view, at: start, length } = record
  if (length < HEADER.BYTES) return false
  if (sectionOffset(record) + (hasSection(record) ? EXTENSION.BODY : 0) > length) return false
  const hasTail = headerField(record, HEADER.LENGTH) > 0
  const lastSealed = hasTail ? -1 : sealedCount(record) - 1
  const lastEntry = start + nodesOffset(record) - INDEX.BYTES + INDEX.ID
  let at = start + groupsOffset(record)
  for (let left = groupCountOf(record); left > 0; left--) {
    if (at + GROUP.NAME > start + length || view.getUint16(at + GROUP.PENDING) > 0) return false
    const delivered = at + GROUP.LAST_DELIVERED_ID
    if (hasTail && compareWith(view, delivered, readId(view, lastEntry)) < 0) return false
    if (lastSealed >= 0 && entryTable(record).compareId(lastSealed, readId(view, delivered)) > 0) return false
    at += view.getUint16(at + GROUP.GROUP_BYTES)
  }
  return true
}
