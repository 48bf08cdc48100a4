// A prefix group also covers the keys that have no stream at present, such as keys that IDLETTL has deleted. A redrive
// or a pause creates the stream, as XADD would.

import { ReplyError } from '../../../base/errors.js'
import { ID_MIN } from '../../../base/stream-id.js'
import { KEY_BYTES_MAX } from '../../../keyspace/key-directory.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { putStream } from '../../stream/forms.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { requireGrowthRoom } from '../delivery/disk-limits.js'
import { queuesOf } from '../queues-of.js'
import { adoptStream } from './adoption.js'

/** The approximate size of a new stream in the store, without its key. */
export const STREAM_BYTES = 2048

/** The settings that a new stream would give the group; undefined if the key exists, or no prefix has that group. */
export function absentPolicyOf(ctx: CommandContext, key: string, group: string): GroupPolicy | undefined {
  const space = queuesOf(ctx.db).prefixes
  if (space?.covers(key) !== true || streamToWrite(ctx, key) !== undefined) return undefined
  return space.profileOfNew(key)?.groups.get(group)
}

/** Creates the stream with its group. The caller must have made room in the journal. */
export function createMember(ctx: CommandContext, key: string, group: string): void {
  putStream(ctx, key, group.length).createGroup(group, ID_MIN, undefined)
  ctx.effect('XGROUP', 'CREATE', key, group, 0, 'MKSTREAM')
  ctx.signalModified(key)
  ctx.notify('t', 'xgroup-create', key)
  adoptStream(ctx, key)
}

/** As createMember(), but checks for room itself, since a pause is admitted on a full server. @throws ReplyError */
export function createForPause(ctx: CommandContext, key: string, group: string): void {
  requireGrowthRoom(ctx, STREAM_BYTES + key.length)
  if (!ctx.keyspace.directoryMemory.hasRoomFor(KEY_BYTES_MAX + key.length)) {
    throw new ReplyError('OOM no memory is left for the stream')
  }
  ctx.reserveEffects(2 * (STREAM_BYTES + key.length + group.length))
  createMember(ctx, key, group)
}
