// What clients can see of a stream, piece by piece, for DEBUG DIGEST: equal streams, equal pieces, whatever pages and
// macro nodes they lie in.

import { formatId, ID_MAX, ID_MIN } from '../../base/stream-id.js'
import { addedMsMin } from './idempotence-window.js'
import type { IdempotenceWindow } from './idempotence-window.js'
import type { StreamGroup, StreamValue } from './stream-value.js'

type Feed = (bytes: Uint8Array) => void

export function digestStream(stream: StreamValue, feed: Feed, nowMs: number): void {
  say(feed, formatId(stream.lastId), formatId(stream.maxDeletedId), stream.entriesAdded, stream.length)
  // An entry a piece: where longer slices end depends on the pages.
  for (const run of stream.range(ID_MIN, ID_MAX, stream.length, 'backwards')) {
    for (const { bytes, from, to } of Array.from(run.singly()).reverse()) feed(bytes.subarray(from, to))
  }
  stream.extension?.digest(feed)
  for (const group of stream.eachGroup()) digestGroup(group, feed)
  if (stream.usesIdempotence) digestIdempotence(stream.idempotence, feed, nowMs)
}

function digestGroup(group: StreamGroup, feed: Feed): void {
  say(feed, group.name, formatId(group.lastDeliveredId), group.entriesRead, group.pendingCount)
  say(feed, group.position, group.releasedCount)
  // Without the seen time: a poll that delivers nothing is not journaled, so a replica's may be older.
  for (const { name, activeMs, pendingCount } of group.consumers()) say(feed, name, activeMs, pendingCount)
  for (const { id, ownerName, deliveredMs, deliveries } of group.pendingRange(ID_MIN, ID_MAX)) {
    say(feed, formatId(id), ownerName, deliveredMs, deliveries)
  }
  group.extension?.record.digest(feed)
  if (group.releasedCount === 0) return
  for (const { id, owner } of group.oldestPending(0)) if (owner === undefined) say(feed, formatId(id))
}

/** Without expired IDs, which each copy of a stream deletes at a time of its own. */
function digestIdempotence(idempotence: IdempotenceWindow, feed: Feed, nowMs: number): void {
  const { durationS, sizeMax, added, duplicates } = idempotence.figures(0, { durationS: 0, sizeMax: 0 })
  say(feed, durationS, sizeMax, added, duplicates)
  const knownFromMs = addedMsMin({ durationS, sizeMax }, nowMs)
  for (const producer of idempotence.producers()) {
    const known = Array.from(producer.contents()).filter(({ addedMs }) => addedMs >= knownFromMs)
    if (known.length > 0) say(feed, producer.name)
    for (const { digest, id, addedMs } of known) say(feed, digest, formatId(id), addedMs)
  }
}

/** Each value is a piece; names are latin1. */
function say(feed: Feed, ...values: readonly (string | number | bigint | undefined)[]): void {
  for (const value of values) feed(Buffer.from(String(value), 'latin1'))
}
