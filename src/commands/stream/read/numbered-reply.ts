// The option WITHDELIVERY of group reads: each entry is followed by the number of its delivery and by flags.

import type { Reply } from '../../../resp/reply.js'
import { countEntries, endOfEntry, STORED_HEAD_BYTES } from '../../../types/stream/entries/entry-run.js'
import type { Count, WireSlice } from '../../../types/stream/stream-api.js'
import { EntriesReply } from './replies.js'

export const LAST_ATTEMPT = 1
export const AFTER_UNANSWERED = 2

export interface Attempt {
  readonly number: Count
  readonly flags: number
  /** For WITHADDED, unless the entry ID tells it. */
  readonly addedMs?: number | undefined
}

/** Keyed by each entry's own slice. An entry that is not in the map is on its first attempt, without flags. */
export type Attempts = ReadonlyMap<WireSlice, Attempt>

const FIRST: Attempt = { number: 1, flags: 0 }
/** FIRST encoded in RESP. FOUR is the digit of the array length in an entry that has such a tail. */
const FIRST_TAIL = Buffer.from(':1\r\n:0\r\n')
const FOUR = 52
const NO_ATTEMPTS: Attempts = new Map()

export class NumberedReply extends EntriesReply {
  constructor(
    key: string,
    slices: readonly WireSlice[],
    readonly attempts = NO_ATTEMPTS,
  ) {
    super(key, slices)
  }

  override write(reply: Reply): void {
    reply.array(countEntries(this.slices))
    for (const slice of this.slices) {
      if (slice.entries > 1) writeFirstAttempts(reply, slice)
      else writeNumbered(reply, slice.bytes, slice.from, slice.to, this.attempts.get(slice))
    }
  }
}

/** A WriteRun for first attempts. */
export function writeNumberedRun(reply: Reply, run: WireSlice): void {
  writeNumbered(reply, run.bytes, run.from, run.to)
}

/** A fast path of writeNumbered() for a run of new entries: copies the run once, and inserts the tails in place. */
function writeFirstAttempts(reply: Reply, { bytes, from, to, entries }: WireSlice): void {
  const spread = Buffer.allocUnsafe(to - from + entries * FIRST_TAIL.length)
  let source = entries * FIRST_TAIL.length
  bytes.copy(spread, source, from, to)
  for (let at = 0; source < spread.length;) {
    const end = endOfEntry(spread, source)
    spread.copyWithin(at, source, end)
    spread[at + 1] = FOUR
    at += end - source
    source = end
    for (let i = 0; i < FIRST_TAIL.length; i++) spread[at++] = FIRST_TAIL[i]
  }
  reply.wire(spread, 0, spread.length)
}

function writeNumbered(
  reply: Reply,
  bytes: Buffer,
  from: number,
  to: number,
  { number, flags, addedMs } = FIRST,
): void {
  for (let at = from, end; at < to; at = end) {
    end = endOfEntry(bytes, at)
    reply.array(addedMs === undefined ? 4 : 5)
    reply.wire(bytes, at + STORED_HEAD_BYTES, end)
    reply.integer(number)
    reply.integer(flags)
    if (addedMs !== undefined) reply.integer(addedMs)
  }
}
