// XJOBABANDONED gives each job that has died without an answer from its worker to one caller. A receipt marks the job
// as given, so only deaths that are younger than the life of a receipt count.

import { ReplyError } from '../../../base/errors.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { jobStatusOf } from '../../../types/queue/jobs/job-status.js'
import { keyOf, NUMBER_BYTES, numberIn, numberKey } from '../../../types/queue/scheduler/keys.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { keysAt } from '../../table/spec.js'
import { defineQueueCommand } from '../define.js'
import { takeOwnToken } from './job-arguments.js'
import { jobsNeeded } from './job-config.js'
import { failuresOf } from './job-data.js'
import { describe, writeListed } from './job-lists.js'
import { storeReceipts } from './job-once.js'
import { JobReader, NO_CURSOR, takeCursor } from './job-scan.js'
import type { JobStream } from './job-store.js'

const DEATH_AGE_MS_MAX = 3_600_000
const STEP_BYTES = 1 << 20
/** The end time and the completion number, with which a key of the dead list begins. */
const DEATH_BYTES = 2 * NUMBER_BYTES
const SILENCES: readonly string[] = ['timeout', 'consumer-expired']

/** A handler's own error may have the same text, but comes with a stack. */
function isAbandoned(target: JobStream, job: JobRecord): boolean {
  return SILENCES.includes(job.error) && failuresOf(target, job).at(-1)?.stack === ''
}

/** The key at which the search begins. A cursor lies ahead of the clock after that has stepped back. */
function startOf({ nowMs }: CommandContext, position: string): string {
  const oldestMs = Math.max(nowMs - DEATH_AGE_MS_MAX, 0)
  const isInRange = position !== '' && numberIn(position) >= oldestMs && numberIn(position) <= nowMs
  return isInRange ? `${position}\xff` : numberKey(oldestMs)
}

export const xjobabandoned = defineQueueCommand({
  name: 'xjobabandoned',
  arity: 4,
  flags: Flag.Write,
  keys: keysAt(['RW', 'access', 'update'], 1),
  summary: 'Returns the jobs that a silent worker has left dead in the last hour, each of them for only one token.',
  complexity: 'O(log N) for each of at most about 1,000 dead jobs',
  syntax: 'key token cursor',
  parse(a) {
    const [key, token, cursor] = [a.key(), takeOwnToken(a), takeCursor(a)]
    const position = Buffer.from(cursor, 'hex').latin1Slice()
    if (cursor !== NO_CURSOR && (position.length !== DEATH_BYTES || cursor.length !== 2 * DEATH_BYTES))
      throw new ReplyError('ERR invalid cursor: expected 0, or one that XJOBABANDONED returned')
    return { key, token, position }
  },
  run(ctx, { key, token, position }) {
    const target = jobsNeeded(key, streamToWrite(ctx, key))
    const { stream, jobs } = target
    const reader = new JobReader(ctx, target)
    const found: ReturnType<typeof describe>[] = []
    const marks: string[] = []
    // No command with ONCE takes this for its own reply.
    const owner = `to ${token}`
    for (const item of jobs.policy.tree(JOB_TREE.DEAD).from(keyOf(startOf(ctx, position)))) {
      if (reader.spentBytes >= STEP_BYTES) break
      position = item.key.latin1Slice(0, DEATH_BYTES)
      const job = jobs.endedRecordAt(item.value.latin1Slice())
      reader.countRecord(job)
      if (job === undefined || !isAbandoned(target, job)) continue
      const mark = jobs.receipts.find(`\0${position}`, ctx.nowMs)
      if ((mark.reply ?? owner) !== owner) continue
      found.push(describe(reader, jobStatusOf(stream, jobs, job), true))
      marks.push(mark.key)
    }
    storeReceipts(ctx, target, marks, owner)
    ctx.reply.array(3)
    ctx.reply.latin1(position === '' ? NO_CURSOR : Buffer.from(position, 'latin1').toString('hex'))
    ctx.reply.integer(Number(reader.spentBytes >= STEP_BYTES))
    ctx.reply.array(found.length)
    for (const job of found) writeListed(ctx.reply, job)
  },
})
