// An event group as stream entries. An event is the entry `<mailbox_seq>-<ordinal>` with one field, whose name is the
// day and whose value is the body. So the ID is a group's identity, and the bytes come straight from the request.

import { ReplyError, unlessCorrupt } from '../../base/errors.js'
import { equalIds } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { fieldsOfEntry } from '../../types/stream/entries/entry-run.js'
import { preloadDeletion } from '../../types/stream/preload.js'
import type { PackedStream, StreamValue, WireSlice } from '../../types/stream/stream-api.js'
import { putStream, withRoom } from '../stream/forms.js'
import { nodeLimits } from '../stream/write/node-limits.js'
import type { CommandContext } from '../table/context.js'
import { eventId, lastIdOf } from './mailbox-arguments.js'
import type { FoundPlace } from './mailbox-arguments.js'
import { corrupt } from './mailbox-state.js'
import type { Day } from './mailbox-state.js'
import type { Mailbox } from './mailbox.js'

/** A replacement rewrites all that follows the group, and holds it in memory meanwhile. */
const REWRITTEN_MAX = { entries: 100_000, bytes: 64 * 1024 * 1024 }
/** The ID, the index item and the field name of a new node. */
const ENTRY_OVERHEAD_BYTES = 96
/** A promotion takes up to a millisecond. */
const PROMOTIONS_PER_RUN = 8
const LINE_FEED = 10

/** An entry: `bytes[from, to)` is the RESP of its field and value. */
export interface EventEntry {
  readonly id: StreamId
  readonly bytes: Buffer
  readonly from: number
  readonly to: number
}

/** The active day in which the mailbox has a group of this offset. */
export function dayOfGroup(mailbox: Mailbox, offset: number): Day | undefined {
  const { state, stream, place } = mailbox
  if (offset > state.highest || stream === undefined) return undefined
  const [slice] = stream.range(eventId(place.epoch, offset), lastIdOf(place.epoch, offset), 1)
  if (slice === undefined) return undefined
  const { bytes, from } = entryOf(slice)
  const nameAt = bytes.indexOf(LINE_FEED, from) + 1
  const day = state.day(Number(bytes.latin1Slice(nameAt, Math.min(bytes.indexOf(LINE_FEED, nameAt), nameAt + 16))))
  return day !== undefined && mailbox.isActive(day) && offset >= day.first ? day : undefined
}

function roomFor({ from, to }: EventEntry): number {
  return to - from + ENTRY_OVERHEAD_BYTES
}

/**
 * Promotes the streams that have no room for their group, before the command's first change. Mailboxes may outgrow the
 * packed form together, so the command lets other clients run after every few of them.
 * @throws PageMiss
 */
export function promoteInSteps(
  { db, keyspace, session }: CommandContext,
  groups: readonly (FoundPlace & { readonly entries: readonly EventEntry[] })[],
): void {
  const { misses } = keyspace.rows
  if (groups.length <= PROMOTIONS_PER_RUN || !misses.armed || session.isScript) return
  let promotions = 0
  for (const { streamKey, streamEntry, entries } of groups) {
    db.recall(streamEntry)
    const entry = db.findEvenExpired(streamKey)
    if (entry?.type !== 'stream' || !entry.isPacked) continue
    const promoteIfFull = (): void => {
      if ((entry.value as PackedStream).makeRoom(roomFor(entries[0]))) return
      if (promotions++ === PROMOTIONS_PER_RUN) misses.yield()
      db.promote(entry)
    }
    // The write reports corruption, after the groups before it.
    unlessCorrupt(() => db.fenced(streamKey, promoteIfFull), undefined)
  }
}

/** Their IDs ascend, and lie above the stream's last. */
export function addEntries(mailbox: Mailbox, entries: readonly EventEntry[]): void {
  const { ctx } = mailbox
  const { streamKey } = mailbox.place
  for (const entry of entries) {
    const { id, bytes, from, to } = entry
    const room = roomFor(entry)
    mailbox.stream = withRoom(ctx, streamKey, mailbox.stream, room) ?? putStream(ctx, streamKey, room)
    mailbox.stream.append(id, 1, bytes, from, to, nodeLimits(ctx))
  }
  ctx.notify('t', 'xadd', streamKey)
}

export function isStored(mailbox: Mailbox, offset: number, entries: readonly EventEntry[]): boolean {
  const { epoch } = mailbox.place
  const [start, end] = [eventId(epoch, offset), lastIdOf(epoch, offset)]
  if (mailbox.stream!.countRange(start, end) !== entries.length) return false
  return entriesIn(mailbox, start, end).every(({ id, bytes, from, to }, i) => {
    const given = entries[i]
    return equalIds(id, given.id) && bytes.compare(given.bytes, given.from, given.to, from, to) === 0
  })
}

/**
 * A stream takes no entry below its last, so what follows the group is taken off and put back.
 * @throws ReplyError, PageMiss before any change
 */
export function replaceGroup(mailbox: Mailbox, offset: number, entries: readonly EventEntry[]): void {
  const { epoch } = mailbox.place
  const stream = mailbox.stream!
  const below = lastIdOf(epoch, offset - 1)
  const count = stream.countAfter(below)
  // An earlier release estimated the bytes, so its journal may have a replacement beyond the limit.
  if (!mailbox.ctx.replaying && isTooMuch(stream, stream.countAfter(lastIdOf(epoch, offset)))) {
    throw new ReplyError(`MBXCONFLICT offset ${offset} lies too far back to be replaced; rebuild the mailbox`)
  }
  const ids = stream.idsIn(eventId(epoch, offset), stream.lastId, count)
  const later = entriesIn(mailbox, eventId(epoch, offset + 1), stream.lastId).map(({ id, bytes, from, to }) => ({
    id,
    bytes: Buffer.from(bytes.subarray(from, to)),
    from: 0,
    to: to - from,
  }))
  preloadDeletion(stream, ids, 'keep')
  stream.deleteAll(ids)
  stream.setId(below, undefined, below)
  addEntries(mailbox, [...entries, ...later])
}

/** Whether the last `count` entries are more than a replacement may rewrite. */
function isTooMuch(stream: StreamValue, count: number): boolean {
  if (count > REWRITTEN_MAX.entries) return true
  const excessBytes = stream.entryBytes - REWRITTEN_MAX.bytes
  return excessBytes > 0 && stream.countCovering(excessBytes) > stream.length - count
}

function entriesIn({ stream }: Mailbox, start: StreamId, end: StreamId): EventEntry[] {
  return [...stream!.range(start, end, stream!.length)].flatMap(slice => Array.from(slice.singly(), entryOf))
}

/** @throws ReplyError MBXCORRUPT for an entry that is no event */
function entryOf({ bytes, from, to, firstId }: WireSlice): EventEntry {
  const { pairs, fieldsFrom } = fieldsOfEntry(bytes, from)
  if (pairs !== 1) throw corrupt('the stream has an entry that is no event')
  return { id: firstId, bytes, from: fieldsFrom, to }
}
