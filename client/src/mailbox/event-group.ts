// The events of one record for one user, and what every backend demands of them.
//
// One group has one UTC day: created_at of its events is the committed_at of one record. The day decides how long it
// lives, its mailbox_seq where it stands.

import { isUint8Array } from 'node:util/types'
import { BadGroup } from './mailbox-error.js'
import { isWholeUpTo } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'

export const DAY_S = 86_400
/** Active days of a user span at most this. */
export const SPAN_DAYS_MAX = 30
/** How far ahead of the server's day created_at may lie. */
export const FUTURE_DAYS_MAX = 30
/** A day bucket lives 31 days at most: more could not be active together. */
export const RETENTION_S_MAX = (SPAN_DAYS_MAX + 1) * DAY_S
export const EVENTS_MAX = 1_024
export const ORDINAL_MAX = 2 ** 32 - 1
export const MESSAGE_ID_BYTES_MAX = 255
export const CREATED_AT_MS_MAX = 2 ** 47

export interface MailboxEvent {
  /** Unique in its group; the order inside it. */
  readonly ordinal: number
  /** Unix time in milliseconds, whole. */
  readonly createdAtMs: number
  /** What clients tell repeats by. */
  readonly messageId: string
  readonly payload: Buffer
}

export interface EventGroup {
  readonly shard: number
  readonly user: string
  readonly seq: MailboxSeq
  readonly events: readonly MailboxEvent[]
}

export function dayOf(createdAtMs: number): number {
  return Math.floor(createdAtMs / (DAY_S * 1000))
}

/** The events by ordinal, and their day. @throws BadGroup */
export function checkedEvents(group: EventGroup): { readonly day: number; readonly events: readonly MailboxEvent[] } {
  const { events, user } = group
  if (user === '') throw badGroup(group, 'a user needs a name')
  if (events.length === 0) throw badGroup(group, 'the group has no event')
  if (events.length > EVENTS_MAX) throw badGroup(group, `${events.length} events, more than ${EVENTS_MAX}`)
  const day = dayOf(events[0].createdAtMs)
  const ordinals = events.length > 1 ? new Set<number>() : undefined
  for (const event of events) {
    if (!isWholeUpTo(event.ordinal, ORDINAL_MAX)) throw badGroup(group, `ordinal ${event.ordinal} is no u32`)
    if (!isWholeUpTo(event.createdAtMs, CREATED_AT_MS_MAX)) {
      throw badGroup(group, `created_at ${event.createdAtMs} is no time in milliseconds`)
    }
    if (dayOf(event.createdAtMs) !== day) throw badGroup(group, 'the group lies in two day buckets')
    if (ordinals?.has(event.ordinal)) throw badGroup(group, `ordinal ${event.ordinal} appears twice`)
    if (Buffer.byteLength(event.messageId) > MESSAGE_ID_BYTES_MAX) {
      throw badGroup(group, `a message id is longer than ${MESSAGE_ID_BYTES_MAX} bytes`)
    }
    if (!isUint8Array(event.payload)) throw badGroup(group, 'a payload must be a Buffer or Uint8Array')
    ordinals?.add(event.ordinal)
  }
  return { day, events: events.length > 1 ? [...events].sort((a, b) => a.ordinal - b.ordinal) : [events[0]] }
}

function badGroup({ shard, seq, user }: EventGroup, reason: string): BadGroup {
  return new BadGroup(`shard ${shard}, ${seq.toString(16)} for user ${user}: ${reason}`)
}

/** A copy that shares no bytes with the original, whose buffer the caller may reuse. */
export function copyOfEvent<Event extends { readonly payload: Buffer }>(event: Event): Event {
  return { ...event, payload: Buffer.from(event.payload) }
}

/** The start of the first day that has not expired. */
export function expiredBeforeMs(nowS: number, retentionS: number): number {
  return (Math.floor((nowS - retentionS) / DAY_S) + 1) * DAY_S * 1000
}
