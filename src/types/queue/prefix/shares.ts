// Keeps a stream's share of the totals of its prefixes in step with its contents, and moves its cut. The entries up to
// the cut are beyond MAXTOTALBYTES, and the stream's own retention removes them.
//
// Invariants: a cut is the ID of an entry, and a stream with entries behind its cut has a ticket that is not late.

import { unlessCorrupt } from '../../../base/errors.js'
import type { StreamValue } from '../../stream/stream-value.js'
import { membershipOf, setMembership } from '../accessors.js'
import { addedMsOf } from '../policy/arrival.js'
import { NO_SHARE } from './membership.js'
import type { Share } from './membership.js'
import type { PrefixRegistry } from './prefix-registry.js'
import type { PrefixTotal } from './prefix-total.js'

/** The database of a stream. */
export interface ShareDatabase {
  readonly prefixRegistry: PrefixRegistry
  readonly prefixes: { rebuild(): void } | undefined
}

type Cut = Pick<Share, 'cut' | 'beyondBytes' | 'removals'>

const NO_CUT: Cut = { cut: undefined, beyondBytes: 0, removals: 0 }

export function shareOf(stream: StreamValue): Share | undefined {
  return membershipOf(stream)?.share
}

/** How many entries lie up to the stream's cut. @throws PageMiss */
export function countCut(stream: StreamValue): number {
  const cut = shareOf(stream)?.cut
  return cut === undefined ? 0 : stream.length - stream.countAfter(cut)
}

/** As countCut(), without the entries that fit again, as after a DEL or under a higher limit. @throws PageMiss */
export function countBeyondTotals(registry: PrefixRegistry, stream: StreamValue): number {
  const share = shareOf(stream)
  if (share?.cut === undefined) return 0
  const room = Math.min(...totalsOf(registry, stream).map(({ excess, overshoot }) => -excess - overshoot))
  return room > 0 ? stream.countCovering(share.beyondBytes - room) : countCut(stream)
}

/** After the stream has changed. Returns its new share, which the caller stores. Reads block. */
export function recountShare(db: ShareDatabase, key: string, stream: StreamValue, share: Share, nowMs: number): Share {
  const bytes = stream.entryBytes
  const isCutKept = share.cut === undefined || share.removals === removalsOf(stream)
  if (isCutKept && bytes === share.bytes) return share
  const { cut, beyondBytes, removals } = isCutKept
    ? share
    : unlessCorrupt(() => cutAt(stream, countCut(stream)), NO_CUT)
  let { atMs } = share
  let hasTicket = share.ticket !== 0
  // Otherwise the first entry behind the cut has only become younger. An early ticket costs less than moving it.
  const mayBeOlder = share.bytes === share.beyondBytes || (cut === undefined && share.cut !== undefined)
  if (mayBeOlder && bytes > beyondBytes) {
    const firstMs = unlessCorrupt(() => knownMsAt(stream, cut === undefined ? 0 : countCut(stream), nowMs), 0)
    atMs = hasTicket ? Math.min(atMs, firstMs) : firstMs
    hasTicket = true
  }
  const ticket = hasTicket ? share.ticket || db.prefixRegistry.newTimer() : 0
  return enterShare(db, key, stream, { ticket, atMs, bytes, cut, beyondBytes, removals })
}

/** Puts the cut behind the first `count` entries, and the ticket at the next one. Reads come before the change. */
export function moveCut(db: ShareDatabase, key: string, stream: StreamValue, count: number, nowMs: number): void {
  const membership = membershipOf(stream)!
  const hasMore = count < stream.length
  const [cut, atMs] = [cutAt(stream, count), hasMore ? Math.min(addedMsOf(stream, stream.idAtRank(count)), nowMs) : 0]
  stream.rows.misses.disarm()
  stream.rows.attempt.changes.exempt('prefix-state', () => {
    const ticket = hasMore ? membership.share!.ticket || db.prefixRegistry.newTimer() : 0
    const share = enterShare(db, key, stream, { ticket, atMs, bytes: stream.entryBytes, ...cut })
    setMembership(stream, { ...membership, share })
  })
}

/** Takes the stream out of its totals, without changing it. */
export function leaveTotals(db: ShareDatabase, key: string, stream: StreamValue): void {
  enterShare(db, key, stream, NO_SHARE)
}

/** Changes the totals from the share that the stream has to this one. */
function enterShare(db: ShareDatabase, key: string, stream: StreamValue, share: Share): Share {
  const { ticket, atMs, bytes, beyondBytes } = shareOf(stream)!
  const totals = totalsOf(db.prefixRegistry, stream)
  for (const total of totals) total.count(share.bytes - bytes, share.beyondBytes - beyondBytes)
  if (ticket === share.ticket && atMs === share.atMs) return share
  const moveTicket = (): boolean => {
    for (const total of totals) {
      if (ticket !== 0) total.remove(ticket, atMs)
      if (share.ticket !== 0) total.add({ number: share.ticket, atMs: share.atMs, key })
    }
    return true
  }
  if (!unlessCorrupt(moveTicket, false)) db.prefixes?.rebuild()
  return share
}

/** Those of its profile that still exist. */
function totalsOf(registry: PrefixRegistry, stream: StreamValue): PrefixTotal[] {
  const totals: PrefixTotal[] = []
  for (const id of registry.profiles.get(membershipOf(stream)!.profile)?.totals ?? []) {
    const total = registry.totals.get(id)
    if (total !== undefined) totals.push(total)
  }
  return totals
}

function cutAt(stream: StreamValue, count: number): Cut {
  if (count === 0) return NO_CUT
  return { cut: stream.idAtRank(count - 1), beyondBytes: stream.bytesBefore(count), removals: removalsOf(stream) }
}

/** Changes with every removal, so an addition needs no look at the page of the cut. */
function removalsOf({ entriesAdded, length }: StreamValue): number {
  return Number(BigInt.asUintN(32, BigInt(entriesAdded) - BigInt(length)))
}

/** 0 for an entry without a time, since a slot move brings the age marks after the entries. */
function knownMsAt(stream: StreamValue, rank: number, nowMs: number): number {
  const addedMs = addedMsOf(stream, stream.idAtRank(rank))
  return addedMs <= nowMs ? addedMs : 0
}
