// The routes of a job queue's page. They run the commands that JobQueue runs, so both have the same filter.

import { jobsOf, policyOf } from '../../types/queue/accessors.js'
import { inRetryOrder } from '../../types/queue/jobs/retry-order.js'
import type { ConsumerInfo, Name, StreamRef } from '../api.js'
import { mergeCauses } from '../causes.js'
import { describeGroup } from '../health/diagnosis.js'
import { sharedClockMs } from '../messages.js'
import { bytesToName, fromName, toName, utf8Bytes } from '../names.js'
import { HttpError } from '../http-error.js'
import { stepwise } from '../health/stream-reader.js'
import type { Cause, JobFilter, ListedJob, QueueHistory } from '../queue-api.js'
import { spanOf } from '../spans.js'
import type { RawReply } from '../replies.js'
import { allowedActions } from './actions.js'
import { notFound, PAGE_ITEMS, readStream, stuckMsOf } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import { listedJobOf } from './job-replies.js'
import { markMovable } from './movable-jobs.js'
import { consumersOf } from './stream-routes.js'

/** One request goes on with a scan for this long. */
const STEPS_MS = 200
const JOBS_PER_STEP = 1000
/** A worker without jobs reads every second. */
const SILENCE_MS_MAX = 10_000
const COMMANDS = { retry: 'XJOBRETRY', promote: 'XJOBPROMOTE', remove: 'XJOBREMOVE' } as const

type Words = (string | number)[]

function filterWords({ state, tenant, name, error, cause, since, until }: JobFilter): Words {
  const names = Object.entries({ tenant, name, cause }).map(
    ([option, text]) => [option, text && fromName(text)] as const,
  )
  const others = Object.entries({ state, error: error && utf8Bytes(error), since, until })
  return [...others, ...names].flatMap(([option, value]) => (value === undefined ? [] : [option.toUpperCase(), value]))
}

/**
 * Runs steps of a command that has a cursor, and returns the next cursor.
 * @param take gets each step's result
 * @param options the words after the filter for the next step; undefined ends the request
 */
async function runSteps<Result>(
  { client }: RequestContext,
  command: string,
  input: StreamRef & JobFilter & { readonly cursor?: string },
  take: (result: Result) => unknown,
  options: () => Words | undefined = () => [],
): Promise<string | null> {
  const [key, filter, untilMs] = [fromName(input.stream), filterWords(input), sharedClockMs() + STEPS_MS]
  let { cursor = '0' } = input
  do {
    const reply = await client.runRaw(input.db, [command, key, fromName(cursor), ...filter, ...options()!])
    const [next, result] = reply as [Buffer, Result]
    take(result)
    cursor = bytesToName(next)
  } while (cursor !== '0' && options() !== undefined && sharedClockMs() < untilMs)
  return cursor === '0' ? null : cursor
}

/** A worker may start the first retried job before the next has returned. The commands report a missing queue. */
function toRetry<Job extends { job: Name }>(
  ctx: RequestContext,
  db: number,
  key: string,
  chosen: readonly Job[],
): Promise<readonly Job[]> | readonly Job[] {
  if (!ctx.client.may([COMMANDS.retry, key, 0, 'STATE', 'dead'])) return chosen
  const ordered = readStream(ctx, db, key, stream =>
    stepwise(stream, () => inRetryOrder(jobsOf(stream) ?? notFound('queue'), chosen, ({ job }) => fromName(job))),
  )
  return ordered.catch((error: unknown) => (error instanceof HttpError ? chosen : Promise.reject(error)))
}

export const queueHandlers = {
  async '/api/queue'(ctx, input) {
    const { client, monitor, reader } = ctx
    const [db, key] = [input.db, fromName(input.stream)]
    // The command brings the counts up to date with raw deletions.
    await client.run(db, ['XJOBCOUNTS', key])
    return readStream(ctx, db, key, function* (stream) {
      const name = (jobsOf(stream) ?? notFound('queue')).group
      const { observation } = (yield* monitor.tracker.visitor.update({ db, key, stream }, name)) ?? notFound('group')
      const { severity, blockingId, queue = notFound('queue') } = describeGroup(observation, stuckMsOf(ctx))
      const waits = reader.executor.runner.blocked.waitsOn(db, key)
      const blocked = new Set(waits.map(wait => wait.reader?.group === name && toName(wait.reader.consumer)))
      const isLive = (one: ConsumerInfo): boolean =>
        blocked.has(one.name) || one.idleMs < Math.max(one.pending > 0 ? observation.ackWaitMs : 0, SILENCE_MS_MAX)
      const consumers = consumersOf(stream.group(name)!, observation.atMs)
      return {
        ...input,
        ...queue,
        group: toName(name),
        nowMs: observation.atMs,
        severity,
        blockingId,
        workers: client.may(['XINFO', 'CONSUMERS', key, name]) ? consumers.filter(isLive) : null,
        schedules: client.may(['XSCHEDULED', key]) ? policyOf(stream)!.scheduleNames.count : null,
        allowed: allowedActions(ctx, key, name),
      }
    })
  },

  async '/api/queue-history'({ client, reader }, { db, stream }) {
    const minutes: unknown = await client.run(db, ['XJOBHISTORY', fromName(stream)])
    return { nowMs: reader.nowMs(), minutes: minutes as QueueHistory['minutes'] }
  },

  async '/api/queue-cursor'({ client, reader }, { db, stream, state }) {
    const [cursor] = await client.run(db, ['XJOBSCAN', fromName(stream), 0, 'STATE', state, 'COUNT', 0])
    return { cursor: String(cursor), nowMs: reader.nowMs() }
  },

  async '/api/queue-jobs'(ctx, { count = PAGE_ITEMS, ...input }) {
    const items: ListedJob[] = []
    const take = (jobs: RawReply[]): number => items.push(...jobs.map(listedJobOf))
    const options = (): Words | undefined => (items.length < count ? ['COUNT', count - items.length] : undefined)
    const next = await runSteps(ctx, 'XJOBSCAN', input, take, options)
    return { items: await markMovable(ctx, input, items), next }
  },

  async '/api/queue-span'(ctx, { change = 'remove', ...input }) {
    const listed: ListedJob[] = []
    const take = (jobs: RawReply[]): number => listed.push(...jobs.map(listedJobOf))
    const next = await runSteps(ctx, 'XJOBSCAN', input, take, () => ['COUNT', JOBS_PER_STEP])
    const taken = change === 'remove' ? listed : (await markMovable(ctx, input, listed)).filter(job => job.isMovable)
    return { ...spanOf(taken.map(({ job }) => job)), left: listed.length - taken.length, next }
  },

  async '/api/queue-tally'(ctx, input) {
    const parts: Cause[] = []
    const take = (rows: [cause: Buffer, count: number, example: Buffer][]): void => {
      for (const [cause, count, example] of rows)
        parts.push({ cause: bytesToName(cause), count, example: `${example}` })
    }
    const next = await runSteps(ctx, 'XJOBSCAN', input, take, () => ['TALLY'])
    return { next, count: parts.reduce((sum, { count }) => sum + count, 0), causes: mergeCauses(parts) }
  },

  async '/api/change-matching'(ctx, { change, ...input }) {
    let count = 0
    const next = await runSteps(ctx, COMMANDS[change], input, (changed: number) => (count += changed))
    return { next, count }
  },

  async '/api/change-jobs'(ctx, { db, stream, change, state, jobs }) {
    const { client } = ctx
    const key = fromName(stream)
    const ordered = change === 'retry' ? await toRetry(ctx, db, key, jobs) : jobs
    const commands = ordered.map(({ job, atMs }) => {
      const filter = filterWords({ state, since: atMs, until: atMs })
      return [COMMANDS[change], key, 'IDS', 1, fromName(job), ...filter] as const
    })
    let count = 0
    for (const command of commands) count += await client.count(db, command)
    return { count }
  },

  async '/api/cancel-job'({ client }, { db, stream, job }) {
    const [reply] = await client.run(db, ['XJOBCANCEL', fromName(stream), fromName(job)])
    return { count: Number(reply !== 0) }
  },
} satisfies Partial<Handlers>
