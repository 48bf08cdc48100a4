// What XINFO and XPENDING tell of a consumer group, read in one round trip.

import { TIMESTAMP_MIN_MS } from 'millrace-shared/clock'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { objectOf } from '../common/replies.js'

export interface ConsumerFigures {
  readonly name: string
  readonly pending: number
  /** Since the server last heard of it. */
  readonly idleMs: number
}

export interface GroupFigures {
  readonly name: string
  readonly consumers: readonly ConsumerFigures[]
  readonly pending: number
  /** Entries not delivered yet; undefined when the server cannot tell. */
  readonly lag: number | undefined
  readonly entriesRead: number | undefined
  readonly lastDeliveredId: string
  /** How long ago the oldest pending entry was added, or delivered if its ID is a counter; 0 if none is pending. */
  readonly oldestPendingAgeMs: number
}

/** What a stream takes, in bytes; only Millrace tells, with `stream-capacity yes`. */
export interface Capacity {
  /** Entries as they lie in pages. */
  readonly payloadBytes: number
  /** Groups, consumers and pending records. */
  readonly deliveryBytes: number
}

export interface StreamFigures {
  readonly stream: string
  readonly length: number
  readonly entriesAdded: number | undefined
  readonly capacity: Capacity | undefined
  readonly groups: readonly GroupFigures[]
}

/** @throws the server's error */
export async function streamFigures(redis: RedisClient, stream: string): Promise<StreamFigures> {
  const connection = Connection.borrow(redis)
  const [facts, groups] = await Promise.all([
    connection.text<unknown[]>('XINFO', 'STREAM', stream, 'FULL', 'COUNT', 1),
    connection.text<unknown[][]>('XINFO', 'GROUPS', stream),
  ])
  const time = await connection.textAt<string[]>(stream, 'TIME')
  const nowMs = Number(time[0]) * 1000 + Math.floor(Number(time[1]) / 1000)
  const rows = groups.map(group => objectOf(group))
  const replies = await Promise.all(
    rows.flatMap(({ name }) => [
      connection.text('XINFO', 'CONSUMERS', stream, String(name)),
      connection.text('XPENDING', stream, String(name), '-', '+', 1),
    ]),
  )
  const about = objectOf(facts)
  return {
    stream,
    length: Number(about.length),
    entriesAdded: numberOf(about['entries-added']),
    capacity: capacityOf(about),
    groups: rows.map((row, i) => {
      const [oldest] = replies[2 * i + 1] as [id: string, consumer: string, idleMs: number][]
      const idMs = Number.parseInt(oldest?.[0])
      return {
        name: String(row.name),
        consumers: (replies[2 * i] as unknown[][]).map(consumerOf),
        pending: Number(row.pending),
        lag: numberOf(row.lag),
        entriesRead: numberOf(row['entries-read']),
        lastDeliveredId: String(row['last-delivered-id']),
        oldestPendingAgeMs:
          idMs >= TIMESTAMP_MIN_MS ? Math.max(nowMs - idMs, 0) : Math.max(Number(oldest?.[2] ?? 0), 0),
      }
    }),
  }
}

/** The field `capacity` of XINFO STREAM FULL; there on Millrace with `stream-capacity yes`. */
function capacityOf(facts: Record<string, unknown>): Capacity | undefined {
  if (facts.capacity === undefined) return undefined
  const capacity = objectOf(facts.capacity as unknown[])
  return { payloadBytes: Number(capacity['payload-bytes']), deliveryBytes: Number(capacity['delivery-bytes']) }
}

function consumerOf(reply: unknown[]): ConsumerFigures {
  const { name, pending, idle } = objectOf(reply)
  return { name: String(name), pending: Number(pending), idleMs: Number(idle) }
}

function numberOf(value: unknown): number | undefined {
  return value === null || value === undefined ? undefined : Number(value)
}
