// Writes a consumer group to a dump. The layout is in stream-rdb.ts.

import { compareIds, ID_MAX, ID_MIN } from '../base/stream-id.js'
import type { StreamId } from '../base/stream-id.js'
import type { Count } from '../types/stream/count.js'
import type { ConsumerGroup } from '../types/stream/groups/group.js'
import type { Pending } from '../types/stream/pel/pending.js'
import type { Stream } from '../types/stream/stream.js'
import { RDB_VERSION, RELEASED_OWNER } from './rdb-dialect.js'
import type { RdbWriter } from './rdb-writer.js'

type IdTest = (id: StreamId) => boolean

interface PendingList {
  readonly count: number
  entries(): Iterable<Pending>
}

export function writeGroups(writer: RdbWriter, stream: Stream, version: number): void {
  const isDropped = deferredDrops(stream)
  writer.length(stream.groupCount)
  if (stream.rows.readOnly === true) stream.inspectGroups(group => writeGroup(writer, group, version, isDropped))
  else for (const group of stream.groups()) writeGroup(writer, group, version, isDropped)
}

function writeGroup(writer: RdbWriter, group: ConsumerGroup, version: number, isDropped: IdTest | undefined): void {
  const list = (count: number, entries: () => Iterable<Pending>): PendingList =>
    // Listing nothing would create an empty tree.
    count === 0
      ? { count, entries: () => [] }
      : isDropped === undefined
        ? { count, entries }
        : filtered(entries, ({ id }) => !isDropped(id))
  writer.text(group.name)
  writer.id(group.lastDeliveredId)
  writer.length(unsigned((writer.key === undefined ? group.entriesRead : group.position) ?? -1))
  const all = list(group.pendingCount, () => group.pendingRange(ID_MIN, ID_MAX))
  writer.length(all.count)
  for (const pending of all.entries()) {
    writer.rawId(pending.id)
    writer.int64(pending.deliveredMs)
    writer.length(unsigned(pending.deliveries))
  }
  const writeConsumer = (name: string, seenMs: number, activeMs: number | undefined, owned: PendingList): void => {
    writer.text(name)
    writer.int64(seenMs)
    if (version >= RDB_VERSION.ACTIVE_TIMES) writer.int64(activeMs ?? -1)
    writeIds(writer, owned)
  }
  const needsOwner = version < RDB_VERSION.RELEASED && group.releasedCount > 0
  const consumers = group.consumers().filter(({ name }) => !needsOwner || name !== RELEASED_OWNER)
  writer.length(consumers.length + Number(needsOwner))
  if (needsOwner) {
    writer.onLoss?.('the released state of pending entries')
    writeConsumer(
      RELEASED_OWNER,
      0,
      undefined,
      filtered(all.entries, ({ ownerName }) => ownerName === RELEASED_OWNER),
    )
  }
  for (const consumer of consumers) {
    const owned = list(consumer.pendingCount, () => group.pendingRange(ID_MIN, ID_MAX, consumer))
    writeConsumer(consumer.name, consumer.seenMs, consumer.activeMs, owned)
  }
  if (version >= RDB_VERSION.RELEASED)
    writeIds(
      writer,
      list(group.releasedCount, () => released(group)),
    )
}

function* released(group: ConsumerGroup): Iterable<Pending> {
  for (const pending of group.oldestPending(0)) if (pending.owner === undefined) yield pending
}

function writeIds(writer: RdbWriter, list: PendingList): void {
  writer.length(list.count)
  for (const { id } of list.entries()) writer.rawId(id)
}

function filtered(source: () => Iterable<Pending>, keep: (pending: Pending) => boolean): PendingList {
  function* entries(): Iterable<Pending> {
    for (const pending of source()) if (keep(pending)) yield pending
  }
  let count = 0
  for (const _ of entries()) count++
  return { count, entries }
}

/** DELREF reaches many groups lazily, and a read-only group cannot catch up. Its dropped IDs must be left out. */
function deferredDrops(stream: Stream): IdTest | undefined {
  if (stream.rows.readOnly !== true || stream.dropped.size === 0) return undefined
  const { ranges, ids } = stream.dropped.since(0)
  const spans = [...ranges, ...ids.map(id => ({ first: id, last: id }))].sort((a, b) => compareIds(a.first, b.first))
  let highest = ID_MIN
  const reach = spans.map(({ last }) => (highest = compareIds(last, highest) > 0 ? last : highest))
  return id => {
    let low = 0
    for (let high = spans.length; low < high;) {
      const middle = (low + high) >>> 1
      if (compareIds(spans[middle].first, id) <= 0) low = middle + 1
      else high = middle
    }
    return low > 0 && compareIds(id, reach[low - 1]) <= 0
  }
}

export function unsigned(count: Count): number | bigint {
  return typeof count === 'number' && count >= 0 ? count : BigInt.asUintN(64, BigInt(count))
}
