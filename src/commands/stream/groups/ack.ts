// XACK, and the one place where a stream command acknowledges entries.

import type { StreamIdList } from '../../../base/stream-id-list.js'
import { mayBeCold, preloadAcks } from '../../../types/stream/preload.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { defineStreamCommand, keysAt } from '../../table/spec.js'
import { listIds } from '../arguments.js'
import { extensionOf } from '../extension.js'
import { streamAt } from '../lookup.js'
import type { KeyedGroup } from '../target.js'
import { openGroup } from './preload.js'

/**
 * Acknowledges those of `ids` that are pending, journals the request, and returns their number.
 * @param andThen makes the command's other changes; gives how many of the acknowledged entries it has deleted
 */
export function acknowledge(
  ctx: CommandContext,
  target: KeyedGroup,
  ids: StreamIdList,
  andThen?: () => number,
): number {
  const extension = extensionOf(target.stream)
  extension?.onUse(ctx, target)
  // What a deletion reads must be read before the first change.
  if (andThen !== undefined) void extension?.beforeRemoval(ctx, target.key, target.stream)
  const finish = extension?.beforeAcknowledgement(ctx, target, ids)
  const count = extension === undefined ? target.group.ackAll(ids) : extension.acknowledge(ctx, target, ids)
  if (count === 0) return 0
  ctx.changed(count)
  const deleted = andThen?.() ?? 0
  finish?.()
  extension?.afterAcknowledgement(ctx, target, count - deleted)
  return count
}

export const xack = defineStreamCommand({
  name: 'xack',
  arity: -4,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Acknowledges pending entries and returns how many were acknowledged.',
  complexity: 'O(log N) per ID',
  // The IDs are read only after the key was looked up, which may replay another XACK.
  parse: a => ({ key: a.key(), group: a.text(), ids: a }),
  preload(db, options) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadAcks(found.group, listIds(options.ids))
  },
  run(ctx, options) {
    const stream = streamAt(ctx, options.key)
    const group = stream?.group(options.group)
    if (group === undefined) return ctx.reply.integer(0)
    const ids = listIds(options.ids)
    // Removing the first ID reads before it changes anything.
    if (ids.count > 1 && mayBeCold(stream!)) preloadAcks(group, ids)
    ctx.reply.integer(acknowledge(ctx, { key: options.key, stream: stream!, group }, ids))
  },
})
