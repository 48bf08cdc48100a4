// Ends the wait of delayed jobs and of retries. The journal gets the same effects as for a step of the clock.

import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, policyOf } from '../../../types/queue/accessors.js'
import { entryIdOf } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { jobStatusOf, scheduledItemOf } from '../../../types/queue/jobs/job-status.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import { moveScheduled } from '../../../types/queue/policy/named-schedules.js'
import { scheduleKey, sequenceOf, tokenOf } from '../../../types/queue/policy/schedule.js'
import { groupOf } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { addDueEntries } from '../schedule/due.js'
import { inPlaceOfTimer } from './job-store.js'
import type { JobStream } from './job-store.js'

/**
 * Makes those of the distinct jobs due that wait for a later time, and returns their number. A job keeps its attempts,
 * and a retry keeps its place among the jobs of its order key.
 * @throws PageMiss, ReplyError
 */
export function promoteJobs(ctx: CommandContext, target: JobStream, list: readonly JobRecord[]): number {
  const { stream, jobs } = target
  const delayed: Item[] = []
  const retries: StreamId[] = []
  stream.rows.misses.readFirst(list.length, i => {
    const job = list[i]
    if (jobStatusOf(stream, jobs, job).dueMs <= ctx.nowMs) return
    const [id, item] = [entryIdOf(job), scheduledItemOf(stream, job)]
    if (id !== undefined) {
      deliveryOf(stream.group(jobs.group))!.scheduler.preloadRemoval(id)
      retries.push(id)
    } else if (!policyOf(stream)!.schedule.has(dueNow(ctx, item!))) delayed.push(item!)
  })
  if (delayed.length > 0) promoteDelayed(ctx, target, delayed)
  if (retries.length > 0) promoteRetries(ctx, target, retries)
  const count = delayed.length + retries.length
  if (count > 0) ctx.signalModified(target.key)
  return count
}

function dueNow({ nowMs }: CommandContext, { key }: Item): Buffer {
  return scheduleKey(nowMs, sequenceOf(key))
}

function promoteDelayed(ctx: CommandContext, target: JobStream, items: readonly Item[]): void {
  const { key, stream } = target
  const policy = policyOf(stream)!
  ctx.reserveEffects(items.length * (EFFECT_FRAMING_BYTES + key.length))
  stream.rows.misses.disarm()
  for (const item of items) {
    moveScheduled(policy, item, dueNow(ctx, item), { waitMs: 0 })
    ctx.effect('XCFGRESTORE', key, 'RETIME', tokenOf(item.key), ctx.nowMs, 0)
  }
  // After a step of the clock, other entries may only seem due until the timer has corrected them.
  if (ctx.server.timers?.steps.isPending === false)
    inPlaceOfTimer(ctx, target, () => void addDueEntries(ctx, key, stream, policy))
}

function promoteRetries(ctx: CommandContext, target: JobStream, ids: readonly StreamId[]): void {
  const { key, jobs } = target
  const { stream, group } = groupOf(target.stream, key, jobs.group)
  PolicyOutcome.record(ctx, { key, stream, group }, outcome => {
    const { scheduler } = outcome.delivery
    for (const id of ids) {
      const hold = { ...scheduler.holdOf(id)!, dueMs: ctx.nowMs, waitMs: 0 }
      outcome.hold(id, group.pending(id)!.deliveries, hold, scheduler.routeOf(id))
    }
  })
}
