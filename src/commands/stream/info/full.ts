// XINFO STREAM FULL behind the fields: entries, and groups with their consumers and pending entries. What is long is
// written as the client takes it: entries as they are now, a group or a consumer at a time, each as it is when its turn
// comes, with its pending entries of that moment. A group that was dropped meanwhile has its figures, and neither
// consumers nor pending entries.

import { WorkingMemory } from '../../../base/working-memory.js'
import { assert } from '../../../base/assert.js'
import { ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { ReplyWriter } from '../../../resp/reply-writer.js'
import { ConsumerGroup } from '../../../types/stream/stream-api.js'
import type { Consumer, GroupConsumer, Pending, Stream } from '../../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { writeField, writeMap } from '../../shared/reply-fields.js'
import type { CommandContext } from '../../table/context.js'
import { BytesReply, JoinedReply, ReadReply, ShortReply, SteppedReply } from '../../shared/long-reply.js'
import type { LongReply, WritePart } from '../../shared/long-reply.js'
import { entriesReply, writeEntries } from '../read/replies.js'
import type { ConsumerRow, ListedGroup } from './listing.js'
import { factsOf, groupRowOf, NEVER } from './progress.js'
import type { GroupRow, InfoFacts } from './progress.js'
import { atOnceBytesMax, requireRangeFits } from '../read/reply-size.js'

/** Groups, consumers and pending entries that are told of at once; more of them are told a piece at a time. */
export const LISTED_AT_ONCE = 1000

/** What a pending entry takes in a reply that is built at once, with its objects. */
export const LISTED_ROW_BYTES = 256

/** Among very many groups, one with so few rows is written in one piece, and unloaded again. */
const SMALL_GROUP_ROWS = 64

/** What was listed in steps, because it is too much to load: the groups, and the consumers of some by their number. */
export interface Crowd {
  readonly groups: readonly ListedGroup[]
  readonly consumers: ReadonlyMap<number, readonly ConsumerRow[]>
}

/**
 * `reply` refers to a stream or a group, which therefore stays loaded until the reply is closed.
 * @param parts so do its groups or consumers
 */
export function pinning({ object }: Pick<StreamValue, 'object'>, reply: LongReply, parts = true): LongReply {
  assert(object !== undefined, 'nothing of a packed stream is long')
  object.pin(parts)
  return {
    fetch: () => reply.fetch?.(),
    write: (out, bytesMax) => reply.write(out, bytesMax),
    get nextBytes() {
      return reply.nextBytes ?? 0
    },
    get cost() {
      return reply.cost
    },
    renew: bytesMax => reply.renew?.(bytesMax),
    close() {
      reply.close()
      object.unpin(parts)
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
  crowd: Crowd | undefined,
  between: (reply: Reply) => void,
): void {
  const { reply } = ctx
  const groups = crowd === undefined ? stream.groups() : []
  const rest: LongReply[] = []
  // Very many consumers are read before the reply begins, for which the command comes back.
  for (const group of groups) if (group.consumerCount > LISTED_AT_ONCE) group.consumers()
  reply.latin1('entries')
  // The groups are shown as they are when their turn comes, which a transaction does not allow.
  const mayStream = ctx.mayStream && ctx.isTopLevel
  const range = stream.range(ID_MIN, ID_MAX, count)
  if (mayStream && range.exceeds(atOnceBytesMax(ctx, Infinity))) {
    const long = range.open()
    reply.array(long.count)
    rest.push(entriesReply(long))
  } else {
    requireRangeFits(ctx, stream, ID_MIN, ID_MAX, count)
    writeEntries(reply, range.read())
  }
  const writeHead = (out: Reply): void => {
    between(out)
    out.latin1('groups')
    out.array((crowd?.groups ?? groups).length)
  }
  const isMuch = crowd !== undefined || (stream.record === undefined && isMany(groups, count))
  const inChunks = mayStream && isMuch
  if (!inChunks) {
    let rows = 0
    for (const group of crowd?.groups ?? groups) rows += listedRows(group, count)
    new WorkingMemory().charge(LISTED_ROW_BYTES, rows)
  }
  const layout: Layout = { facts: factsOf(ctx), count, many: inChunks ? LISTED_AT_ONCE : Infinity }
  const parts = crowd === undefined ? partsOf(groups, layout) : partsOfCrowd(stream as Stream, crowd, layout)
  if (inChunks) {
    rest.push(new ShortReply(writeHead), new SteppedReply(parts))
    return ctx.stream(pinning(stream, new JoinedReply(rest), crowd === undefined))
  }
  const behind = rest.length > 0 ? Object.assign(new ReplyWriter(), { protocol: reply.protocol }) : undefined
  writeHead(behind ?? reply)
  for (const part of parts) part(behind ?? reply)
  if (behind !== undefined) ctx.stream(new JoinedReply([...rest, new BytesReply(behind.take())]))
}

/** An upper bound. A pending entry is listed twice: with its group and with its owner. */
function listedRows({ pendingCount, consumerCount }: StreamGroup | GroupRow, count: number): number {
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

interface Layout {
  readonly facts: InfoFacts
  readonly count: number
  /** More pending entries than this are left to be written a page at a time. */
  readonly many: number
}

function* partsOf(groups: readonly StreamGroup[], layout: Layout): Generator<WritePart> {
  for (const group of groups) {
    const consumers = group.dropped ? [] : group.consumers()
    yield* headOf(group, consumers.length, layout)
    for (const consumer of consumers) yield reply => writeConsumer(reply, group, consumer, layout)
  }
}

function* headOf(group: StreamGroup, consumers: number, { facts, count, many }: Layout): Generator<WritePart> {
  yield reply => {
    writeGroup(reply, groupRowOf(group, facts, false), group.releasedCount)
    return writePending(reply, group, undefined, count, many)
  }
  yield reply => {
    reply.latin1('consumers')
    return void reply.array(consumers)
  }
}

function* partsOfCrowd(stream: Stream, { groups, consumers }: Crowd, layout: Layout): Generator<WritePart> {
  for (const row of groups) {
    yield reply => {
      let rest: LongReply | undefined
      const write = (group: ConsumerGroup): void => {
        const listed = consumers.get(row.number)
        const parts = listed === undefined ? partsOf([group], layout) : partsOfListed(group, listed, layout)
        const isSmall = group.consumerCount + listedRows(group, layout.count) <= SMALL_GROUP_ROWS
        if (layout.many === Infinity || (isSmall && listed === undefined)) for (const part of parts) part(reply)
        else rest = pinning(group, new SteppedReply(parts), listed === undefined)
      }
      if (stream.object.droppedEpoch === 0 && stream.groupTable.visit(row.number, write)) return rest
      writeGroup(reply, { ...row, lag: undefined }, 0)
      for (const name of ['pending', 'consumers']) writeEmpty(reply, name)
      return undefined
    }
  }
}

function* partsOfListed(group: ConsumerGroup, rows: readonly ConsumerRow[], layout: Layout): Generator<WritePart> {
  yield* headOf(group, rows.length, layout)
  for (const row of rows) {
    yield reply => {
      let isLengthy = false
      const writeIfShort = (consumer: Consumer): void => {
        isLengthy = Math.min(consumer.pendingCount, layout.count) > layout.many
        if (!isLengthy) writeConsumer(reply, group, consumer, layout)
      }
      if (!group.dropped && group.visitConsumer(row.number, writeIfShort))
        return isLengthy ? pinning(group, writeConsumer(reply, group, group.consumer(row.name)!, layout)!) : undefined
      writeConsumerFields(reply, row)
      writeEmpty(reply, 'pending')
      return undefined
    }
  }
}

function writeEmpty(reply: Reply, name: string): void {
  reply.latin1(name)
  reply.array(0)
}

function writeGroup(reply: Reply, row: GroupRow, releasedCount: number): void {
  reply.map(8)
  writeField(reply, 'name', row.name)
  writeField(reply, 'last-delivered-id', row.lastDeliveredId)
  writeField(reply, 'entries-read', row.entriesRead)
  writeField(reply, 'lag', row.lag)
  writeField(reply, 'pel-count', row.pendingCount)
  writeField(reply, 'nacked-count', releasedCount)
}

function writeConsumer(
  reply: Reply,
  group: StreamGroup,
  consumer: GroupConsumer,
  layout: Layout,
): LongReply | undefined {
  group.catchUp()
  writeConsumerFields(reply, consumer)
  return writePending(reply, group, consumer, layout.count, layout.many)
}

function writeConsumerFields(reply: Reply, { name, seenMs, activeMs = NEVER, pendingCount }: ConsumerRow): void {
  writeMap(reply, { name, 'seen-time': seenMs, 'active-time': activeMs, 'pel-count': pendingCount }, 1)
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
