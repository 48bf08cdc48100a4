// XINFO and its subcommands.
// Field names and their order are Redis' own; consumers have the times of Redis 7.2.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { versionNumber } from '../../../base/version.js'
import type { Reply } from '../../../resp/reply.js'
import type { GroupConsumer, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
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
import { factsOf, NEVER, writeAges, writeProgress } from './progress.js'
import type { InfoFacts } from './progress.js'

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
  writeEntry(reply, stream.first())
  reply.latin1('last-entry')
  writeEntry(reply, stream.last())
}

function writeFull(ctx: CommandContext, stream: StreamValue, count: number): void {
  const { streamCapacity } = ctx.server.config.values
  writeMap(ctx.reply, streamFields(ctx, stream), streamCapacity ? 3 : 2)
  writeInFull(ctx, stream, count, out => {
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
  if (items.length > LISTED_AT_ONCE && ctx.mayStream) return ctx.stream(pinning(stream, new ListedReply(items, write)))
  for (const item of items) write(ctx.reply, item)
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
    const found = streamNeeded(ctx, options.key)
    const fullCount = unwrap(options.fullCount)
    if (fullCount === undefined) writeShort(ctx, found)
    else writeFull(ctx, found, fullCount)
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
  run(ctx, key) {
    const stream = streamNeeded(ctx, key)
    const facts = factsOf(ctx)
    const ages = ctx.server.config.values.streamGroupAges
    const found = stream.groups()
    ctx.reply.array(found.length)
    writeListed(ctx, stream, found, (reply, group) => writeGroup(reply, group, facts, ages))
  },
})

function writeGroup(reply: Reply, group: StreamGroup, facts: InfoFacts, ages: boolean): void {
  reply.map(ages ? 8 : 6)
  writeField(reply, 'name', group.name)
  writeField(reply, 'consumers', group.consumerCount)
  writeField(reply, 'pending', group.pendingCount)
  writeField(reply, 'last-delivered-id', group.lastDeliveredId)
  writeProgress(reply, group, facts)
  if (ages) writeAges(reply, group, facts)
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
  run(ctx, options) {
    const stream = streamNeeded(ctx, options.key)
    const group = stream.group(options.group)
    if (group === undefined) throw new ReplyError(streamErrors.noGroup(options.key, options.group))
    const found = group.consumers()
    const { nowMs } = ctx
    ctx.reply.array(found.length)
    writeListed(ctx, stream, found, (reply, consumer) => {
      group.catchUp()
      writeConsumer(reply, consumer, nowMs)
    })
  },
})

function writeConsumer(reply: Reply, consumer: GroupConsumer, nowMs: number): void {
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
