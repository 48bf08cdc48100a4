// XJOBRETRY, XJOBPROMOTE and XJOBREMOVE act on jobs by their IDs, or on one step of those that match a filter.
// XJOBREVOKE withdraws the tokens of requests that may still be on their way.

import { writeValue } from '../../shared/reply-fields.js'
import { isFinalState, JOB_STATES } from 'millrace-shared/job-limits'
import type { JobState } from 'millrace-shared/job-limits'
import { ReplyError } from '../../../base/errors.js'
import type { Candidate } from '../../../types/queue/jobs/job-order.js'
import { detached } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import type { JobStatus } from '../../../types/queue/jobs/job-status.js'
import { deadByEntry, isRetryPosition } from '../../../types/queue/jobs/retry-order.js'
import { requireDiskRoom, requireMemoryRoom } from '../../shared/room.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/metadata.js'
import { keysAt } from '../../table/spec.js'
import { takeInRange } from '../../stream/arguments.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { takeJobId, takeOnceToken, takeOwnToken } from './job-arguments.js'
import { catchUp } from './job-catch-up.js'
import { jobsNeeded } from './job-config.js'
import { FILTER_SYNTAX, matches, selectsAll, takeFilter } from './job-filter.js'
import type { JobFilter } from './job-filter.js'
import { once, revokeTokens } from './job-once.js'
import type { Result } from './job-once.js'
import { promoteJobs } from './job-promote.js'
import { removeJobs } from './job-removal.js'
import { retryJobs } from './job-retry.js'
import { JobReader, JobScan, NO_CURSOR, takeCursor } from './job-scan.js'
import type { JobStream } from './job-store.js'
import { jobsPerStep } from './job-timer.js'
import { forgetMissing } from './letter-sync.js'

const IDS_MAX = 256
/** Bounds a removal by ID, since a reused ID may have died any number of times. */
const OLDER_MAX = 1000

type Kind = 'retry' | 'promote' | 'whole' | 'letters'
interface Action {
  readonly key: string
  readonly kind: 'retry' | 'promote' | 'whole' | 'letters'
  readonly token: string | undefined
  readonly ids: ReadonlySet<string> | undefined
  /** Empty with IDs. */
  readonly cursor: string
  readonly filter: JobFilter | undefined
}

/** The states of the jobs that an action can change. */
const STATES: Readonly<Record<Kind, readonly JobState[]>> = {
  retry: ['dead'],
  promote: ['scheduled', 'waiting'],
  whole: JOB_STATES,
  letters: ['dead'],
}

function parseAction(a: Args, given?: Kind): Action {
  const [key, token] = [a.key(), takeOnceToken(a)]
  const kind = given ?? (a.take('LETTERS') ? 'letters' : 'whole')
  const length = a.take('IDS') ? takeInRange(a, 'numids', 1, IDS_MAX) : 0
  const ids = length === 0 ? undefined : new Set(Array.from({ length }, () => takeJobId(a)))
  const cursor = ids === undefined ? takeCursor(a) : ''
  const filter = ids === undefined || a.remaining > 0 ? takeFilter(a) : undefined
  if (filter !== undefined && !STATES[kind].includes(filter.state))
    throw new ReplyError(`ERR this action needs STATE ${STATES[kind].join(' or ')}`)
  return { key, kind, token, ids, cursor, filter }
}

/** Returns how many jobs it has changed, and how many of the list it has dealt with. */
function actOn(ctx: CommandContext, target: JobStream, { kind }: Action, list: readonly JobRecord[]): [number, number] {
  if (kind === 'promote') return [promoteJobs(ctx, target, list), list.length]
  // Transactions and scripts are judged before they begin.
  if (kind === 'retry' && ctx.isTopLevel && list.some(job => detached(job) !== undefined)) {
    requireMemoryRoom(ctx)
    requireDiskRoom(ctx)
  }
  if (kind === 'retry') return retryJobs(ctx, target, list)
  const removed = kind === 'whole' ? list : list.filter(job => detached(job) !== undefined)
  removeJobs(ctx, target, removed, kind)
  return [removed.length, list.length]
}

function actOnIds(ctx: CommandContext, target: JobStream, action: Action): Result {
  const { jobs } = target
  const { filter, kind } = action
  const reader = new JobReader(ctx, target)
  const ids = [...action.ids!]
  const isWanted = (job?: JobRecord): job is JobRecord =>
    job !== undefined && (filter === undefined || reader.select(filter, job) !== undefined)
  const [newest, older]: JobRecord[][] = [[], []]
  target.stream.rows.misses.readFirst(ids.length, i => {
    const others = jobs.detachedWith(ids[i])
    const first = jobs.get(ids[i]) ?? others.next().value
    if (isWanted(first)) newest.push(first)
    if (kind === 'retry' || kind === 'promote' || older.length === OLDER_MAX) return
    for (const job of others) if (isWanted(job) && older.push(job) === OLDER_MAX) break
  })
  return [actOn(ctx, target, action, [...newest, ...older])[0], '']
}

/** Of the matching dead jobs that have given up one ID, only the newest can get it back. @throws PageMiss */
function* retryCandidates(reader: JobReader, filter: JobFilter, position: string): Generator<Candidate, undefined> {
  const { jobs } = reader.target
  const isSuperseded = (job: JobRecord): boolean => {
    for (const other of jobs.detachedWith(job.id)) {
      if (other.location === job.location) break
      reader.countRecord(other)
      if (matches(filter, other, reader.labels)) return true
    }
    return false
  }
  for (const candidate of deadByEntry(jobs, filter, position)) {
    const { job } = candidate
    yield job?.isDetached === true && isSuperseded(job) ? { ...candidate, job: undefined } : candidate
  }
}

function actOnStep(ctx: CommandContext, target: JobStream, action: Action): Result {
  const { kind, filter, cursor } = action
  const scan = new JobScan(ctx, target, filter!, cursor)
  // A cursor from the middle of a list goes on in the order of that list.
  const isByEntry = kind === 'retry' && isRetryPosition(scan.position)
  const read = ({ job }: JobStatus, position: string): { job: JobRecord; position: string } => {
    // The data counts against the step's budget.
    if (kind !== 'promote') scan.fields(job)
    return { job, position }
  }
  const candidates = isByEntry ? retryCandidates(scan, filter!, scan.position) : undefined
  const { items, next } = scan.step(jobsPerStep(ctx), read, candidates)
  const list = items.map(({ job }) => job)
  const [count, handled] = actOn(ctx, target, action, list)
  // Whoever removes all dead jobs does not want back those whose letters are missing.
  const endsAllDead = kind !== 'retry' && next === NO_CURSOR && selectsAll('dead', filter!)
  if (endsAllDead && forgetMissing(ctx, target)) return [count, scan.cursorAt()]
  return [count, handled === items.length ? next : scan.cursorAt(items[handled - 1].position)]
}

function run(ctx: CommandContext, action: Action): void {
  const { key, kind, token, ids, filter } = action
  const target = jobsNeeded(key, streamToWrite(ctx, key))
  const [count, next] = once(ctx, target, token, {
    check: () => catchUp(ctx, target, kind !== 'promote' && (filter === undefined || isFinalState(filter.state))),
    work: () => (ids === undefined ? actOnStep : actOnIds)(ctx, target, action),
  })
  // The rows may be the only effect. The command counts as a write, but its request must not be journaled.
  ctx.journalRequest()
  ctx.changed(count)
  writeValue(ctx.reply, ids === undefined ? [next, count] : count)
}

const ACTION = { arity: -3, complexity: 'O(log N) per job', run }
const SELECTION_SYNTAX = `<cursor | IDS numids:integer job-id [job-id ...]> [${FILTER_SYNTAX}]`

export const xjobretry = defineQueueCommand({
  ...ACTION,
  name: 'xjobretry',
  flags: Flag.Write | Flag.DenyOom,
  keys: keysAt(['RW', 'access', 'update'], 1),
  summary: 'Returns dead jobs to their queue, by their IDs or by a filter, and replies with their number.',
  syntax: `key [ONCE token] ${SELECTION_SYNTAX}`,
  checksRoom: request => request.large === undefined,
  parse: a => parseAction(a, 'retry'),
})

export const xjobpromote = defineQueueCommand({
  ...ACTION,
  name: 'xjobpromote',
  flags: Flag.Write,
  keys: keysAt(['RW', 'access', 'update'], 1),
  summary:
    'Makes delayed jobs and waiting retries due now, by their IDs or by a filter, and replies with their number.',
  syntax: `key [ONCE token] ${SELECTION_SYNTAX}`,
  parse: a => parseAction(a, 'promote'),
})

export const xjobremove = defineQueueCommand({
  ...ACTION,
  name: 'xjobremove',
  flags: Flag.Write | Flag.Frees,
  keys: keysAt(['RW', 'access', 'delete'], 1),
  summary: 'Deletes jobs with their records, data and letters, by their IDs or by a filter. Open jobs are cancelled.',
  syntax: `key [ONCE token] [LETTERS] ${SELECTION_SYNTAX}`,
  parse: a => parseAction(a),
})

export const xjobrevoke = defineQueueCommand({
  name: 'xjobrevoke',
  arity: -3,
  flags: Flag.Write,
  keys: UPDATES_KEY,
  summary: 'Makes the server refuse the requests with these ONCE tokens that arrive from now on.',
  complexity: 'O(log N) per token',
  syntax: 'key token [token ...]',
  parse(a) {
    const key = a.key()
    if (a.remaining > IDS_MAX) throw new ReplyError(`ERR XJOBREVOKE takes at most ${IDS_MAX} tokens`)
    return { key, tokens: Array.from({ length: a.remaining }, () => takeOwnToken(a)) }
  },
  run(ctx, { key, tokens }) {
    revokeTokens(ctx, jobsNeeded(key, streamToWrite(ctx, key)), tokens)
    ctx.reply.ok()
  },
})
