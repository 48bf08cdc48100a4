// Finds a group's dead-letter stream, and tells the group's letters from other groups' letters. The group's own stream
// may be absent if a prefix defines the group.

import { ReplyError } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { usesDefaultTarget } from '../../../types/queue/delivery/group-policy.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { inherit, letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import type { Stream, StreamGroup } from '../../../types/stream/stream-api.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import { checkDeadLetterSlot } from '../../cluster/restrictions.js'
import { pagedGroup } from '../../stream/forms.js'
import { groupToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { absentPolicyOf } from '../prefix/absent-streams.js'
import { queuesOf } from '../queues-of.js'
import { originsOf } from './dead-letters.js'
import { HeldEntries } from './deleted-entries.js'
import type { LetterHeader } from './letter-header.js'
import { originHash } from './letter-index.js'

export interface GroupLetters {
  /** Undefined while the stream is absent. */
  readonly group: StreamGroup | undefined
  readonly policy: GroupPolicy
  /** The key of the dead-letter stream. */
  readonly sourceKey: string
  /** The default dead-letter streams of its former names. Access to them is not checked. */
  readonly formerSourceKeys: readonly string[]
  /** The originHash() of the letters; undefined if the group's stream has had several names. */
  readonly origin: number | undefined
  isOwn(header: LetterHeader): boolean
}

/** Also checks that the user may change the dead-letter stream. @throws ReplyError */
export function lettersOfGroup(ctx: CommandContext, command: string, key: string, name: string): GroupLetters {
  const defaults = absentPolicyOf(ctx, key, name)
  let group = defaults === undefined ? groupToWrite(ctx, key, name).group : undefined
  const policy: GroupPolicy = deliveryOf(group)?.policy ?? inherit({}, defaults)
  const sourceKey = letterTargetOf(queuesOf(ctx.db), key, policy)
  if (sourceKey === undefined) throw new ReplyError('ERR the group has no DEADLETTER stream')
  checkDeadLetterSlot(ctx, key, sourceKey)
  requireKeyAccess(ctx, command, sourceKey, 'RW')
  // After RENAME, a stream may be its own dead-letter stream. The caller converts that to pages, so the group must be
  // the paged one.
  if (sourceKey === key && group !== undefined) group = pagedGroup(ctx, key, name).group
  const formerKeys = formerKeysOf(ctx, group)
  const keys = [key, ...formerKeys].map(one => Buffer.from(one, 'latin1'))
  const groupName = Buffer.from(name, 'latin1')
  return {
    group,
    policy,
    sourceKey,
    formerSourceKeys: usesDefaultTarget(policy)
      ? formerKeys.map(one => letterTargetOf(queuesOf(ctx.db), one, policy)!)
      : [],
    origin: keys.length === 1 ? originHash(keys[0], groupName) : undefined,
    isOwn: header => groupName.equals(header.group) && keys.some(one => one.equals(header.stream)),
  }
}

/** The names under which the group wrote letters. One that is in use belongs to another stream, as after COPY. */
export function formerKeysOf(ctx: CommandContext, group: StreamGroup | undefined): string[] {
  const delivery = deliveryOf(group)
  return delivery === undefined ? [] : originsOf(delivery).filter(one => ctx.db.peek(one) === undefined)
}

/** Preloads what deleting `ids` (ascending) needs, and returns a function that deletes them. @throws PageMiss */
export function prepareDeletion(ctx: CommandContext, key: string, source: Stream, ids: StreamId[]): () => void {
  const held = HeldEntries.of(ctx, key, source)
  held?.findCopies(ids)
  return () => {
    source.deleteAll(ids)
    ctx.effect('XDEL', key, ids.map(formatId))
    ctx.signalModified(key)
    ctx.notify('t', 'xdel', key)
    held?.onDeleted(ids)
  }
}
