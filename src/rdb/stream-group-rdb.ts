// Writes the parts of consumer groups to a dump. The layout is in stream-rdb.ts.

import type { Count } from '../types/stream/count.js'
import { filtered } from '../types/stream/groups/pending-lists.js'
import type { CountedList, PendingLists } from '../types/stream/groups/pending-lists.js'
import type { GroupConsumer } from '../types/stream/stream-api.js'
import type { GroupPart } from '../types/stream/stream-parts.js'
import type { StreamGroup } from '../types/stream/stream-value.js'
import { RDB_VERSION, RELEASED_OWNER } from './rdb-dialect.js'
import type { RdbWriter } from './rdb-writer.js'

export function writeGroupPart(writer: RdbWriter, part: GroupPart, version: number): void {
  if (part.kind === 'group') writeGroup(writer, part.state, part.lists, version)
  else if (part.kind === 'consumer') {
    if (part.state.name === RELEASED_OWNER && needsOwner(part.source, version)) return
    writeConsumer(writer, part.state, part.lists.ownedBy(part.state), version)
  } else if (part.kind === 'pending' && version >= RDB_VERSION.RELEASED) {
    writeIds(writer, part.lists.released(part.source))
  }
}

/** A version without released entries gives them to a consumer. */
function needsOwner(group: StreamGroup, version: number): boolean {
  return version < RDB_VERSION.RELEASED && group.releasedCount > 0
}

function writeGroup(writer: RdbWriter, group: StreamGroup, lists: PendingLists, version: number): void {
  writer.string(group.name)
  writer.id(group.lastDeliveredId)
  writer.length(unsigned((writer.key === undefined ? group.entriesRead : group.position) ?? -1))
  const all = lists.all(group)
  writer.length(all.count())
  for (const pending of all.entries()) {
    writer.rawId(pending.id)
    writer.int64(pending.deliveredMs)
    writer.length(unsigned(pending.deliveries))
  }
  if (!needsOwner(group, version)) return writer.length(group.consumerCount)
  writer.length(group.consumerCount + Number(group.consumer(RELEASED_OWNER) === undefined))
  writer.onLoss?.('the released state of pending entries')
  const owned = filtered(all.entries, ({ ownerName }) => ownerName === RELEASED_OWNER)
  writeConsumer(writer, { name: RELEASED_OWNER, seenMs: 0, activeMs: undefined }, owned, version)
}

function writeConsumer(
  writer: RdbWriter,
  consumer: Pick<GroupConsumer, 'name' | 'seenMs' | 'activeMs'>,
  owned: CountedList,
  version: number,
): void {
  writer.string(consumer.name)
  writer.int64(consumer.seenMs)
  if (version >= RDB_VERSION.ACTIVE_TIMES) writer.int64(consumer.activeMs ?? -1)
  writeIds(writer, owned)
}

function writeIds(writer: RdbWriter, list: CountedList): void {
  writer.length(list.count())
  for (const { id } of list.entries()) writer.rawId(id)
}

export function unsigned(count: Count): number | bigint {
  return typeof count === 'number' && count >= 0 ? count : BigInt.asUintN(64, BigInt(count))
}
