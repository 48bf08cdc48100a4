// Finds the groups that an XREADGROUP names.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import type { CommandContext } from '../../table/context.js'
import { extensionOf } from '../extension.js'
import { withRoom } from '../forms.js'
import { streamAt } from '../lookup.js'
import { ID_DOLLAR, ID_LAST, ID_MALFORMED } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import type { ReadTarget } from '../target.js'
import { requireConsumerRoom } from './disk-limits.js'
import { openGroup } from './preload.js'

/** @throws ReplyError, in Redis' order of checks, stream by stream */
export function targetsOf(ctx: CommandContext, options: ReadOptions): readonly ReadTarget[] {
  if (options.keys.length === 1) return [targetOf(ctx, options, 0)]
  const targets: ReadTarget[] = []
  const { misses } = ctx.keyspace.rows
  if (misses.retrying) misses.gather(options.keys.length, i => void openGroup(ctx.db, options.keys[i], options.group))
  for (let i = 0; i < options.keys.length; i++) targets.push(targetOf(ctx, options, i))
  return targets
}

export function targetOf(ctx: CommandContext, options: ReadOptions, i: number): ReadTarget {
  const key = options.keys[i]
  const id = options.ids[i]
  const stream = withRoom(ctx, key, streamAt(ctx, key), options.consumer.length)
  const group = stream?.group(options.group)
  if (stream === undefined || group === undefined) throw new ReplyError(streamErrors.noGroupInRead(key, options.group))
  if (id === ID_DOLLAR) throw new ReplyError(streamErrors.meaninglessInGroup('$'))
  if (id === ID_LAST) throw new ReplyError(streamErrors.meaninglessInGroup('+'))
  if (id === ID_MALFORMED) throw new ReplyError(streamErrors.invalidId)
  requireConsumerRoom(ctx, group, options.consumer)
  const target = { key, stream, group, id }
  extensionOf(stream)?.onUse(ctx, target)
  return target
}
