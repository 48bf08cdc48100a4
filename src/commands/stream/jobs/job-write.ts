// XJOBADD, XJOBDONE and XJOBCANCEL: the forms of XADD, XACK and XCANCEL that know about job records. They are journaled
// as those commands are.

import { quoting, ReplyError, replyErrors } from '../../../base/errors.js'
import { RESULT_BYTES_MAX } from '../../../base/job-limits.js'
import type { StreamId } from '../../../base/stream-id.js'
import { entryIdOf } from '../../../types/stream/jobs/job-record.js'
import { findJob, scheduledItemOf } from '../../../types/stream/jobs/job-status.js'
import { tokenOf } from '../../../types/stream/policy/schedule.js'
import { TIME_MS_MAX } from '../../../types/stream/policy/timer-index.js'
import { Flag } from '../../table/metadata.js'
import { defineCommand, keysAt } from '../../table/spec.js'
import { acknowledge } from '../stream-acknowledged.js'
import { streamToWrite, takeId } from '../stream-arguments.js'
import { cancelEntries } from '../stream-cancel.js'
import { EFFECT_FRAMING_BYTES, takeInRange } from '../stream-policy.js'
import { scheduleEntry, takeScheduledFields, unscheduleEntry } from '../stream-schedule.js'
import { addJob } from '../stream-write.js'
import { takeBounded, takeJobId, takeProgress } from './job-arguments.js'
import { arrivalOf, countDuplicate } from './job-arrival.js'
import type { JobReport } from './job-changes.js'
import { JOB_COMMAND, jobsNeeded } from './job-config.js'

const FIELDS_AT = 3

export const xjobadd = defineCommand({
  ...JOB_COMMAND,
  name: 'xjobadd',
  arity: -5,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Adds a job, now or after a delay, unless its ID has a record. Returns 1 if the job is new.',
  complexity: 'O(log N) in the records',
  syntax: 'key delay-ms:integer field value [field value ...]',
  parse(a) {
    const [key, delayMs] = [a.key(), takeInRange(a, 'the delay', 0, TIME_MS_MAX)]
    if (a.remaining % 2 === 1) throw new ReplyError(replyErrors.wrongArity('xjobadd'))
    return { key, delayMs, fields: delayMs === 0 ? undefined : takeScheduledFields(a, 'xjobadd', false) }
  },
  run(ctx, { key, delayMs, fields }) {
    const { stream, jobs } = jobsNeeded(key, streamToWrite(ctx, key))
    const arrival = arrivalOf(ctx, key, stream, FIELDS_AT)
    if (arrival === undefined) throw new ReplyError(quoting`ERR the job needs its ID in the field '${jobs.field}'`)
    if (arrival.known !== undefined) countDuplicate(ctx, arrival)
    else if (fields === undefined) addJob(ctx, arrival, FIELDS_AT)
    else {
      const time = { relative: true, ms: delayMs }
      scheduleEntry(ctx, {
        key,
        time,
        fields,
        fieldsAt: FIELDS_AT,
        name: undefined,
        rule: undefined,
        digest: undefined,
      })
    }
    ctx.reply.integer(arrival.known === undefined ? 1 : 0)
  },
})

export const xjobdone = defineCommand({
  ...JOB_COMMAND,
  name: 'xjobdone',
  arity: -6,
  flags: Flag.Write | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Acknowledges entries as XACK does, and stores the result and the last progress in their job records.',
  complexity: 'O(log N) per ID',
  syntax: 'key group id result progress [id result progress ...]',
  parse(a) {
    const options = { key: a.key(), name: a.text(), ids: [] as StreamId[], reports: [] as JobReport[] }
    if (a.remaining % 3 !== 0) throw new ReplyError(replyErrors.wrongArity('xjobdone'))
    while (a.remaining > 0) {
      options.ids.push(takeId(a))
      options.reports.push({ result: takeBounded(a, 'a result', RESULT_BYTES_MAX), progress: takeProgress(a) })
    }
    return options
  },
  run: (ctx, { key, name, ids, reports }) => ctx.reply.integer(acknowledge(ctx, key, name, ids, reports)),
})

export const xjobcancel = defineCommand({
  ...JOB_COMMAND,
  name: 'xjobcancel',
  arity: 3,
  flags: Flag.Write | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Cancels a job by its ID. Returns 1 if it was scheduled or waiting, 2 if it was running, and otherwise 0.',
  complexity: 'O(log N)',
  syntax: 'key job-id',
  parse: a => ({ key: a.key(), id: takeJobId(a) }),
  run(ctx, { key, id }) {
    const { stream, jobs } = jobsNeeded(key, streamToWrite(ctx, key))
    const job = findJob(stream, jobs, id, ctx.nowMs)
    if (job?.outcome !== 'open') return ctx.reply.integer(0)
    const item = scheduledItemOf(stream, job)
    if (item === undefined)
      return ctx.reply.integer(cancelEntries(ctx, { key, group: jobs.group, ids: [entryIdOf(job)!] })[0])
    ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
    unscheduleEntry(ctx, key, stream, item)
    ctx.effect('XUNSCHEDULE', key, tokenOf(item.key))
    ctx.reply.integer(1)
  },
})
