// XJOBADD adds one job, or a batch of them. Each job is journaled as XADD or XSCHEDULE is.

import { quoting, ReplyError, replyErrors } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { JOB_CLAIM_BYTES } from '../../../types/queue/jobs/job-records.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import { RoomSurvey } from '../../../types/stream/groups/room-survey.js'
import { writeValue } from '../../shared/reply-fields.js'
import { requireMemoryRoom } from '../../shared/room.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { takeInRange } from '../../stream/arguments.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { requireGrowthRoom } from '../delivery/disk-limits.js'
import { surveyTenants } from '../delivery/tenant-backlog.js'
import { addJob } from '../policy/addition.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { scheduleEntry, takeScheduledFields } from '../schedule/schedule.js'
import { takeOnceToken } from './job-arguments.js'
import { countDuplicates, lookUpArrival, requestedId } from './job-arrival.js'
import type { JobRequest } from './job-arrival.js'
import { jobsNeeded } from './job-config.js'
import { FOREIGN_TOKEN } from './job-once.js'
import { inJobBatch, storeReceipt } from './job-store.js'
import type { JobStream } from './job-store.js'

const JOBS_MAX = 1000
const MAX_DELIVER_MAX = 2 ** 31 - 1
/** In a receipt, which has one character for each job: this, or the job's reply. */
const REFUSED = '-'

interface NewJob extends JobRequest {
  readonly delayMs: number
  /** Of a delayed job. */
  readonly fields: Buffer | undefined
}

function takeJob(a: Args, isBatch: boolean): NewJob {
  const reuses = isBatch && a.take('REUSE')
  const maxDeliver = isBatch && a.take('MAXDELIVER') ? takeInRange(a, 'MAXDELIVER', 1, MAX_DELIVER_MAX) : 0
  const delayMs = takeInRange(a, 'the delay', 0, TIME_MS_MAX)
  const words = isBatch ? 2 * takeInRange(a, 'numfields', 1, Math.max((a.remaining - 1) >> 1, 1)) : a.remaining
  if (words % 2 === 1 || words > a.remaining) throw new ReplyError(replyErrors.wrongArity('xjobadd'))
  const from = a.at
  const fields = delayMs === 0 ? undefined : takeScheduledFields(a, 'xjobadd', false, words)
  return { from, to: (a.at = from + words), reuses, maxDeliver, delayMs, fields }
}

interface Adds {
  readonly key: string
  readonly token: string | undefined
  readonly isBatch: boolean
  readonly list: readonly NewJob[]
}

function parseAdds(a: Args): Adds {
  const key = a.key()
  const token = takeOnceToken(a)
  const isBatch = a.take('JOBS')
  if (token !== undefined && !isBatch) throw new ReplyError('ERR ONCE needs JOBS after its token')
  const list = [takeJob(a, isBatch)]
  while (a.remaining > 0) {
    if (list.push(takeJob(a, true)) > JOBS_MAX) throw new ReplyError(`ERR XJOBADD takes at most ${JOBS_MAX} jobs`)
  }
  return { key, token, isBatch, list }
}

/** @throws ReplyError */
function idOf(ctx: CommandContext, { jobs }: JobStream, job: NewJob): string {
  const id = requestedId(ctx.request, jobs, job)
  if (id === undefined) throw new ReplyError(quoting`ERR the job needs its ID in the field '${jobs.field}'`)
  return id
}

/** Returns 1 if the job is new. @throws ReplyError before any change */
function addOne(ctx: CommandContext, target: JobStream, job: NewJob, id: string, survey?: RoomSurvey): number {
  const { fields, delayMs: ms, from: fieldsAt } = job
  const arrival = lookUpArrival(ctx, target, job, id)
  if (arrival.known !== undefined) countDuplicates(ctx, target)
  else if (fields === undefined) addJob(ctx, arrival, survey)
  else {
    const unnamed = { name: undefined, rule: undefined, digest: undefined }
    scheduleEntry(ctx, { key: target.key, time: { relative: true, ms }, fields, fieldsAt, arrival, ...unnamed })
  }
  return arrival.known === undefined ? 1 : 0
}

/** Transactions and scripts are judged before they begin. @throws ReplyError */
function requireRoom(ctx: CommandContext, jobs: number): void {
  if (!ctx.isTopLevel) return
  requireMemoryRoom(ctx)
  requireGrowthRoom(ctx, ctx.request.to - ctx.request.from + jobs * JOB_CLAIM_BYTES)
}

/** Returns the reply or the refusal of each job. */
function addAll(
  ctx: CommandContext,
  target: JobStream,
  { token, list }: Adds,
  survey?: RoomSurvey,
): (number | string)[] {
  const { key, stream, jobs } = target
  const ids = list.map(job => idOf(ctx, target, job))
  const receipt = token === undefined ? undefined : jobs.receipts.find(token, ctx.nowMs)
  const earlier = receipt?.reply
  if (earlier === undefined) requireRoom(ctx, list.length)
  else if (earlier.length !== list.length || !/^[-01]+$/.test(earlier)) {
    throw new ReplyError(FOREIGN_TOKEN)
  }
  if (list.length > 1) stream.rows.misses.readFirst(ids.length, i => jobs.preloadId(ids[i]))
  const framingBytes = (list.length + 1) * 2 * (EFFECT_FRAMING_BYTES + key.length)
  ctx.reserveEffects(ctx.request.to - ctx.request.from + framingBytes)
  const answer = (job: NewJob, i: number): number | string => {
    if (earlier !== undefined && earlier[i] !== REFUSED) return Number(earlier[i])
    try {
      if (earlier !== undefined) requireRoom(ctx, 1)
      return addOne(ctx, target, job, ids[i], survey)
    } catch (error) {
      if (error instanceof ReplyError) return error.message
      throw error
    }
  }
  return inJobBatch(ctx, target, () => {
    const answers = list.map(answer)
    if (earlier !== undefined) countDuplicates(ctx, target, 0)
    if (receipt !== undefined && answers.some(one => typeof one === 'number')) {
      storeReceipt(target, receipt.key, answers.map(one => (typeof one === 'number' ? one : REFUSED)).join(''))
    }
    return answers
  })
}

/** False if a further step must follow. Only the last one changes anything. */
function runAdds(ctx: CommandContext, adds: Adds, survey?: RoomSurvey): boolean {
  const { key, list } = adds
  const target = jobsNeeded(key, streamToWrite(ctx, key))
  if (!surveyTenants(target.stream, ctx.request, list, survey)) return false
  if (adds.isBatch) writeValue(ctx.reply, addAll(ctx, target, adds, survey))
  else ctx.reply.integer(addOne(ctx, target, list[0], idOf(ctx, target, list[0]), survey))
  return true
}

function* addInSteps(ctx: CommandContext, adds: Adds): Steps {
  using survey = new RoomSurvey()
  yield
  while (!(yield* step(() => runAdds(ctx, adds, survey))));
}

export const xjobadd = defineQueueCommand({
  name: 'xjobadd',
  arity: -5,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  laterBytes: JOB_CLAIM_BYTES,
  keys: UPDATES_KEY,
  summary: 'Adds jobs, now or after a delay, unless their IDs have records. Returns 1 for a job that is new.',
  complexity: 'O(log N) in the records, for each job',
  syntax:
    'key [[ONCE token] JOBS [REUSE] [MAXDELIVER attempts:integer]] delay-ms:integer [numfields:integer] ' +
    'field value [field value ...]',
  checksRoom: request => request.large === undefined && request.is(2, 'ONCE'),
  parse: parseAdds,
  run: (ctx, adds) => (runAdds(ctx, adds) ? undefined : addInSteps(ctx, adds)),
})
