// XJOBSET and XJOBINFO: whether a stream keeps job records. Also the forms of XCFGRESTORE that store and remove them.

import { writeFields } from '../../shared/reply-fields.js'
import { KEEP_MS_DEFAULT } from 'millrace-shared/job-limits'
import { quoting, ReplyError, unlessCorrupt } from '../../../base/errors.js'
import { jobsOf, limitsOf, policyOf } from '../../../types/queue/accessors.js'
import { RESTORED_ENDING_MAX } from '../../../types/queue/jobs/job-record.js'
import { BORN_CURRENT, JOB_COUNTERS, JOB_STATE, JobRecords } from '../../../types/queue/jobs/job-records.js'
import type { JobSettings } from '../../../types/queue/jobs/job-records.js'
import { decodeRow, storeRow } from '../../../types/queue/jobs/job-rows.js'
import type { JobRow } from '../../../types/queue/jobs/job-rows.js'
import { SWEEP_BATCH, sweepIds } from '../../../types/queue/jobs/stale-ids.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import { pagedStream } from '../../stream/forms.js'
import { groupOf, streamAt, streamToWrite } from '../../stream/lookup.js'
import { streamNeeded } from '../../stream/write/idempotence.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { takeInRange } from '../../stream/arguments.js'
import { defineQueueCommand, READS_KEY, UPDATES_KEY } from '../define.js'
import { setPolicy } from '../policy/stream-options.js'
import { EFFECT_FRAMING_BYTES, ensureStreamPolicy } from '../policy/policies.js'
import { takeBounded } from './job-arguments.js'
import { INDEX_BATCH } from './job-catch-up.js'
import type { JobStream } from './job-store.js'
import { JOB_BATCH, RECEIPT_BATCH } from './job-timer.js'
import { LETTER_STREAMS_MAX } from './letter-streams.js'
import { withChoices } from './open-defaults.js'
import { QueueLetters } from './queue-letters.js'
import { takeKeepMs } from './queue-options.js'
import { addRenamedQueue, QUEUE_NAME_BYTES_MAX } from './renamed-queues.js'

const FIELD_BYTES_MAX = 256

/** @throws ReplyError */
export function jobsNeeded(key: string, stream: StreamValue | undefined): JobStream {
  const jobs = jobsOf(stream)
  if (jobs === undefined) throw new ReplyError('NOJOBS the key is no stream with job records; see XJOBSET')
  return { key, stream: stream!, jobs }
}

function takeField(a: Args): string {
  return takeBounded(a, 'the name of the field', FIELD_BYTES_MAX)
}

/** The caller journals the change. @throws ReplyError */
export function configureJobs(ctx: CommandContext, key: string, settings: JobSettings): void {
  const stream = streamNeeded(ctx, key)
  const jobs = jobsOf(stream)
  if (jobs !== undefined && jobs.group !== settings.group && jobs.openCount > 0) {
    throw new ReplyError(quoting`ERR the records follow the group '${jobs.group}' until all its jobs have ended`)
  }
  new JobRecords(ensureStreamPolicy(ctx, key, stream)).configure(settings)
}

/** After the effect that has turned the records on. */
export function markNewQueue(ctx: CommandContext, key: string): void {
  setJobCounter(ctx, key, JOB_STATE.LETTERS_READ, BORN_CURRENT)
  ctx.effect('XCFGRESTORE', key, 'COUNTER', JOB_STATE.LETTERS_READ, BORN_CURRENT)
}

/** A queue's default MAXAGE follows KEEP. */
function setRecords(ctx: CommandContext, key: string, settings: JobSettings): void {
  const isNew = !ctx.replaying && jobsOf(streamToWrite(ctx, key)) === undefined
  ctx.reserveEffects(2 * (EFFECT_FRAMING_BYTES + key.length))
  withChoices(ctx, { key, group: settings.group, keywords: [] }, open => {
    configureJobs(ctx, key, settings)
    ctx.effect(ctx.request.encoded())
    if (isNew) markNewQueue(ctx, key)
    const stream = pagedStream(ctx, key)!
    const { keepMs } = settings
    const { maxage = keepMs } = limitsOf(stream)!
    if (open.includes('MAXAGE') && maxage !== keepMs) setPolicy(ctx, key, stream, new Map([['MAXAGE', keepMs]]))
  })
}

export const xjobset = defineQueueCommand({
  name: 'xjobset',
  arity: -3,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: UPDATES_KEY,
  summary: 'Makes a stream keep a record of each new job that has an ID in a field. NONE deletes all records.',
  complexity: 'O(1)',
  syntax: 'key <group field [KEEP keep-ms:integer] | NONE>',
  parse(a) {
    const key = a.key()
    if (a.remaining === 1 && a.take('NONE')) return { key, settings: undefined }
    const settings = { group: a.text(), field: takeField(a), keepMs: a.take('KEEP') ? takeKeepMs(a) : undefined }
    a.end()
    return { key, settings }
  },
  run(ctx, { key, settings }) {
    const stream = streamToWrite(ctx, key)
    const jobs = jobsOf(stream)
    if (settings !== undefined) {
      groupOf(stream, key, settings.group)
      setRecords(ctx, key, { ...settings, keepMs: settings.keepMs ?? jobs?.keepMs ?? KEEP_MS_DEFAULT })
    } else if (jobs === undefined) return ctx.reply.ok()
    else {
      jobs.clear()
      ctx.changed()
    }
    ctx.reply.ok()
    ctx.signalModified(key)
    ctx.notify('t', 'xjobset', key)
  },
})

export function keepDeadField({ keepDeadMs }: JobRecords): [string, number][] {
  return keepDeadMs === 0 ? [] : [['keepdead', keepDeadMs]]
}

export const xjobinfo = defineQueueCommand({
  name: 'xjobinfo',
  arity: 2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: READS_KEY,
  summary: "The settings and counts of a stream's job records, or null if it keeps none.",
  complexity: 'O(1)',
  syntax: 'key',
  parse: a => a.key(),
  run(ctx, key) {
    const stream = streamAt(ctx, key)
    const jobs = jobsOf(stream)
    if (jobs === undefined) return ctx.reply.nullArray()
    const letters = unlessCorrupt(() => new QueueLetters(ctx, jobsNeeded(key, stream)), undefined)
    const former = letters?.keys.filter(one => one !== letters.key) ?? []
    writeFields(ctx.reply, [
      ['group', jobs.group],
      ['field', jobs.field],
      ['keep', jobs.keepMs],
      ['open', jobs.openCount],
      ['ended', jobs.endedCount],
      ['bytes', jobs.bytes],
      ['duplicates', jobs.policy.counter(JOB_STATE.DUPLICATES)],
      ...keepDeadField(jobs),
      ...(former.length === 0 ? [] : [['former-deadletters', former] as const]),
    ])
  },
})

/** The caller journals the change. @throws ReplyError */
export function setJobCounter(ctx: CommandContext, key: string, name: string, value: number): void {
  const stream = streamNeeded(ctx, key)
  const isSequence = name === JOB_STATE.ENDINGS || name === JOB_STATE.REVISIONS
  if (isSequence && (value < (policyOf(stream)?.counter(name) ?? 0) || value > RESTORED_ENDING_MAX)) {
    throw new ReplyError(`ERR ${name} cannot decrease, or exceed ${RESTORED_ENDING_MAX}`)
  }
  const isExpiry = name === JOB_STATE.KEEP_DEAD
  const letterKeys = isExpiry && jobsOf(stream) ? new QueueLetters(ctx, jobsNeeded(key, stream)).keys : []
  for (const letterKey of letterKeys) requireKeyAccess(ctx, ctx.request.text(0), letterKey, 'W')
  const policy = ensureStreamPolicy(ctx, key, stream)
  policy.setCounter(name, value)
  if (isExpiry) policy.wakeAt(0)
}

/** Undefined if the arguments of XCFGRESTORE concern something else. @throws ReplyError */
export function parseJobState(a: Args): ((ctx: CommandContext, key: string) => void) | undefined {
  if (a.take('JOBSETTINGS')) {
    const settings = { group: a.text(), field: takeField(a), keepMs: takeKeepMs(a) }
    return (ctx, key) => configureJobs(ctx, key, settings)
  }
  if (a.take('FORGETJOBS')) {
    const count = takeInRange(a, 'FORGETJOBS', 1, JOB_BATCH)
    const leavesIds = a.take('KEEPIDS')
    return (ctx, key) => jobsNeeded(key, streamToWrite(ctx, key)).jobs.forgetFirst(count, leavesIds)
  }
  if (a.take('SWEEPIDS')) {
    const count = takeInRange(a, 'SWEEPIDS', 1, SWEEP_BATCH)
    return (ctx, key) => sweepIds(jobsNeeded(key, streamToWrite(ctx, key)).jobs.policy, count)
  }
  if (a.take('RENAMED')) {
    const name = takeBounded(a, 'the name', QUEUE_NAME_BYTES_MAX)
    return (ctx, key) => addRenamedQueue(ctx, key, name)
  }
  if (a.take('LETTERSTREAMS')) return parseLetterStreams(a)
  if (a.take('INDEXJOBS')) {
    const count = takeInRange(a, 'INDEXJOBS', 1, INDEX_BATCH)
    return (ctx, key) => jobsNeeded(key, streamToWrite(ctx, key)).jobs.indexNext(count)
  }
  if (a.take('FORGETREPLIES')) {
    const count = takeInRange(a, 'FORGETREPLIES', 1, RECEIPT_BATCH)
    return (ctx, key) => jobsNeeded(key, streamToWrite(ctx, key)).jobs.receipts.forgetFirst(count)
  }
  if (a.remaining > 1 && a.peekIs('COUNTER') && JOB_COUNTERS.includes(a.request.text(a.at + 1))) {
    const [, name, value] = [a.text(), a.text(), takeInRange(a, 'a counter', 0, TIME_MS_MAX)]
    return (ctx, key) => setJobCounter(ctx, key, name, value)
  }
  return a.take('JOBS') ? parseRows(a) : undefined
}

function parseLetterStreams(a: Args): (ctx: CommandContext, key: string) => void {
  if (a.remaining > LETTER_STREAMS_MAX)
    throw new ReplyError(`ERR LETTERSTREAMS takes at most ${LETTER_STREAMS_MAX} keys`)
  const keys = [...new Set(Array.from({ length: a.remaining }, () => a.text()))]
  return (ctx, key) => {
    const { jobs } = jobsNeeded(key, streamToWrite(ctx, key))
    for (const letterKey of keys) requireKeyAccess(ctx, 'XCFGRESTORE', letterKey, 'RW')
    jobs.setLetterStreams(keys)
  }
}

function parseRows(a: Args): (ctx: CommandContext, key: string) => void {
  const malformed = 'ERR a job record is malformed'
  const rows: JobRow[] = []
  while (a.remaining > 0) {
    const row = unlessCorrupt(() => decodeRow(a.text(), a.bytes()), undefined)
    if (row === undefined) throw new ReplyError(malformed)
    rows.push(row)
  }
  const overflows = ({ job }: JobRow): boolean =>
    job !== undefined && Math.max(job.ending, job.revision) > RESTORED_ENDING_MAX
  return (ctx, key) => {
    const { jobs } = jobsNeeded(key, streamToWrite(ctx, key))
    if (!ctx.replaying && rows.some(overflows)) throw new ReplyError(malformed)
    for (const row of rows) storeRow(jobs, row)
  }
}
