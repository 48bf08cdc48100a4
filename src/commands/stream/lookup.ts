// Finds the stream and the group that a command works on.

import { ReplyError } from '../../base/errors.js'
import { streamErrors } from '../../base/stream-errors.js'
import type { KeyEntry } from '../../keyspace/keyspace.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { commandExtension, extensionOf } from './extension.js'
import type { FoundGroup } from './target.js'

/** The stream of a key, looked up as Redis' reading commands do. @throws ReplyError WRONGTYPE */
export function streamAt(ctx: CommandContext, key: string): StreamValue | undefined {
  return noted(ctx, key, ctx.db.valueToRead<StreamValue>(key, 'stream'))
}

function noted<S extends StreamValue | undefined>(ctx: CommandContext, key: string, stream: S): S {
  extensionOf(stream)?.onLookup(ctx, key, stream!)
  return stream
}

/** The stream after its extension has caught up, which may have changed its form. */
export function updated<S extends StreamValue | undefined>(
  ctx: CommandContext,
  key: string,
  stream: S,
): S | StreamValue {
  if (stream === undefined || ctx.db.extension?.mayBeOutdated(key) !== true || ctx.replaying) return stream
  commandExtension()!.update(ctx, key)
  return noted(ctx, key, ctx.db.findEvenExpired(key)!.value as StreamValue)
}

/** As streamAt(), for commands that Redis counts as neither hit nor miss. */
export function streamToWrite(ctx: CommandContext, key: string): StreamValue | undefined {
  return updated(ctx, key, noted(ctx, key, ctx.db.valueToWrite<StreamValue>(key, 'stream')))
}

/** The stream of a key if it is one now: for somebody who waits no other type is an error, and no look-up counts. */
export function streamIfAny(ctx: CommandContext, key: string): StreamValue | undefined {
  return noted(ctx, key, streamOf(ctx.db.peek(key)))
}

/** A key of another type counts as missing. */
export function streamOf(entry: KeyEntry | undefined): StreamValue | undefined {
  return entry?.type === 'stream' ? (entry.value as StreamValue) : undefined
}

/** Both, or the error of XPENDING, XCLAIM and XAUTOCLAIM. @throws ReplyError NOGROUP, WRONGTYPE */
export function groupAt(ctx: CommandContext, key: string, name: string): FoundGroup {
  return groupOf(streamAt(ctx, key), key, name)
}

/** As groupAt(), for commands that Redis counts as neither hit nor miss. */
export function groupToWrite(ctx: CommandContext, key: string, name: string): FoundGroup {
  return groupOf(streamToWrite(ctx, key), key, name)
}

/** @throws ReplyError NOGROUP */
export function groupOf(stream: StreamValue | undefined, key: string, name: string): FoundGroup {
  const group = stream?.group(name)
  if (stream === undefined || group === undefined) throw new ReplyError(streamErrors.noKeyOrGroup(key, name))
  return { stream, group }
}
