// Each use of its group sets a consumer's seen time, which is not journaled.

import type { GroupConsumer } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'

export function noteSeen(ctx: CommandContext, consumer: GroupConsumer): void {
  const { changes } = ctx.keyspace.rows.attempt
  const hadChanged = changes.hasUnjournaled
  consumer.setSeen(ctx.nowMs)
  if (!hadChanged) changes.exempted('seen-time')
}
