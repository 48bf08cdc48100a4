// XJOBDONE and XJOBCANCEL: the forms of XACK and XCANCEL that know about job records. They are journaled as those are.

import { writeValue } from '../../shared/reply-fields.js'
import { RESULT_BYTES_MAX } from 'millrace-shared/job-limits'
import { ReplyError, replyErrors } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { entryIdOf } from '../../../types/queue/jobs/job-record.js'
import { findJob, scheduledItemOf } from '../../../types/queue/jobs/job-status.js'
import { tokenOf } from '../../../types/queue/policy/schedule.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { acknowledgeJobs } from '../policy/acknowledged.js'
import { takeId } from '../../stream/arguments.js'
import { cancelEntries } from '../delivery/cancel.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { unscheduleEntry } from '../schedule/schedule.js'
import { takeBounded, takeJobId, takeOnceToken, takeProgress } from './job-arguments.js'
import { jobsNeeded } from './job-config.js'
import type { JobReport } from './job-events.js'
import { once } from './job-once.js'
import type { JobStream } from './job-store.js'

/** The replies of EACH. */
const Answer = { Cancelled: -1, NotPending: 0, Done: 1, NoOpenJob: 2 } as const

export const xjobdone = defineQueueCommand({
  name: 'xjobdone',
  arity: -6,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: UPDATES_KEY,
  summary: 'Acknowledges entries as XACK does, and stores the result and the last progress in their job records.',
  complexity: 'O(log N) per ID',
  syntax: 'key group [EACH] id result progress [id result progress ...]',
  parse(a) {
    const options = {
      key: a.key(),
      name: a.text(),
      hasEach: a.take('EACH'),
      ids: [] as StreamId[],
      reports: [] as JobReport[],
    }
    if (a.remaining % 3 !== 0) throw new ReplyError(replyErrors.wrongArity('xjobdone'))
    while (a.remaining > 0) {
      options.ids.push(takeId(a))
      options.reports.push({
        result: takeBounded(a, 'a result', RESULT_BYTES_MAX),
        progress: takeProgress(a),
        isTaken: false,
      })
    }
    return options
  },
  run(ctx, { key, name, hasEach, ids, reports }) {
    if (!hasEach) return ctx.reply.integer(acknowledgeJobs(ctx, key, name, ids, reports))
    const group = streamToWrite(ctx, key)?.group(name)
    const otherwise = ids.map(id => {
      if (group?.pending(id) === undefined) return Answer.NotPending
      return deliveryOf(group)?.scheduler.marks.isCancelled(id) === true ? Answer.Cancelled : Answer.NoOpenJob
    })
    acknowledgeJobs(ctx, key, name, ids, reports)
    const answers = reports.map(({ isTaken }, i) => (isTaken ? Answer.Done : otherwise[i]))
    writeValue(ctx.reply, answers)
  },
})

function cancelJob(ctx: CommandContext, { key, stream, jobs }: JobStream, id: string): number {
  const job = findJob(stream, jobs, id, ctx.nowMs)
  if (job?.outcome !== 'open') return 0
  const item = scheduledItemOf(stream, job)
  if (item === undefined) return cancelEntries(ctx, { key, group: jobs.group, ids: [entryIdOf(job)!] })[0]
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
  unscheduleEntry(ctx, key, stream, item)
  ctx.effect('XUNSCHEDULE', key, tokenOf(item.key))
  return 1
}

export const xjobcancel = defineQueueCommand({
  name: 'xjobcancel',
  arity: -3,
  flags: Flag.Write | Flag.Fast,
  keys: UPDATES_KEY,
  summary: 'Cancels a job by its ID. Returns 1 if it was scheduled or waiting, 2 if it was running, and otherwise 0.',
  complexity: 'O(log N)',
  syntax: 'key job-id [ONCE token]',
  parse(a) {
    const options = { key: a.key(), id: takeJobId(a), token: takeOnceToken(a) }
    if (a.remaining > 0) throw new ReplyError(replyErrors.wrongArity('xjobcancel'))
    return options
  },
  run(ctx, { key, id, token }) {
    const target = jobsNeeded(key, streamToWrite(ctx, key))
    ctx.reply.integer(once(ctx, target, token, { work: () => [cancelJob(ctx, target, id), ''] })[0])
  },
})
