// Writes a consumer group to a dump. The layout is in stream-rdb.ts.

import type { Count } from '../types/stream/count.js'
import { filtered, PendingLists } from '../types/stream/groups/pending-lists.js'
import type { CountedList } from '../types/stream/groups/pending-lists.js'
import type { GroupConsumer, StreamGroup, StreamValue } from '../types/stream/stream-value.js'
import { RDB_VERSION, RELEASED_OWNER } from './rdb-dialect.js'
import type { RdbWriter } from './rdb-writer.js'

export function writeGroups(writer: RdbWriter, stream: StreamValue, version: number): void {
  const lists = new PendingLists(stream)
  writer.length(stream.groupCount)
  for (const group of stream.groupsToCopy()) {
    writer.text(group.name)
    writer.id(group.lastDeliveredId)
    writer.length(unsigned((writer.key === undefined ? group.entriesRead : group.position) ?? -1))
    const all = lists.all(group)
    writer.length(all.count())
    for (const pending of all.entries()) {
      writer.rawId(pending.id)
      writer.int64(pending.deliveredMs)
      writer.length(unsigned(pending.deliveries))
    }
    writeConsumers(writer, group, version, lists)
    if (version >= RDB_VERSION.RELEASED) writeIds(writer, lists.released(group))
  }
}

function writeConsumers(writer: RdbWriter, group: StreamGroup, version: number, lists: PendingLists): void {
  const write = (consumer: Pick<GroupConsumer, 'name' | 'seenMs' | 'activeMs'>, owned: CountedList): void => {
    writer.text(consumer.name)
    writer.int64(consumer.seenMs)
    if (version >= RDB_VERSION.ACTIVE_TIMES) writer.int64(consumer.activeMs ?? -1)
    writeIds(writer, owned)
  }
  const needsOwner = version < RDB_VERSION.RELEASED && group.releasedCount > 0
  writer.length(group.consumerCount + Number(needsOwner && group.consumer(RELEASED_OWNER) === undefined))
  if (needsOwner) {
    writer.onLoss?.('the released state of pending entries')
    const owned = filtered(lists.all(group).entries, ({ ownerName }) => ownerName === RELEASED_OWNER)
    write({ name: RELEASED_OWNER, seenMs: 0, activeMs: undefined }, owned)
  }
  for (const consumer of group.consumersToCopy()) {
    if (!needsOwner || consumer.name !== RELEASED_OWNER) write(consumer, lists.ownedBy(consumer))
  }
}

function writeIds(writer: RdbWriter, list: CountedList): void {
  writer.length(list.count())
  for (const { id } of list.entries()) writer.rawId(id)
}

export function unsigned(count: Count): number | bigint {
  return typeof count === 'number' && count >= 0 ? count : BigInt.asUintN(64, BigInt(count))
}
