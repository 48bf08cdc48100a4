// What a stream stores about its place under prefixes. It is derived and local, like a timer: no journal, digest or
// export has it. Layout: docs/format/prefixes.md.

import { assert } from '../../../base/assert.js'
import { ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { readId, writeId } from '../../stream/packed/layout.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { Scalars } from '../policy/policy-codec.js'

/** What the definitions of a database come to for some of its streams. */
export interface Profile {
  readonly number: number
  /** As they are in effect on a stream that has none of its own. */
  readonly settings: Scalars
  readonly groups: ReadonlyMap<string, GroupPolicy>
  /** The ids of the ready queues that the streams take part in. */
  readonly queues: readonly number[]
  /** The ids of the totals that the streams count towards. */
  readonly totals: readonly number[]
  /** The registry has one with other values under its number. Nothing else of it ever changes. */
  isReplaced?: boolean
}

/** A stream as one queue has counted it. */
export interface Mark {
  /** 0 for none. */
  readonly ticket: number
  /** Unix ms from which the ticket is served; 0 if it is ready. */
  readonly dueMs: number
  readonly lag: number
  readonly pending: number
}

/** A stream as the totals of its prefixes have counted it. */
export interface Share {
  /** Its number in their order of age, or 0 for none, and its time there. */
  readonly ticket: number
  readonly atMs: number
  readonly bytes: number
  /** The last entry beyond a limit, the bytes up to its end, and the stream's removals when those were counted. */
  readonly cut: StreamId | undefined
  readonly beyondBytes: number
  readonly removals: number
}

export interface Membership {
  /** The number of its profile. */
  readonly profile: number
  /** False after a change of key, until it is adopted there: the marks and the timer are void. */
  readonly isCounted: boolean
  /** Names the one timer of a packed stream; 0 for none. */
  readonly timer: number
  readonly timerMs: number
  /** One for each queue of the profile. */
  readonly marks: readonly Mark[]
  /** Only if the profile has totals. */
  readonly share: Share | undefined
}

export const NO_MARK: Mark = { ticket: 0, dueMs: 0, lag: 0, pending: 0 }
export const NO_SHARE: Share = { ticket: 0, atMs: 0, bytes: 0, cut: undefined, beyondBytes: 0, removals: 0 }
/** The profile number of a packed stream that has policies outside all prefixes. */
export const NO_PROFILE = 0xffffffff
export const MARK_COUNT_MAX = 0xffffffff

export const MEMBERSHIP = { COUNTED: 0, MARKS: 1, TIMER: 2, TIMER_MS: 8, BYTES: 14 } as const
export const MARK = { TICKET: 0, DUE_MS: 6, LAG: 12, PENDING: 16, BYTES: 20 } as const
export const SHARE = {
  TICKET: 0,
  AT_MS: 6,
  ENTRY_BYTES: 12,
  BEYOND_BYTES: 18,
  REMOVALS: 24,
  CUT: 28,
  BYTES: 44,
} as const
/** The values of COUNTED. */
const COUNTED = { NO: 0, YES: 1, WITH_SHARE: 2 } as const
const TWO_32 = 4294967296

export function uncounted(profile: number): Membership {
  return { profile, isCounted: false, timer: 0, timerMs: 0, marks: [], share: undefined }
}

export function membershipBytes(marks: number, hasShare: boolean): number {
  return MEMBERSHIP.BYTES + marks * MARK.BYTES + (hasShare ? SHARE.BYTES : 0)
}

/** The length of the one that is stored there. */
export function membershipBytesAt(bytes: Uint8Array, at: number): number {
  return membershipBytes(bytes[at + MEMBERSHIP.MARKS], bytes[at + MEMBERSHIP.COUNTED] === COUNTED.WITH_SHARE)
}

export function readMembership(profile: number, view: DataView, at: number): Membership {
  const marks: Mark[] = []
  for (let left = view.getUint8(at + MEMBERSHIP.MARKS), from = at + MEMBERSHIP.BYTES; left > 0; left--) {
    marks.push({
      ticket: getU48(view, from + MARK.TICKET),
      dueMs: getU48(view, from + MARK.DUE_MS),
      lag: view.getUint32(from + MARK.LAG),
      pending: view.getUint32(from + MARK.PENDING),
    })
    from += MARK.BYTES
  }
  const counted = view.getUint8(at + MEMBERSHIP.COUNTED)
  return {
    profile,
    isCounted: counted !== COUNTED.NO,
    timer: getU48(view, at + MEMBERSHIP.TIMER),
    timerMs: getU48(view, at + MEMBERSHIP.TIMER_MS),
    marks,
    share: counted === COUNTED.WITH_SHARE ? readShare(view, at + membershipBytes(marks.length, false)) : undefined,
  }
}

function readShare(view: DataView, at: number): Share {
  const beyondBytes = getU48(view, at + SHARE.BEYOND_BYTES)
  return {
    ticket: getU48(view, at + SHARE.TICKET),
    atMs: getU48(view, at + SHARE.AT_MS),
    bytes: getU48(view, at + SHARE.ENTRY_BYTES),
    cut: beyondBytes === 0 ? undefined : readId(view, at + SHARE.CUT),
    beyondBytes,
    removals: view.getUint32(at + SHARE.REMOVALS),
  }
}

function writeShare(share: Share, view: DataView, at: number): void {
  setU48(view, at + SHARE.TICKET, share.ticket)
  setU48(view, at + SHARE.AT_MS, share.atMs)
  setU48(view, at + SHARE.ENTRY_BYTES, share.bytes)
  setU48(view, at + SHARE.BEYOND_BYTES, share.beyondBytes)
  view.setUint32(at + SHARE.REMOVALS, share.removals)
  writeId(view, at + SHARE.CUT, share.cut ?? ID_MIN)
}

/** All but the profile. */
export function writeMembership(membership: Membership, view: DataView, at: number): void {
  const { isCounted, timer, timerMs, marks, share } = membership
  assert(isCounted || (timer + marks.length === 0 && !share), 'only a counted stream has a timer, marks or a share')
  view.setUint8(at + MEMBERSHIP.COUNTED, share === undefined ? Number(isCounted) : COUNTED.WITH_SHARE)
  if (share !== undefined) writeShare(share, view, at + membershipBytes(marks.length, false))
  view.setUint8(at + MEMBERSHIP.MARKS, marks.length)
  setU48(view, at + MEMBERSHIP.TIMER, timer)
  setU48(view, at + MEMBERSHIP.TIMER_MS, timerMs)
  for (let i = 0, to = at + MEMBERSHIP.BYTES; i < marks.length; i++, to += MARK.BYTES) {
    setU48(view, to + MARK.TICKET, marks[i].ticket)
    setU48(view, to + MARK.DUE_MS, marks[i].dueMs)
    view.setUint32(to + MARK.LAG, marks[i].lag)
    view.setUint32(to + MARK.PENDING, marks[i].pending)
  }
}

/** For a stream in pages: the profile's number (4 bytes), then the rest. */
export function encodeMembership(membership: Membership): Buffer {
  const bytes = Buffer.allocUnsafe(4 + membershipBytes(membership.marks.length, membership.share !== undefined))
  bytes.writeUInt32BE(membership.profile)
  writeMembership(membership, new DataView(bytes.buffer), bytes.byteOffset + 4)
  return bytes
}

/** Undefined when the bytes are not one. */
export function decodeMembership(bytes: Buffer): Membership | undefined {
  if (bytes.length !== 4 + membershipBytesAt(bytes, 4)) return undefined
  return readMembership(bytes.readUInt32BE(), new DataView(bytes.buffer), bytes.byteOffset + 4)
}

function getU48(view: DataView, at: number): number {
  const high = view.getUint16(at)
  return high === 0 ? view.getUint32(at + 2) : high * TWO_32 + view.getUint32(at + 2)
}

function setU48(view: DataView, at: number, value: number): void {
  view.setUint16(at, value / TWO_32)
  view.setUint32(at + 2, value)
}
