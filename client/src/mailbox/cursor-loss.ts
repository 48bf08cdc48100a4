// What a cursor has lost, and where its client goes on. Events expire by their own time, so the events before an
// expired one may still be there.

import type { Cursor } from './cursor.js'
import { CursorExpired } from './mailbox-error.js'
import { beforeEpoch, endOfEpoch, maxSeq, minSeq } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { lostUpTo } from './mailbox-store.js'
import type { MailboxStore } from './mailbox-store.js'

const SCAN_LIMIT = 16

/** A part of one epoch's mailbox that a cursor has still to read. */
export interface Segment {
  readonly epoch: number
  /** Inclusive; undefined in the current epoch, where the watermark says it. */
  readonly upTo: MailboxSeq | undefined
}

/** Undefined if the cursor has lost nothing that it does not know of. */
export async function lossOf(
  store: MailboxStore,
  user: string,
  { shard, lastApplied, knownGap = lastApplied }: Cursor,
  segments: readonly Segment[],
): Promise<CursorExpired | undefined> {
  let [lost, after] = [lastApplied, lastApplied]
  const withEvents: Segment[] = []
  for (const segment of segments) {
    const retention = await store.promote({ shard, user, epoch: segment.epoch })
    lost = maxSeq(lost, lostUpTo(retention) ?? lost)
    after = maxSeq(after, retention.trimWatermark ?? after)
    if (retention.activeDays.length > 0) withEvents.push(segment)
  }
  if (lost <= maxSeq(lastApplied, knownGap)) return undefined
  for (const { epoch, upTo: end = endOfEpoch(epoch) } of withEvents) {
    const upTo = minSeq(end, (lost - 1n) as MailboxSeq)
    const range = { shard, user, epoch, upTo, limit: SCAN_LIMIT, knownGap: endOfEpoch(epoch) }
    for (let afterSeq = maxSeq(after, beforeEpoch(epoch)); afterSeq < upTo;) {
      const { events, covered } = await store.rangeScan({ ...range, afterSeq })
      if (events.length > 0) return new CursorExpired(lost, (events[0].seq - 1n) as MailboxSeq)
      if (covered === afterSeq) break
      afterSeq = covered
    }
  }
  return new CursorExpired(lost)
}
