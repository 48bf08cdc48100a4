// A consumer's use of its group: the first one creates it, and each one sets its seen time.

import type { GroupConsumer, StreamGroup } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'

/** The consumer, created on its first use. What was created and not delivered to is the caller's to journal. */
export function useConsumer(ctx: CommandContext, key: string, group: StreamGroup, name: string): UsedConsumer {
  const used = group.ensureConsumer(name, ctx.nowMs)
  if (used.created) ctx.notify('t', 'xgroup-createconsumer', key)
  noteSeen(ctx, used.consumer)
  return used
}

export function noteSeen(ctx: CommandContext, consumer: GroupConsumer): void {
  const { changes } = ctx.keyspace.rows.attempt
  const hadChanged = changes.hasUnjournaled
  consumer.setSeen(ctx.nowMs)
  if (!hadChanged) changes.exempted('seen-time')
}

export interface UsedConsumer {
  readonly consumer: GroupConsumer
  readonly created: boolean
}
