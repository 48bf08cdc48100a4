// One entry of a dispatch log: what was committed, and the events it gives each recipient.
//
// Body, all numbers big-endian: u32 recipients; each u16 bytes of the user, the user, u16 events; each event u32
// ordinal, u8 bytes of the message id, the id, u32 bytes of the payload, the payload.

import { isUint8Array } from 'node:util/types'
import { CREATED_AT_MS_MAX, EVENTS_MAX, MESSAGE_ID_BYTES_MAX, ORDINAL_MAX } from './event-group.js'
import type { EventGroup } from './event-group.js'
import { BadGroup, CorruptEntry, TooOld } from './mailbox-error.js'
import { isWholeUpTo } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'

export const USER_BYTES_MAX = 0xffff
export const DISPATCH_ID_BYTES_MAX = 255
/** As seconds, the years 2001 to 5138. As milliseconds, 1970 to 1973. */
const LIKELY_SECONDS = { min: 1e9, max: 1e11 }

export interface RecipientEvent {
  readonly ordinal: number
  readonly messageId: string
  readonly payload: Buffer
}

export interface Recipient {
  readonly user: string
  readonly events: readonly RecipientEvent[]
}

/** What a producer appends. */
export interface Dispatch {
  /** The same for the same dispatch however often it is appended. */
  readonly dispatchId: string
  /** created_at of all its events; it never changes. */
  readonly committedAtMs: number
  /** Each user once. */
  readonly recipients: readonly Recipient[]
}

export interface DispatchRecord extends Dispatch {
  readonly logOffset: number
}

export function groupOf(record: DispatchRecord, recipient: Recipient, shard: number, seq: MailboxSeq): EventGroup {
  const createdAtMs = record.committedAtMs
  const events = recipient.events.map(({ ordinal, messageId, payload }) => ({
    ordinal,
    messageId,
    payload,
    createdAtMs,
  }))
  return { shard, user: recipient.user, seq, events }
}

/** @throws BadGroup when no mailbox could take it: a producer learns it before the log does */
export function checkedDispatch(dispatch: Dispatch): Dispatch {
  const { dispatchId, recipients, committedAtMs } = dispatch
  const idBytes = bytesOf(dispatchId, 'a dispatch id')
  if (idBytes === 0 || idBytes > DISPATCH_ID_BYTES_MAX) {
    throw new BadGroup(`a dispatch id has 1 to ${DISPATCH_ID_BYTES_MAX} bytes`)
  }
  if (!isWholeUpTo(committedAtMs, CREATED_AT_MS_MAX)) {
    throw new BadGroup(`dispatch ${dispatchId}: committed_at ${committedAtMs} is no time in milliseconds`)
  }
  for (const { user } of recipients) bytesOf(user, 'a user')
  // Compared as stored: UTF-8 turns every lone surrogate into the same character.
  if (hasRepeats(recipients, ({ user }) => Buffer.from(user).toString())) {
    throw new BadGroup(`dispatch ${dispatchId}: a user appears twice`)
  }
  for (const { user, events } of recipients) {
    const bytes = Buffer.byteLength(user)
    if (bytes === 0 || bytes > USER_BYTES_MAX) throw new BadGroup(`dispatch ${dispatchId}: a user has no usable name`)
    if (events.length === 0 || events.length > EVENTS_MAX) {
      throw new BadGroup(`dispatch ${dispatchId}: ${events.length} events for ${user}, not 1 to ${EVENTS_MAX}`)
    }
    if (hasRepeats(events, ({ ordinal }) => ordinal)) {
      throw new BadGroup(`dispatch ${dispatchId}: an ordinal appears twice for ${user}`)
    }
    for (const { ordinal, messageId, payload } of events) {
      if (!isUint8Array(payload)) throw new BadGroup(`dispatch ${dispatchId}: a payload must be a Buffer or Uint8Array`)
      if (!isWholeUpTo(ordinal, ORDINAL_MAX)) throw new BadGroup(`dispatch ${dispatchId}: ordinal ${ordinal} is no u32`)
      if (bytesOf(messageId, 'a message id') > MESSAGE_ID_BYTES_MAX) {
        throw new BadGroup(`dispatch ${dispatchId}: a message id is longer than ${MESSAGE_ID_BYTES_MAX} bytes`)
      }
    }
  }
  return dispatch
}

/** As checkedDispatch, for one that is not in a log yet. @throws BadGroup, TooOld */
export function checkedNewDispatch(dispatch: Dispatch): Dispatch {
  const { dispatchId, committedAtMs } = checkedDispatch(dispatch)
  if (committedAtMs < LIKELY_SECONDS.min || committedAtMs >= LIKELY_SECONDS.max) return dispatch
  throw new TooOld(`dispatch ${dispatchId}: committed_at ${committedAtMs} is in seconds, not in milliseconds`)
}

function bytesOf(text: string, what: string): number {
  if (typeof text !== 'string' && !isUint8Array(text)) throw new BadGroup(`${what} must be a string`)
  return Buffer.byteLength(text)
}

function hasRepeats<Item>(items: readonly Item[], keyOf: (item: Item) => unknown): boolean {
  return items.length > 1 && new Set(items.map(keyOf)).size < items.length
}

export function encodeRecipients(recipients: readonly Recipient[]): Buffer {
  let bytes = 4
  for (const { user, events } of recipients) {
    bytes += 4 + Buffer.byteLength(user)
    for (const { messageId, payload } of events) bytes += 9 + Buffer.byteLength(messageId) + payload.length
  }
  const body = Buffer.allocUnsafe(bytes)
  let at = body.writeUInt32BE(recipients.length)
  for (const { user, events } of recipients) {
    at = body.writeUInt16BE(events.length, putText(body, at, user, 2))
    for (const { ordinal, messageId, payload } of events) {
      at = body.writeUInt32BE(payload.length, putText(body, body.writeUInt32BE(ordinal, at), messageId, 1))
      body.set(payload, at)
      at += payload.length
    }
  }
  return body
}

/** @throws CorruptEntry when it is cut or has bytes behind its end; `place` names the record */
export function decodeRecipients(body: Buffer, place: string): Recipient[] {
  let at = 0
  /** Returns where the skipped bytes begin. */
  const skip = (length: number): number => {
    if (at + length > body.length) throw new CorruptEntry(`${place}: the record is cut short`)
    at += length
    return at - length
  }
  const number = (length: number): number => body.readUIntBE(skip(length), length)
  const text = (length: number): string => body.toString('utf8', skip(length), at)
  const bytes = (length: number): Buffer => body.subarray(skip(length), at)
  const recipients: Recipient[] = []
  for (let left = number(4); left > 0; left--) {
    const user = text(number(2))
    const events: RecipientEvent[] = []
    for (let more = number(2); more > 0; more--) {
      const ordinal = number(4)
      const messageId = text(number(1))
      events.push({ ordinal, messageId, payload: bytes(number(4)) })
    }
    recipients.push({ user, events })
  }
  if (at !== body.length) throw new CorruptEntry(`${place}: the record has ${body.length - at} bytes too many`)
  return recipients
}

/** Writes the text behind its length, and returns where it ends. */
function putText(body: Buffer, at: number, text: string, lengthBytes: number): number {
  const length = body.write(text, at + lengthBytes)
  return body.writeUIntBE(length, at, lengthBytes) + length
}
