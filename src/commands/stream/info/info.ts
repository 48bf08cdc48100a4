// XINFO and its subcommands.
// Field names and their order are Redis' own; consumers have the times of Redis 7.2.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { versionNumber } from '../../../base/version.js'
import type { Reply } from '../../../resp/reply.js'
import type { ConsumerGroup, Stream, StreamValue } from '../../../types/stream/stream-api.js'
import { writeField, writeFields, writeMap } from '../../shared/reply-fields.js'
import type { ReplyFields } from '../../shared/reply-fields.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineContainer } from '../../shared/container.js'
import { helpRow } from '../../shared/help.js'
import { ListedReply } from '../../shared/long-reply.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { tryParse, COUNT_ALL, unwrap, subcommandSyntax } from '../arguments.js'
import { streamAt } from '../lookup.js'
import { writeEntry } from '../read/replies.js'
import { idempotenceDefaults } from '../write/idempotence.js'
import { LISTED_AT_ONCE, pinning, writeInFull } from './full.js'
import type { Crowd } from './full.js'
import { Listing, LOADED_AT_ONCE } from './listing.js'
import type { ConsumerRow } from './listing.js'
import { factsOf, groupRowOf, NEVER } from './progress.js'
import type { GroupRow } from './progress.js'

const FULL_COUNT_DEFAULT = 10
const IDEMPOTENCE_SINCE = versionNumber('8.6.0')

/** @throws ReplyError when the key does not exist or is no stream */
function streamNeeded(ctx: CommandContext, key: string): StreamValue {
  const stream = streamAt(ctx, key)
  if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
  return stream
}

/** Entries per list of the full form, COUNT_ALL for all; undefined: the short form. */
function parseFullCount(a: Args): number | undefined {
  if (a.remaining === 0) return undefined
  if (!a.take('FULL')) throw subcommandSyntax('XINFO', a)
  if (a.remaining === 0) return FULL_COUNT_DEFAULT
  if (a.remaining !== 2 || !a.take('COUNT')) throw subcommandSyntax('XINFO', a)
  const count = a.integer()
  if (count < 0) return FULL_COUNT_DEFAULT
  return count === 0 ? COUNT_ALL : Math.min(count, COUNT_ALL)
}

/** The fields that both forms of XINFO STREAM begin with. */
function streamFields(ctx: CommandContext, stream: StreamValue): ReplyFields {
  const fields = {
    length: stream.length,
    'radix-tree-keys': stream.nodeCount,
    'radix-tree-nodes': stream.nodeCount + 1,
    'last-generated-id': stream.lastId,
    'max-deleted-entry-id': stream.maxDeletedId,
    'entries-added': stream.entriesAdded,
    'recorded-first-entry-id': stream.firstId,
  }
  // Some clients of earlier versions count the fields, or refuse those that they do not know.
  const { reportedRedisVersion } = ctx.server.config.values
  if (!stream.usesIdempotence && versionNumber(reportedRedisVersion) < IDEMPOTENCE_SINCE) return fields
  const defaults = idempotenceDefaults(ctx)
  const { durationS, sizeMax, producers, ids, added, duplicates } = stream.usesIdempotence
    ? stream.idempotence.figures(ctx.nowMs, defaults)
    : { ...defaults, producers: 0, ids: 0, added: 0, duplicates: 0 }
  return Object.assign(fields, {
    'idmp-duration': durationS,
    'idmp-maxsize': sizeMax,
    'pids-tracked': producers,
    'iids-tracked': ids,
    'iids-added': added,
    'iids-duplicates': duplicates,
  })
}

function writeShort(ctx: CommandContext, stream: StreamValue): void {
  const { reply } = ctx
  writeMap(reply, streamFields(ctx, stream), 3)
  writeField(reply, 'groups', stream.groupCount)
  reply.latin1('first-entry')
  writeEntry(reply, stream.range(ID_MIN, ID_MAX, 1).first())
  reply.latin1('last-entry')
  writeEntry(reply, stream.range(ID_MIN, ID_MAX, 1, 'backwards').first())
}

function writeFull(ctx: CommandContext, stream: StreamValue, count: number, crowd?: Crowd): void {
  const { streamCapacity } = ctx.server.config.values
  writeMap(ctx.reply, streamFields(ctx, stream), streamCapacity ? 3 : 2)
  writeInFull(ctx, stream, count, crowd, out => {
    if (streamCapacity) writeCapacity(out, stream)
  })
}

function writeCapacity(reply: Reply, stream: StreamValue): void {
  const capacity = stream.capacity()
  reply.latin1('capacity')
  writeFields(reply, [
    ['payload-entries', capacity.payloadEntries],
    ['payload-bytes', capacity.payloadBytes],
    ['payload-bytes-cached', capacity.payloadBytesCached],
    ['groups', capacity.groups],
    ['consumers', capacity.consumers],
    ['pending', capacity.pending],
    ['delivery-bytes', capacity.deliveryBytes],
  ])
}

/** Many items are written as the client takes them, each as it is then. */
function writeListed<T>(
  ctx: CommandContext,
  stream: StreamValue,
  items: readonly T[],
  write: (reply: Reply, item: T) => void,
): void {
  if (items.length > LISTED_AT_ONCE && ctx.mayStream && ctx.isTopLevel)
    return ctx.stream(pinning(stream, new ListedReply(items, write)))
  for (const item of items) write(ctx.reply, item)
}

/** As writeListed(), for rows that refer to nothing. */
function writeRows<T>(ctx: CommandContext, rows: readonly T[], write: (reply: Reply, row: T) => void): void {
  ctx.reply.array(rows.length)
  if (ctx.mayStream) ctx.stream(new ListedReply(rows, write))
  else for (const row of rows) write(ctx.reply, row)
}

/** The numbers of the groups that have too many consumers to load them at once. */
function crowdedGroups(stream: StreamValue): number[] {
  if (stream.object === undefined) return []
  return (stream as Stream).groupTable.numbersWhere(figures => figures.consumerCount > LOADED_AT_ONCE)
}

/**
 * The last step of a listing: `write`, unless the key has got another stream. The command then starts over, with
 * `again`.
 */
function* finish(listing: Listing, write: (stream: Stream) => boolean | void, again: () => Steps | void): Steps {
  const rest = yield* step(() => {
    const { stream } = listing
    return stream === undefined || write(stream) === false ? again() : undefined
  })
  if (rest) yield* rest
}

function tellInFull(ctx: CommandContext, key: string, count: number): Steps | void {
  const found = streamNeeded(ctx, key)
  const crowded = crowdedGroups(found)
  if (found.groupCount <= LOADED_AT_ONCE && crowded.length === 0) return writeFull(ctx, found, count)
  return listInFull(ctx, new Listing(ctx, key, found as Stream), crowded, count, () => tellInFull(ctx, key, count))
}

function* listInFull(
  ctx: CommandContext,
  listing: Listing,
  crowded: readonly number[],
  count: number,
  again: () => Steps | void,
): Steps {
  const crowd = { groups: yield* listing.groups(false), consumers: new Map<number, ConsumerRow[]>() }
  for (const number of crowded) crowd.consumers.set(number, yield* listing.consumers(number))
  yield* finish(listing, found => writeFull(ctx, found, count, crowd), again)
}

const stream = defineStreamCommand({
  name: 'xinfo|stream',
  arity: -3,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 2),
  summary: 'Facts about a stream; in full with its entries, groups, consumers and pending entries.',
  complexity: 'O(1); O(N) in what the full form lists',
  parse: a => ({ key: a.key(), fullCount: tryParse(a, parseFullCount) }),
  run(ctx, options) {
    if (typeof options.fullCount === 'number') return tellInFull(ctx, options.key, options.fullCount)
    const found = streamNeeded(ctx, options.key)
    unwrap(options.fullCount)
    writeShort(ctx, found)
  },
})

const groups = defineStreamCommand<string>({
  name: 'xinfo|groups',
  arity: 3,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 2),
  summary: 'The consumer groups of a stream: progress, lag and how much is pending.',
  complexity: 'O(G) in the groups',
  parse: a => a.key(),
  run: tellGroups,
})

function tellGroups(ctx: CommandContext, key: string): Steps | void {
  const found = streamNeeded(ctx, key)
  const ages = ctx.server.config.values.streamGroupAges
  if (found.groupCount > LOADED_AT_ONCE) return listGroups(ctx, key, new Listing(ctx, key, found as Stream), ages)
  const [facts, all] = [factsOf(ctx), found.groups()]
  ctx.reply.array(all.length)
  writeListed(ctx, found, all, (reply, group) => writeGroup(reply, groupRowOf(group, facts, ages), ages))
}

function* listGroups(ctx: CommandContext, key: string, listing: Listing, ages: boolean): Steps {
  const rows = yield* listing.groups(ages)
  const write = (): void => writeRows(ctx, rows, (reply, row) => writeGroup(reply, row, ages))
  yield* finish(listing, write, () => tellGroups(ctx, key))
}

function writeGroup(reply: Reply, row: GroupRow, ages: boolean): void {
  reply.map(ages ? 8 : 6)
  writeField(reply, 'name', row.name)
  writeField(reply, 'consumers', row.consumerCount)
  writeField(reply, 'pending', row.pendingCount)
  writeField(reply, 'last-delivered-id', row.lastDeliveredId)
  writeField(reply, 'entries-read', row.entriesRead)
  writeField(reply, 'lag', row.lag)
  if (!ages) return
  writeField(reply, 'oldest-pending-age', row.pendingAge)
  writeField(reply, 'oldest-undelivered-age', row.undeliveredAge)
}

const consumers = defineStreamCommand({
  name: 'xinfo|consumers',
  arity: 4,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 2),
  summary: 'The consumers of a group: what they have pending and when they were last seen and active.',
  complexity: 'O(C) in the consumers',
  tips: ['nondeterministic_output'],
  parse: a => ({ key: a.key(), group: a.text() }),
  run: (ctx, { key, group }) => tellConsumers(ctx, key, group),
})

function tellConsumers(ctx: CommandContext, key: string, name: string): Steps | void {
  const found = streamNeeded(ctx, key)
  const group = found.group(name)
  if (group === undefined) throw new ReplyError(streamErrors.noGroup(key, name))
  if (group.consumerCount > LOADED_AT_ONCE) {
    const listing = new Listing(ctx, key, found as Stream)
    return listConsumers(ctx, listing, (group as ConsumerGroup).number, () => tellConsumers(ctx, key, name))
  }
  const [{ nowMs }, all] = [ctx, group.consumers()]
  ctx.reply.array(all.length)
  writeListed(ctx, found, all, (reply, consumer) => {
    group.catchUp()
    writeConsumer(reply, consumer, nowMs)
  })
}

function* listConsumers(ctx: CommandContext, listing: Listing, number: number, again: () => Steps | void): Steps {
  const rows = yield* listing.consumers(number)
  const write = ({ groupTable }: Stream): boolean => {
    const { nowMs } = ctx
    if (groupTable.withId(number) === undefined) return false
    writeRows(ctx, rows, (reply, row) => writeConsumer(reply, row, nowMs))
    return true
  }
  yield* finish(listing, write, again)
}

function writeConsumer(reply: Reply, consumer: ConsumerRow, nowMs: number): void {
  const { activeMs } = consumer
  reply.map(4)
  writeField(reply, 'name', consumer.name)
  writeField(reply, 'pending', consumer.pendingCount)
  writeField(reply, 'idle', Math.max(nowMs - consumer.seenMs, 0))
  writeField(reply, 'inactive', activeMs === undefined ? NEVER : Math.max(nowMs - activeMs, 0))
}

const help = helpRow('xinfo', 'stream', [
  ['CONSUMERS <key> <group>', 'The consumers of the group.'],
  ['GROUPS <key>', 'The consumer groups of the stream.'],
  [
    'STREAM <key> [FULL [COUNT <count>]]',
    'Facts about the stream; FULL lists entries, groups and pending entries too.',
  ],
])

export const xinfo = defineContainer({
  name: 'xinfo',
  group: 'stream',
  since: '5.0.0',
  summary: 'Facts about streams, groups and consumers.',
  complexity: 'By subcommand',
  subcommands: [consumers, groups, help, stream],
})
