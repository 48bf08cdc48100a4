// Says when retention must leave a stream alone.

import type { CommandContext } from '../../table/context.js'
import { awaitsCheck, CHECK_POLL_MS } from '../prefix/unchecked.js'
import { queuesOf } from '../queues-of.js'

const POLL_MS_MAX = 600_000

/** While retention is paused: when a timer looks again, in Unix ms. All timers together look once a millisecond. */
export function pausedUntilMs({ keyspace, nowMs, replaying }: CommandContext): number | undefined {
  const { retentionPause, timers } = queuesOf(keyspace)
  if (retentionPause?.isPaused !== true || replaying) return undefined
  return nowMs + Math.min(Math.max(timers.timerCount, CHECK_POLL_MS), POLL_MS_MAX)
}

/** As pausedUntilMs(), also while the stream's limits may be outdated. */
export function postponedUntilMs(ctx: CommandContext, key: string): number | undefined {
  return pausedUntilMs(ctx) ?? (awaitsCheck(ctx, key) ? ctx.nowMs + CHECK_POLL_MS : undefined)
}
