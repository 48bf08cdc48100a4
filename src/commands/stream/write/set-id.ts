// XSETID.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { compareIds, ID_MAX, isZeroId, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { GroupLowering } from '../../../types/stream/groups/group-lowering.js'
import { hasManyGroups, Stream } from '../../../types/stream/stream-api.js'
import type { Count, StreamValue } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { defineStreamCommand, keysAt } from '../../table/spec.js'
import { takeId } from '../arguments.js'
import { extensionOf } from '../extension.js'
import { streamToWrite } from '../lookup.js'

interface SetIdOptions {
  key: string
  id: StreamId
  entriesAdded: Count | undefined
  maxDeletedId: StreamId | undefined
}

function parseSetId(a: Args): SetIdOptions {
  const options: SetIdOptions = { key: a.key(), id: takeId(a), entriesAdded: undefined, maxDeletedId: undefined }
  while (a.remaining > 1) {
    if (a.take('ENTRIESADDED')) {
      options.entriesAdded = a.int64()
      if (options.entriesAdded < 0) throw new ReplyError(streamErrors.entriesAddedNegative)
    } else if (a.take('MAXDELETEDID')) {
      const id = takeId(a)
      if (compareIds(options.id, id) < 0) throw new ReplyError(streamErrors.setIdBelowGivenTombstone)
      options.maxDeletedId = isZeroId(id) ? undefined : id
    } else {
      a.end()
    }
  }
  a.end()
  return options
}

/** @throws ReplyError */
function checkedStream(ctx: CommandContext, { key, id, entriesAdded }: SetIdOptions): StreamValue {
  const stream = streamToWrite(ctx, key)
  if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
  // Old journals and a Redis 7.0 primary may go below a deleted ID.
  if (!ctx.replaying && compareIds(id, stream.maxDeletedId) < 0) {
    throw new ReplyError(streamErrors.setIdBelowTombstone)
  }
  if (stream.length > 0) {
    const above = nextId(id)
    if (above !== undefined && stream.countRange(above, ID_MAX) > 0) throw new ReplyError(streamErrors.setIdBelowTop)
    if (entriesAdded !== undefined && entriesAdded < stream.length) {
      throw new ReplyError(streamErrors.entriesAddedBelowLength)
    }
  }
  return stream
}

function setId(ctx: CommandContext, { key, id, entriesAdded, maxDeletedId }: SetIdOptions, stream: StreamValue): void {
  // Followers find gaps by the count and by these two IDs.
  const hidesRemovals =
    (entriesAdded !== undefined && entriesAdded !== stream.entriesAdded) ||
    compareIds(id, stream.lastId) < 0 ||
    (maxDeletedId !== undefined && compareIds(maxDeletedId, stream.maxDeletedId) < 0)
  if (hidesRemovals) ctx.keyspace.hooks.onRemovingStream?.(ctx.db, ctx.db.findEvenExpired(key)!)
  const isLower = compareIds(id, stream.lastId) < 0
  stream.setId(id, entriesAdded, maxDeletedId)
  if (isLower) extensionOf(stream)?.afterLowering(stream)
  ctx.changed()
  ctx.notify('t', 'xsetid', key)
}

function* setIdAmongMany(ctx: CommandContext, options: SetIdOptions): Steps {
  const lowering = new GroupLowering(options.id, options.entriesAdded)
  const advance = (): boolean => {
    const stream = checkedStream(ctx, options)
    if (hasManyGroups(stream) && !lowering.prepare(stream, bytes => ctx.reserveMemory(bytes))) return false
    setId(ctx, options, stream)
    return true
  }
  while (!(yield* step(advance)));
  const finish = (): boolean => {
    const stream = streamToWrite(ctx, options.key)
    if (!(stream instanceof Stream)) return true
    lowering.finish(stream)
    return lowering.isFinished
  }
  if (!lowering.isFinished) while (!(yield* step(finish)));
  ctx.reply.ok()
}

export const xsetid = defineStreamCommand<SetIdOptions>({
  name: 'xsetid',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Sets the last ID of a stream, and its counters, for tools that rebuild streams.',
  complexity: 'O(1)',
  parse: parseSetId,
  run(ctx, options) {
    const stream = checkedStream(ctx, options)
    if (hasManyGroups(stream)) return setIdAmongMany(ctx, options)
    setId(ctx, options, stream)
    return ctx.reply.ok()
  },
})
