// Turns an entry of a dispatch log (docs/format/mailbox.md) into the event groups that MBAPPEND would be given for it.
// It accepts only what the mailbox library would store in the same bytes, and leaves every other entry to the owner.

import { isUtf8 } from 'node:buffer'
import { putHeader, putLineEnd } from 'millrace-shared/decimal'
import { EncodedArguments, putBulk } from '../../base/bulk.js'
import { copyBytes, latin1Of } from '../../base/copy-bytes.js'
import { fieldsOfEntry } from '../../types/stream/entries/entry-run.js'
import { WireCursor } from '../../types/stream/stream-api.js'
import type { WireSlice } from '../../types/stream/stream-api.js'
import type { EventEntry } from './group-entries.js'
import { LANES } from './lane-watermark.js'
import { EVENTS_MAX, Group } from './mailbox-append.js'
import { DAY_S, eventId } from './mailbox-arguments.js'

/** A record is written in one command, so these bound how long it delays other clients. */
const RECORD_MAX = { recipients: 128, events: EVENTS_MAX, bytes: 1024 * 1024 }
const DISPATCH_ID_BYTES_MAX = 255
const COMMITTED_AT = /^\d{1,15}$/
const COMMITTED_AT_MS_MAX = 2 ** 47
const CREATED_BYTES = 6
/** The arguments of a group before its events, and those of an event without its message id and payload. */
const FRAMING_BYTES = { group: 48, event: 72 }
const BULK = '$'.charCodeAt(0)

/** The mailboxes of one epoch of a shard. A user's keys are the two prefixes followed by the user's name. */
export interface Mailboxes {
  readonly statePrefix: string
  readonly streamPrefix: string
  readonly epoch: number
  /** The lanes whose users a split has moved away. */
  readonly movedLanes: ReadonlySet<number>
}

export interface LogRecord {
  readonly offset: number
  readonly dispatchId: string
  /** They share no bytes with the log. */
  readonly groups: readonly Group[]
}

/** Where an event's parts lie in the entry. The message id includes its length byte, as it does in the event's body. */
interface LoggedEvent {
  readonly ordinal: number
  readonly idFrom: number
  readonly idTo: number
  readonly payloadFrom: number
  readonly payloadTo: number
}

/** Reads the recipients of an entry. Past the end it gives zeros, and `at` stays beyond the end. */
class BodyReader {
  constructor(
    readonly bytes: Buffer,
    public at: number,
    readonly end: number,
  ) {}

  number(length: number): number {
    return (this.at += length) > this.end ? 0 : this.bytes.readUIntBE(this.at - length, length)
  }

  /** Passes `length` bytes, and returns whether they are there and are UTF-8. */
  text(length: number): boolean {
    return (this.at += length) <= this.end && isText(this.bytes, this.at - length, this.at)
  }
}

/** Undefined if the entry is malformed or too large, or is for a user who has moved. */
export function decodeRecord(entry: WireSlice, offset: number, mailboxes: Mailboxes): LogRecord | undefined {
  const { bytes } = entry
  const { pairs, fieldsFrom } = fieldsOfEntry(bytes, entry.from)
  if (pairs !== 3 || entry.to - entry.from > RECORD_MAX.bytes) return undefined
  const field = new WireCursor(bytes, fieldsFrom)
  const idBytes = nextValue(field)
  if (idBytes === 0 || idBytes > DISPATCH_ID_BYTES_MAX || !isText(bytes, field.from, field.to)) return undefined
  const dispatchId = latin1Of(bytes, field.from, field.to)
  nextValue(field)
  const committedAt = latin1Of(bytes, field.from, field.to)
  const createdAtMs = Number(committedAt)
  if (!COMMITTED_AT.test(committedAt) || createdAtMs > COMMITTED_AT_MS_MAX) return undefined
  nextValue(field)
  const groups = groupsIn(new BodyReader(bytes, field.from, field.to), offset, createdAtMs, mailboxes)
  return groups && { offset, dispatchId, groups }
}

/** Passes a field and its value, and returns the value's length. */
function nextValue(cursor: WireCursor): number {
  cursor.bulk()
  cursor.bulk()
  return cursor.to - cursor.from
}

function groupsIn(body: BodyReader, offset: number, createdAtMs: number, mailboxes: Mailboxes): Group[] | undefined {
  const { statePrefix, streamPrefix, epoch, movedLanes } = mailboxes
  const recipients = body.number(4)
  if (recipients > RECORD_MAX.recipients) return undefined
  const groups: Group[] = []
  for (let eventsLeft = RECORD_MAX.events; groups.length < recipients;) {
    const userBytes = body.number(2)
    if (userBytes === 0 || !body.text(userBytes)) return undefined
    const user = latin1Of(body.bytes, body.at - userBytes, body.at)
    if (movedLanes.size > 0 && movedLanes.has(laneOf(user))) return undefined
    const events = eventsIn(body, eventsLeft)
    if (events === undefined) return undefined
    eventsLeft -= events.length
    const { day, entries, words } = encodeGroup(body.bytes, events, epoch, offset, createdAtMs)
    groups.push(new Group(statePrefix + user, streamPrefix + user, epoch, offset, day, entries, words))
  }
  const hasRepeats = recipients > 1 && new Set(groups.map(({ stateKey }) => stateKey)).size < recipients
  return body.at === body.end && !hasRepeats ? groups : undefined
}

/** By ascending ordinal. */
function eventsIn(body: BodyReader, countMax: number): LoggedEvent[] | undefined {
  const count = body.number(2)
  if (count === 0 || count > countMax) return undefined
  const events: LoggedEvent[] = []
  while (events.length < count) {
    const ordinal = body.number(4)
    const idFrom = body.at
    if (!body.text(body.number(1))) return undefined
    const idTo = body.at
    const payloadBytes = body.number(4)
    if ((body.at += payloadBytes) > body.end) return undefined
    events.push({ ordinal, idFrom, idTo, payloadFrom: body.at - payloadBytes, payloadTo: body.at })
  }
  if (count === 1) return events
  events.sort((a, b) => a.ordinal - b.ordinal)
  return events.some(({ ordinal }, i) => i > 0 && ordinal === events[i - 1].ordinal) ? undefined : events
}

function encodeGroup(
  source: Buffer,
  events: readonly LoggedEvent[],
  epoch: number,
  offset: number,
  createdAtMs: number,
): Pick<Group, 'day' | 'entries' | 'words'> {
  const day = Math.floor(createdAtMs / 1000 / DAY_S)
  let room = FRAMING_BYTES.group
  for (const { idFrom, payloadTo } of events) room += FRAMING_BYTES.event + payloadTo - idFrom
  const bytes = Buffer.allocUnsafe(room)
  const entries: EventEntry[] = []
  let at = putBulk(bytes, putBulk(bytes, 0, offset), events.length)
  for (const { ordinal, idFrom, idTo, payloadFrom, payloadTo } of events) {
    const from = putBulk(bytes, at, ordinal)
    at = putHeader(bytes, putBulk(bytes, from, day), BULK, CREATED_BYTES + idTo - idFrom + payloadTo - payloadFrom)
    at = copyBytes(source, idFrom, idTo, bytes, bytes.writeUIntBE(createdAtMs, at, CREATED_BYTES))
    at = putLineEnd(bytes, copyBytes(source, payloadFrom, payloadTo, bytes, at))
    entries.push({ id: eventId(epoch, offset, ordinal), bytes, from, to: at })
  }
  return { day, entries, words: new EncodedArguments(bytes, 0, at, 2 + 3 * events.length) }
}

function isText(bytes: Buffer, from: number, to: number): boolean {
  for (let at = from; at < to; at++) if (bytes[at] > 0x7f) return isUtf8(bytes.subarray(at, to))
  return true
}

/** @param user its UTF-8 bytes, as latin1 */
function laneOf(user: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < user.length; i++) hash = Math.imul(hash ^ user.charCodeAt(i), 0x01000193)
  return (hash ^ (hash >>> 16) ^ (hash >>> 8)) & (LANES - 1)
}
