// XGROUP and its subcommands.

import { untilDone } from '../../../base/steps.js'
import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { formatId, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { preloadAcks } from '../../../types/stream/preload.js'
import type { Count, GroupConsumer, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineContainer } from '../../shared/container.js'
import { helpRow } from '../../shared/help.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { commandExtension, extensionOf } from '../extension.js'
import { putStream, withRoom } from '../forms.js'
import { noteSeen } from './consumers.js'
import { destroyGroup, moveGroup } from './lifecycle.js'
import { streamToWrite } from '../lookup.js'
import type { KeyedGroup } from '../target.js'
import { isOverdrawn, requireConsumerRoom, requireGroupRoom } from './disk-limits.js'
import { PAGED_ROW_BYTES, stepEntries, stepRows } from '../steps.js'
import { rangeIdAt, subcommandSyntax, takeId, tryParse, unwrap } from '../arguments.js'
import { ClaimOutcome } from './outcomes.js'

const OPTIONS_AT = 5
const CREATE_ARGC_MAX = 8
const SETID_ARGC_MAX = 7
/** Bounds the work of an extension when a consumer is deleted in one run. */
const REPORTED_IDS_MAX = 10_000
const DOLLAR = '$'

interface GroupOptions {
  key: string
  group: string
  /** '$' is what is last now. Redis looks for the group before it complains about the ID. */
  id: StreamId | typeof DOLLAR | ReplyError
  makeStream: boolean
  /** undefined = unknown. */
  entriesRead: Count | undefined
  /** Too many arguments, although each is an option: an error that comes after those about the key. */
  excess: ReplyError | undefined
}

function parseGroupOptions(a: Args, argcMax: number, readId: (a: Args) => StreamId): GroupOptions {
  const options: GroupOptions = {
    key: a.key(),
    group: a.text(),
    id: a.peekIs(DOLLAR) ? DOLLAR : tryParse(a, readId),
    makeStream: false,
    entriesRead: undefined,
    excess: a.request.argc > argcMax ? subcommandSyntax('XGROUP', a) : undefined,
  }
  a.at = OPTIONS_AT
  while (a.remaining > 0) {
    if (argcMax === CREATE_ARGC_MAX && a.take('MKSTREAM')) {
      options.makeStream = true
    } else if (a.remaining > 1 && a.take('ENTRIESREAD')) {
      const entriesRead = a.int64()
      if (entriesRead < -1) throw new ReplyError(streamErrors.entriesReadNegative)
      options.entriesRead = entriesRead < 0 ? undefined : entriesRead
    } else {
      throw subcommandSyntax('XGROUP', a)
    }
  }
  return options
}

/** '-' and '+' are IDs for SETID, though not for CREATE. */
function rangeId(a: Args): StreamId {
  return rangeIdAt(a.request, a.at, 0)
}

/** @throws ReplyError when the key does not exist or is no stream */
function streamNeeded(ctx: CommandContext, key: string): StreamValue {
  const stream = streamToWrite(ctx, key)
  if (stream === undefined) throw new ReplyError(streamErrors.groupNeedsKey)
  return stream
}

/** @param addedBytes see withRoom() @throws ReplyError also when the group does not exist */
function groupNeeded(ctx: CommandContext, key: string, name: string, addedBytes?: number): StreamGroup {
  const stream = streamNeeded(ctx, key)
  const group = (addedBytes === undefined ? stream : withRoom(ctx, key, stream, addedBytes)).group(name)
  if (group === undefined) throw new ReplyError(streamErrors.noGroup(key, name))
  return group
}

function runCreate(ctx: CommandContext, options: GroupOptions): void {
  const { key, group } = options
  const known = options.makeStream ? streamToWrite(ctx, key) : streamNeeded(ctx, key)
  if (options.excess !== undefined) throw options.excess
  const id = options.id === DOLLAR ? (known?.lastId ?? ID_MIN) : unwrap(options.id)
  if (known?.group(group) !== undefined) throw new ReplyError(streamErrors.groupExists)
  commandExtension()?.beforeCreate(ctx, key, group)
  requireGroupRoom(ctx)
  const stream = withRoom(ctx, key, known, group.length) ?? putStream(ctx, key, group.length)
  if (known === undefined) ctx.signalModified(key)
  stream.createGroup(group, id, options.entriesRead)
  ctx.reply.ok()
  const made = options.makeStream ? ['MKSTREAM'] : []
  const read = options.entriesRead === undefined ? [] : ['ENTRIESREAD', options.entriesRead]
  if (options.id === DOLLAR) ctx.effect('XGROUP', 'CREATE', key, group, formatId(id), ...made, ...read)
  else ctx.changed()
  ctx.notify('t', 'xgroup-create', key)
}

const create = defineStreamCommand<GroupOptions>({
  name: 'xgroup|create',
  arity: -5,
  flags: Flag.Write | Flag.DenyOom | Flag.UsesReserve | Flag.SetsUp,
  keys: keysAt(['RW', 'insert'], 2),
  summary: 'Creates a consumer group that has read up to an ID, and the stream if asked.',
  complexity: 'O(1)',
  parse: a => parseGroupOptions(a, CREATE_ARGC_MAX, takeId),
  run: runCreate,
})

const setId = defineStreamCommand<GroupOptions>({
  name: 'xgroup|setid',
  arity: -5,
  flags: Flag.Write | Flag.Delivers,
  keys: keysAt(['RW', 'update'], 2),
  summary: 'Sets the ID up to which a group has read.',
  complexity: 'O(1)',
  parse: a => parseGroupOptions(a, SETID_ARGC_MAX, rangeId),
  run(ctx, options) {
    const { key } = options
    const group = groupNeeded(ctx, key, options.group)
    if (options.excess !== undefined) throw options.excess
    const stream = streamNeeded(ctx, key)
    const id = options.id === DOLLAR ? stream.lastId : unwrap(options.id)
    moveGroup(ctx, { key, stream, group }, id, options.entriesRead, () => {
      ctx.reply.ok()
      const read = options.entriesRead === undefined ? [] : ['ENTRIESREAD', options.entriesRead]
      if (options.id === DOLLAR) ctx.effect('XGROUP', 'SETID', key, options.group, formatId(id), ...read)
      else ctx.changed()
    })
  },
})

const destroy = defineStreamCommand({
  name: 'xgroup|destroy',
  arity: 4,
  flags: Flag.Write | Flag.Frees,
  keys: keysAt(['RW', 'delete'], 2),
  summary: 'Removes a consumer group with its consumers and pending entries.',
  complexity: 'O(1); consumers and pending entries are reclaimed in the background',
  parse: a => ({ key: a.key(), group: a.text() }),
  run(ctx, { key, group }) {
    ctx.reply.integer(Number(destroyGroup(ctx, key, streamNeeded(ctx, key), group, () => ctx.changed())))
  },
})

interface ConsumerOptions {
  key: string
  group: string
  consumer: string
}

function parseConsumer(a: Args): ConsumerOptions {
  return { key: a.key(), group: a.text(), consumer: a.text() }
}

const createConsumer = defineStreamCommand({
  name: 'xgroup|createconsumer',
  arity: 5,
  flags: Flag.Write | Flag.DenyOom | Flag.UsesReserve | Flag.SetsUp,
  keys: keysAt(['RW', 'insert'], 2),
  since: '6.2.0',
  summary: 'Creates a consumer in a group; returns 0 when there is one of that name.',
  complexity: 'O(log C) in the consumers',
  parse: parseConsumer,
  run(ctx, { key, group, consumer }) {
    const found = groupNeeded(ctx, key, group, consumer.length)
    requireConsumerRoom(ctx, found, consumer)
    const { created } = found.ensureConsumer(consumer, ctx.nowMs)
    ctx.reply.integer(created ? 1 : 0)
    if (!created) return
    ctx.changed()
    ctx.notify('t', 'xgroup-createconsumer', key)
  },
})

/** About the pending entries of one page. */
const PAGE_ROWS = 128

/**
 * Drops one step of the consumer's pending entries if it has more than that, and returns how many. A step journals its
 * IDs, so a full disk gets the deletion in one run.
 */
function dropSome(ctx: CommandContext, target: KeyedGroup, name: string): number {
  const { key, stream, group } = target
  const consumer = group.consumer(name)
  if (consumer === undefined || consumer.pendingCount <= stepRows(ctx) || isOverdrawn(ctx)) return 0
  // Entries that lie among those of other consumers can make a page dirty each.
  const dirtyRows = Math.min(group.pendingCount, consumer.pendingCount * PAGE_ROWS)
  if (dirtyRows <= stepEntries(ctx)) return 0
  ctx.reserveMemory(dirtyRows * PAGED_ROW_BYTES)
  const ids = firstOwned(
    consumer,
    Math.max(Math.floor((stepEntries(ctx) * consumer.pendingCount) / dirtyRows), stepRows(ctx)),
  )
  const list = StreamIdList.of(ids)
  preloadAcks(group, list)
  const outcome = new ClaimOutcome(ctx, key, { group: group.name, consumer: name }, ids.length)
  noteSeen(ctx, consumer)
  group.ackAll(list)
  for (const id of ids) outcome.removed(id)
  outcome.journal(ctx.nowMs, false)
  extensionOf(stream)?.afterDrop(ctx, target, ids)
  return ids.length
}

function firstOwned(consumer: GroupConsumer | undefined, max: number): StreamId[] {
  return consumer?.pendingCount ? Iterator.from(consumer.ownedIds()).take(max).toArray() : []
}

/** False if the consumer has entries left for a further step. @param deletion counts those of the earlier steps */
function deleteSome(ctx: CommandContext, deletion: ConsumerOptions & { dropped: number }): boolean {
  const { key, group, consumer, dropped } = deletion
  const found = groupNeeded(ctx, key, group)
  const target = { key, stream: found.stream, group: found }
  const extension = extensionOf(target.stream)
  const taken = extension?.takeBack(ctx, target, consumer, dropped === 0) || dropSome(ctx, target, consumer)
  deletion.dropped += taken
  if (taken > 0 && found.consumer(consumer)!.pendingCount > 0) return false
  const ids = extension && firstOwned(found.consumer(consumer), REPORTED_IDS_MAX)
  const pending = found.deleteConsumer(consumer)
  ctx.reply.integer(deletion.dropped + (pending ?? 0))
  if (pending === undefined) return true
  if (taken > 0) ctx.effect('XGROUP', 'DELCONSUMER', key, group, consumer)
  else ctx.changed()
  extension?.afterDrop(ctx, target, ids!)
  ctx.notify('t', 'xgroup-delconsumer', key)
  return true
}

const deleteConsumer = defineStreamCommand({
  name: 'xgroup|delconsumer',
  arity: 5,
  flags: Flag.Write | Flag.Frees,
  keys: keysAt(['RW', 'delete'], 2),
  summary: 'Deletes a consumer and its pending entries, which a policy retries; returns how many those were.',
  complexity: 'O(N) in its pending entries',
  parse: parseConsumer,
  run: (ctx, options) => untilDone(deleteSome, ctx, { ...options, dropped: 0 }),
})

const help = helpRow('xgroup', 'stream', [
  [
    'CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]',
    'A new group that has read up to the ID; MKSTREAM makes the stream if need be.',
  ],
  ['CREATECONSUMER <key> <group> <consumer>', 'A new consumer of the group.'],
  ['DELCONSUMER <key> <group> <consumer>', 'Deletes the consumer and what it has pending.'],
  ['DESTROY <key> <group>', 'Removes the group.'],
  ['SETID <key> <group> <id|$> [ENTRIESREAD <count>]', 'Sets up to where the group has read, and its counter.'],
])

export const xgroup = defineContainer({
  name: 'xgroup',
  group: 'stream',
  since: '5.0.0',
  summary: 'Consumer groups of a stream.',
  complexity: 'By subcommand',
  subcommands: [create, createConsumer, deleteConsumer, destroy, help, setId],
})
