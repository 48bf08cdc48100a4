// XINFO STREAM FULL behind the fields: entries, and groups with their consumers and pending entries. What is long is
// written as the client takes it: entries as they are now, a group or a consumer at a time, each as it is when its turn
// comes, with its pending entries of that moment. A group that was dropped meanwhile has its figures, and neither
// consumers nor pending entries.

import { WorkingMemory } from '../../../base/working-memory.js'
import { assert } from '../../../base/assert.js'
import { ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { ConsumerGroup } from '../../../types/stream/stream-api.js'
import type { Consumer, GroupConsumer, StreamGroup, Pending, StreamValue } from '../../../types/stream/stream-api.js'
import { writeField, writeMap } from '../../shared/reply-fields.js'
import type { CommandContext } from '../../table/context.js'
import { JoinedReply, ReadReply, ShortReply, SteppedReply } from '../../shared/long-reply.js'
import type { LongReply, WritePart } from '../../shared/long-reply.js'
import { entriesReply, writeEntries } from '../read/replies.js'
import { factsOf, NEVER, writeProgress } from './progress.js'
import type { InfoFacts } from './progress.js'
import { isLong } from '../read/read.js'
import { requireRangeFits } from '../read/reply-size.js'

/** Groups, consumers and pending entries that are told of at once; more of them are told a piece at a time. */
export const LISTED_AT_ONCE = 1000

/** What a pending entry takes in a reply that is built at once, with its objects. */
export const LISTED_ROW_BYTES = 256

/** `reply` holds groups or consumers of `stream`, which therefore stays loaded until the reply is closed. */
export function pinning({ object }: StreamValue, reply: LongReply): LongReply {
  assert(object !== undefined, 'nothing of a packed stream is long')
  object.pin()
  return {
    fetch: () => reply.fetch(),
    write: out => reply.write(out),
    get cost() {
      return reply.cost
    },
    renew: () => reply.renew?.(),
    close() {
      reply.close()
      object.unpin()
    },
  }
}

/**
 * @param count entries, or pending entries, per list
 * @param between writes what stands between the entries and the groups
 */
export function writeInFull(
  ctx: CommandContext,
  stream: StreamValue,
  count: number,
  between: (reply: Reply) => void,
): void {
  const { reply } = ctx
  const groups = stream.groups()
  const rest: LongReply[] = []
  // Very many consumers are read before the reply begins, for which the command comes back.
  for (const group of groups) if (group.consumerCount > LISTED_AT_ONCE) group.consumers()
  reply.latin1('entries')
  const range = { from: 0, to: Math.min(count, stream.length) }
  if (isLong(ctx, stream, ID_MIN, count)) {
    reply.array(range.to)
    rest.push(entriesReply(stream, range))
  } else {
    requireRangeFits(stream, ID_MIN, ID_MAX, count)
    writeEntries(reply, [...stream.range(ID_MIN, ID_MAX, count)])
  }
  const writeHead = (out: Reply): void => {
    between(out)
    out.latin1('groups')
    out.array(groups.length)
  }
  const inChunks = rest.length > 0 || (ctx.mayStream && stream.record === undefined && isMany(groups, count))
  if (!inChunks)
    new WorkingMemory().charge(
      LISTED_ROW_BYTES,
      groups.reduce((rows, group) => rows + listedRows(group, count), 0),
    )
  const parts = partsOf(groups, factsOf(ctx), count, inChunks)
  if (inChunks) {
    rest.push(new ShortReply(writeHead), new SteppedReply(parts))
    return ctx.stream(pinning(stream, new JoinedReply(rest)))
  }
  writeHead(reply)
  for (const part of parts) part(reply)
}

/** An upper bound. A pending entry is listed twice: with its group and with its owner. */
function listedRows({ pendingCount, consumerCount }: StreamGroup, count: number): number {
  return Math.min(pendingCount, count) + Math.min(pendingCount, count * consumerCount)
}

function isMany(groups: readonly StreamGroup[], count: number): boolean {
  let listed = 0
  for (const group of groups) {
    listed += 1 + group.consumerCount + listedRows(group, count)
    if (listed > LISTED_AT_ONCE) return true
  }
  return false
}

function* partsOf(
  groups: readonly StreamGroup[],
  facts: InfoFacts,
  count: number,
  inChunks: boolean,
): Generator<WritePart> {
  const many = inChunks ? LISTED_AT_ONCE : Infinity
  for (const group of groups) {
    const consumers = group.dropped ? [] : group.consumers()
    yield reply => {
      writeGroup(reply, group, facts)
      return writePending(reply, group, undefined, count, many)
    }
    yield reply => {
      reply.latin1('consumers')
      return void reply.array(consumers.length)
    }
    for (const consumer of consumers) {
      yield reply => {
        group.catchUp()
        const { name, seenMs, activeMs = NEVER, pendingCount } = consumer
        writeMap(reply, { name, 'seen-time': seenMs, 'active-time': activeMs, 'pel-count': pendingCount }, 1)
        return writePending(reply, group, consumer, count, many)
      }
    }
  }
}

function writeGroup(reply: Reply, group: StreamGroup, facts: InfoFacts): void {
  reply.map(8)
  writeField(reply, 'name', group.name)
  writeField(reply, 'last-delivered-id', group.lastDeliveredId)
  writeProgress(reply, group, facts)
  writeField(reply, 'pel-count', group.pendingCount)
  writeField(reply, 'nacked-count', group.releasedCount)
}

/** Those of `owner`, or of all. @param many more rows than so many are left to be written a page at a time */
function writePending(
  reply: Reply,
  group: StreamGroup,
  owner: GroupConsumer | undefined,
  count: number,
  many: number,
): LongReply | undefined {
  const rows = group.dropped ? 0 : Math.min((owner ?? group).pendingCount, count)
  const rowWriter = (out: Reply) => (row: Pending) => {
    out.array(owner === undefined ? 4 : 3)
    out.streamId(row.id)
    if (owner === undefined) out.latin1(row.ownerName)
    out.integer(row.deliveredMs)
    out.integer(row.deliveries)
  }
  reply.latin1('pending')
  reply.array(rows)
  if (rows > many && group instanceof ConsumerGroup)
    return new ReadReply(group.pendingRead(rows, owner as Consumer | undefined), rowWriter)
  if (rows === 0) return undefined
  const all = Iterator.from(group.pendingRange(ID_MIN, ID_MAX, owner))
  all.take(rows).forEach(rowWriter(reply))
  return undefined
}
