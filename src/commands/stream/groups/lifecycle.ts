// Moves and destroys a group, for XGROUP and for whatever does so in its place. Each function calls `journal` right
// after the change.

import type { StreamId } from '../../../base/stream-id.js'
import type { Count, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { extensionOf } from '../extension.js'
import type { KeyedGroup } from '../target.js'

/** @param entriesRead undefined if unknown @throws ReplyError */
export function moveGroup(
  ctx: CommandContext,
  target: KeyedGroup,
  id: StreamId,
  entriesRead: Count | undefined,
  journal: () => void,
): void {
  const move = (): void => {
    target.group.setId(id, entriesRead)
    journal()
    ctx.notify('t', 'xgroup-setid', target.key)
  }
  const extension = extensionOf(target.stream)
  if (extension === undefined) move()
  else extension.moveGroup(ctx, target, id, move)
}

/** False if there is no such group. */
export function destroyGroup(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  name: string,
  journal: () => void,
): boolean {
  extensionOf(stream)?.beforeDestroy(ctx, key, stream, name)
  if (!stream.destroyGroup(name, rest => ctx.keyspace.freeLazily(rest))) return false
  journal()
  // Who waits for this group must hear that it is gone; for WATCH, as in Redis, nothing has changed.
  ctx.wake(key)
  ctx.notify('t', 'xgroup-destroy', key)
  return true
}
