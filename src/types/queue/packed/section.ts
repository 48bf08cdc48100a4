// The policy section of a packed stream. Frozen; docs/format/packed.md draws it. The header's tag is the number of the
// stream's profile.

import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { groupsOffset, hasSection, sectionOffset } from '../../stream/packed/layout.js'
import { expectPacked } from '../../stream/packed/packed-check.js'
import { OwnPolicy } from '../policy/own-policies.js'
import { MEMBERSHIP, membershipBytesAt } from '../prefix/membership.js'
import { decodeStates } from './stored-states.js'

/** The membership is followed by the stream's own settings, if flagged, and by the state of the policies. */
export const SECTION = { SECTION_BYTES: 0, FLAGS: 2, MEMBERSHIP: 3 } as const
export const SECTION_FLAG = { BUSY: 1, OWN: 2 } as const
/** The own settings are 16 bits: SHARED plus the number of a shared policy, or the length of a text that follows. */
export const OWN = { SHARED: 0x8000, TEXT: 2 } as const
/** The record must have a policy section. */
export function sectionBytes(record: PackedRecord): number {
  return record.view.getUint16(record.at + sectionOffset(record) + SECTION.SECTION_BYTES)
}

/** Counted from the section's start, as is stateOffset(). */
export function ownOffset(record: PackedRecord): number {
  return SECTION.MEMBERSHIP + membershipBytesAt(record.bytes, record.at + sectionOffset(record) + SECTION.MEMBERSHIP)
}

export function stateOffset(record: PackedRecord): number {
  const [at, offset] = [record.at + sectionOffset(record), ownOffset(record)]
  if ((record.bytes[at + SECTION.FLAGS] & SECTION_FLAG.OWN) === 0) return offset
  const own = record.view.getUint16(at + offset)
  return offset + OWN.TEXT + (own < OWN.SHARED ? own : 0)
}

/** It has a policy of its own, or its policies have counters or hold entries. */
export function hasPolicyState(record: PackedRecord): boolean {
  return hasSection(record) && sectionBytes(record) > ownOffset(record)
}

/** @throws CorruptionError */
export function checkSection(record: PackedRecord): void {
  const membership = sectionOffset(record) + SECTION.MEMBERSHIP
  expectPacked(membership + MEMBERSHIP.BYTES <= record.length, 'is cut off')
  const [start, to] = [sectionOffset(record), groupsOffset(record)]
  const hasOwn = (record.bytes[record.at + start + SECTION.FLAGS] & SECTION_FLAG.OWN) !== 0
  const ownEnd = start + ownOffset(record) + (hasOwn ? OWN.TEXT : 0)
  const from = ownEnd <= record.length ? start + stateOffset(record) : Infinity
  expectPacked(from <= to && to <= record.length, 'has a policy section of the wrong length')
  if (ownEnd < from) OwnPolicy.parse(record.slice(ownEnd, from).latin1Slice())
  if (from < to) decodeStates(record.slice(from, to))
}
