// When the oldest unfinished entry of a group arrived. An ID that is a time tells it. For other IDs, the stream's last
// ID is noted at an observation: every entry up to that one has waited since then at least.

import { TIMESTAMP_MIN_MS } from 'millrace-shared/clock'
import { compareIds } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { timeOf } from '../../types/queue/policy/aging.js'
import type { StreamValue } from '../../types/stream/stream-api.js'

export interface Sighting {
  readonly lastId: StreamId
  /** Tells the stream from a later one of its name. */
  readonly entriesAdded: number
  /** Unix ms. */
  readonly sinceMs: number
}

/** Undefined for a counter, and for a time in the future. */
export function arrivalMsOf(id: StreamId, nowMs: number): number | undefined {
  const ms = timeOf(id)
  return ms >= TIMESTAMP_MIN_MS && ms <= nowMs ? ms : undefined
}

/**
 * The earlier sighting while it covers the entry, and otherwise a new one.
 * @param knownMs when the entry is known to have waited already; Infinity if that is not known
 */
export function sight(stream: StreamValue, id: StreamId, nowMs: number, knownMs: number, earlier?: Sighting): Sighting {
  const entriesAdded = Number(stream.entriesAdded)
  const holds = earlier !== undefined && earlier.sinceMs <= nowMs && earlier.entriesAdded <= entriesAdded
  if (holds && compareIds(id, earlier.lastId) <= 0) return earlier
  return { lastId: knownMs < nowMs ? id : stream.lastId, entriesAdded, sinceMs: Math.min(knownMs, nowMs) }
}
