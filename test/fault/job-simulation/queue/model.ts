// The life of a job as the manual describes it: the moves that each state allows, and the cause that each move needs.
// The model imports nothing, and knows no command. All times are Unix ms.

export interface Policy {
  readonly ackWaitMs: number
  readonly maxDeliver: number
  readonly backoff: { readonly minMs: number; readonly maxMs: number }
  readonly keepMs: number
  readonly keepDeadMs?: number
}

/** The options that stay with a job. */
export interface Traits {
  readonly name?: string
  readonly tenant?: string
  readonly maxDeliver?: number
}

export interface Filter {
  readonly state: JobRecord['state']
  readonly name?: string
  readonly tenant?: string
  readonly since?: Date
  readonly until?: Date
  readonly error?: string
}

/** A job as counts, lists and bulk actions see it. */
export interface Listed extends Pick<JobRecord, 'state' | 'data' | 'error'> {
  readonly at: number
}

export interface JobRecord {
  readonly state: 'scheduled' | 'waiting' | 'running' | 'done' | 'dead' | 'cancelled'
  /** The job's data, which differs for every call that adds a job. */
  readonly data: number
  readonly attempt: number
  readonly added: number
  readonly due?: number
  readonly started?: number
  readonly ended?: number
  readonly consumer?: string
  readonly progress?: string
  readonly error?: string
  readonly result?: string
}

export interface Letter {
  readonly data: number
  readonly error: string
  readonly added: number
  readonly ended: number
}

export interface Schedule {
  readonly data: number
  readonly due: number
  readonly everyMs?: number
}

/** All that the queue holds under one job ID, under the name of a schedule, or under WHOLE_QUEUE. */
export interface Life {
  readonly record?: JobRecord
  /** Oldest first. */
  readonly letters: readonly Letter[]
  readonly schedule?: Schedule
  readonly isPaused?: true
  /** By how much the server may put off `record.due`. */
  readonly jitterMs?: number
  /** The start of the attempt before the running one. */
  readonly startedBefore?: number
}

/** A call of the application. `data` and the times apply to the calls that take them. */
export interface Request {
  readonly kind: string
  readonly data?: number
  readonly delayMs?: number
  readonly everyMs?: number
  readonly at?: number
  readonly unique?: 'unfinished'
  /** Whether a bulk action applies to this job. */
  selects?(job: Listed): boolean
}

/** What one run of a handler has to tell the server. */
export interface Report {
  readonly data: number
  progress?: string
  result?: string
  error?: string
  isFatal?: boolean
  laterMs?: number
}

/** What can have caused a move in one step. */
export interface Causes {
  readonly policy: Policy
  readonly now: number
  readonly serverStart: number
  readonly requests: readonly Request[]
  /** The successes that may have arrived. A late success counts too. */
  readonly successes: readonly Report[]
  /** The run of the delivery in flight, if its report may have arrived. */
  readonly current: Report | undefined
  /** By a job's data. */
  readonly traits: readonly Traits[]
  /** Empty while the queue is paused. */
  readonly workers: readonly string[]
  /** The delivery in flight never started, or its handler was interrupted. */
  readonly mayReturn: boolean
  /** The worker with the delivery in flight has ended, or may have been cut off for all of `ackWaitMs`. */
  readonly mayTimeOut: boolean
  /** Whether the schedule's run for that time had a record before this step. */
  hasRun(at: number | undefined): boolean
}

export interface Move {
  readonly name: string
  readonly life: Life
  readonly cause?: Request | Report
}

export const UNUSED: Life = { letters: [] }
export const WHOLE_QUEUE = '*'
const JITTER = 1.5
const GRACE_MS = 10_000
/** The server reads its clock once for several commands. */
export const ROUNDING_MS = 1
/** How late the server's timers may be. It removes records once a second. */
const LATE_MS = { timer: 250, expiry: 2250 }

export function isOpen({ record }: Life): boolean {
  return record !== undefined && record.ended === undefined
}

function changed(life: Life, change: Partial<JobRecord>): Life {
  return { ...life, jitterMs: 0, record: { ...life.record!, consumer: undefined, due: undefined, ...change } }
}

/** A dead job lasts as long as its letter, whatever becomes of its record. */
export function jobsOf({ record, letters }: Life): Listed[] {
  const dead = letters.map(({ data, error, ended }): Listed => ({ state: 'dead', data, error, at: ended }))
  if (record === undefined || record.state === 'dead') return dead
  return [...dead, { state: record.state, data: record.data, error: record.error, at: record.ended ?? record.added }]
}

export function matches(filter: Filter, job: Listed, traits: Traits): boolean {
  const { state, name = traits.name, tenant = traits.tenant, since = 0, until = Infinity, error = '' } = filter
  const isInRange = job.at >= Number(since) && job.at <= Number(until)
  return (
    state === job.state &&
    name === traits.name &&
    tenant === traits.tenant &&
    isInRange &&
    (job.error ?? '').includes(error)
  )
}

function without({ record, letters }: Life, jobs: readonly { data: number }[]): Life {
  const stays = (one: { data: number }) => !jobs.some(({ data }) => data === one.data)
  return { record: record && stays(record) ? record : undefined, letters: letters.filter(stays) }
}

/** The data of the jobs that a removal has taken. Nothing else deletes an entry that some group has not read. */
export function removedBy(before: Life, after: Life): number[] {
  const dataOf = ({ record, letters }: Life) => [...letters, ...(record ? [record] : [])].map(({ data }) => data)
  return dataOf(before).filter(data => !dataOf(after).includes(data))
}

/** Returns the newest of these dead jobs that the ID's record allows. */
function retried(life: Life, dead: readonly Pick<Listed, 'data'>[]): Life | void {
  const { record } = life
  const job = dead.findLast(({ data }) => record === undefined || data === record.data)
  if (job === undefined || (record !== undefined && record.state !== 'dead')) return
  const { added, error } = life.letters.find(({ data }) => data === job.data)!
  return {
    ...without(life, [job]),
    record: { state: 'waiting', data: job.data, attempt: 0, added, error },
  }
}

/** Ends a delay, a backoff or a postponement. */
function promoted(life: Life, now: number): Life | void {
  if (life.record?.due !== undefined && life.record.due > now) return changed(life, { state: 'waiting' })
}

/** What each call does. A call that changes nothing returns nothing. */
export const EFFECTS: Record<string, (life: Life, request: Request, now: number) => Life | void> = {
  add(life, { data, delayMs, unique }, now) {
    if (unique === 'unfinished' ? isOpen(life) : life.record !== undefined) return
    const start = delayMs ? ({ state: 'scheduled', due: now + delayMs } as const) : ({ state: 'waiting' } as const)
    return changed({ letters: life.letters }, { ...start, data, attempt: 0, added: now })
  },
  cancel(life, _, now) {
    if (isOpen(life)) return changed(life, { state: 'cancelled', ended: now })
  },
  retry: life => retried(life, life.letters),
  retryMany: (life, request) => retried(life, jobsOf(life).filter(request.selects!)),
  promote: (life, _, now) => promoted(life, now),
  promoteMany(life, request, now) {
    if (jobsOf(life).some(request.selects!)) return promoted(life, now)
  },
  deleteDead(life) {
    if (life.letters.length > 0) return { ...life, letters: [] }
  },
  remove(life) {
    if (life.record !== undefined || life.letters.length > 0) return UNUSED
  },
  removeMany(life, request) {
    const jobs = jobsOf(life).filter(request.selects!)
    if (jobs.length > 0) return without(life, jobs)
  },
  /** An operator deletes the stream and sets the queue up again. Only the dead jobs stay. */
  recreate: ({ letters }) => ({ letters }),
  pause: () => ({ ...UNUSED, isPaused: true }),
  resume: () => UNUSED,
  setSchedule(life, { data, everyMs, at }, now) {
    const due = at ?? (life.schedule?.everyMs === everyMs ? life.schedule!.due : now + everyMs!)
    return { ...life, schedule: { data: data!, due, everyMs } }
  },
  deleteSchedule(life) {
    if (life.schedule !== undefined) return { ...life, schedule: undefined }
  },
}

export function* movesOf(life: Life, causes: Causes): Generator<Move> {
  for (const request of causes.requests) {
    // A schedule whose only run has a record replaces the former schedule with none.
    const isSpent = request.kind === 'setSchedule' && causes.hasRun(request.at)
    const next = EFFECTS[isSpent ? 'deleteSchedule' : request.kind]?.(life, request, causes.now)
    if (next) yield { name: request.kind, life: next, cause: request }
  }
  yield* movesOfTime(life, causes)
  if (isOpen(life)) yield* movesOfWorkers(life, causes)
}

function* movesOfTime(life: Life, causes: Causes): Generator<Move> {
  const { record, schedule } = life
  const { now, policy } = causes
  if (schedule !== undefined && schedule.due <= now) {
    const { due, everyMs } = schedule
    const next = everyMs ? { ...schedule, due: now + everyMs - ((now - due) % everyMs) } : undefined
    yield { name: 'repeat', life: { ...life, schedule: next } }
  }
  const dead = [...life.letters, ...(record?.state === 'dead' ? [record] : [])]
  const expired = dead.find(({ ended }) => ended! + (policy.keepDeadMs ?? Infinity) <= now)
  if (expired) yield { name: 'expiry of a dead job', life: without(life, [expired]) }
  if (record === undefined) return
  if (record.state === 'scheduled' && record.due! <= now)
    yield { name: 'end of delay', life: changed(life, { state: 'waiting' }) }
  if (record.ended! + policy.keepMs <= now) yield { name: 'expiry', life: { letters: life.letters } }
  if (record.state === 'running' && causes.mayTimeOut && timeoutAfter(record.started!, causes) <= now)
    yield { name: 'timeout', life: failed(life, { error: 'timeout' }, record.started! + policy.ackWaitMs, causes) }
}

function* movesOfWorkers(life: Life, causes: Causes): Generator<Move> {
  const { now, current } = causes
  const { state, data, attempt, started, consumer, progress, due = now } = life.record!
  for (const run of causes.successes.filter(one => one.data === data)) {
    const done = changed(life, { state: 'done', ended: now, result: run.result, progress: run.progress ?? progress })
    yield { name: 'success', life: done, cause: run }
  }
  for (const worker of state === 'waiting' && due <= now + ROUNDING_MS ? causes.workers : []) {
    const running = changed(life, { state: 'running', attempt: attempt + 1, started: now, consumer: worker })
    yield { name: 'delivery', life: { ...running, startedBefore: started } }
  }
  if (state !== 'running') return
  if (current?.progress) yield { name: 'progress', life: changed(life, { consumer, progress: current.progress }) }
  if (current?.error) yield { name: 'failure', life: failed(life, current, now, causes), cause: current }
  if (current?.laterMs) {
    const waiting = changed(life, {
      state: 'waiting',
      attempt: attempt - 1,
      started: life.startedBefore,
      due: now + current.laterMs,
    })
    yield { name: 'postponement', life: waiting }
  }
  if (causes.mayReturn)
    yield {
      name: 'return',
      life: changed(life, { state: 'waiting', attempt: attempt - 1, started: life.startedBefore }),
    }
}

/** @param since the earliest time from which the backoff counts */
function failed(life: Life, { error, isFatal }: Partial<Report>, since: number, { now, policy, traits }: Causes): Life {
  const { attempt, data, added } = life.record!
  if (isFatal || attempt >= (traits[data].maxDeliver ?? policy.maxDeliver)) {
    const letters = [...life.letters, { data, error: error!, added, ended: now }]
    return { ...changed(life, { state: 'dead', error, progress: undefined, ended: now }), letters }
  }
  const { minMs, maxMs } = policy.backoff
  const longest = Math.min(JITTER * minMs * 2 ** (attempt - 1), maxMs)
  const due = since + Math.max(longest / JITTER, minMs)
  return { ...changed(life, { state: 'waiting', error, progress: undefined, due }), jitterMs: now + longest - due }
}

type Moment = Pick<Causes, 'now' | 'policy' | 'serverStart'>

/** A server that starts gives its workers time to reconnect. */
function timeoutAfter(lastWord: number, { policy: { ackWaitMs }, serverStart }: Moment): number {
  return Math.max(lastWord + ackWaitMs, serverStart + Math.min(GRACE_MS, ackWaitMs))
}

/** The move that the server should have made by now. @param workerEnd when the worker of a running job has ended */
export function overdueMove({ record, letters, schedule }: Life, workerEnd: number, moment: Moment): string | void {
  const isPast = (due: number, lateMs = LATE_MS.timer) => Math.max(due, moment.serverStart) + lateMs < moment.now
  if (schedule !== undefined && isPast(schedule.due)) return 'repeat'
  if (record?.state === 'scheduled' && isPast(record.due!)) return 'end of delay'
  if (record?.ended !== undefined && isPast(record.ended + moment.policy.keepMs, LATE_MS.expiry)) return 'expiry'
  const { keepDeadMs = Infinity } = moment.policy
  if (letters.some(({ ended }) => isPast(ended + keepDeadMs, LATE_MS.expiry))) return 'expiry of a dead job'
  if (record?.state === 'running' && isPast(timeoutAfter(Math.max(workerEnd, record.started!), moment)))
    return 'timeout'
}

/** Whether what the server shows is what the model expects. A retry that is due may show its time or not. */
export function agrees(expected: Life, shown: Life, now: number): boolean {
  const [due, shownDue] = [expected, shown].map(({ record }) => Math.max(record?.due ?? now, now))
  const latestDue = Math.max((expected.record?.due ?? now) + (expected.jitterMs ?? 0), now)
  return (
    shownDue >= due - ROUNDING_MS &&
    shownDue <= latestDue + ROUNDING_MS &&
    isAlike(expected.record, shown.record && { ...shown.record, due: expected.record?.due }) &&
    expected.isPaused === shown.isPaused &&
    isAlike(expected.schedule, shown.schedule) &&
    expected.letters.length === shown.letters.length &&
    expected.letters.every((letter, i) => isAlike(letter, shown.letters[i]))
  )
}

function isAlike(a: object = {}, b: object = {}): boolean {
  return Object.keys({ ...a, ...b }).every(
    name =>
      a[name] === b[name] || (/^(added|due|started|ended)$/.test(name) && Math.abs(a[name] - b[name]) <= ROUNDING_MS),
  )
}

/** The fewest moves that lead to what the server shows. One step can end a delivery and begin the next, for example. */
export function explain(life: Life, shown: Life, causes: Causes): Move[] | undefined {
  let paths: Move[][] = [[]]
  for (let length = 0; length <= 3; length++) {
    const found = paths.find(path => agrees(path.at(-1)?.life ?? life, shown, causes.now))
    if (found !== undefined) return found
    paths = paths.flatMap(path => {
      // Nothing else can happen to a job in the step of its delivery.
      const moves = path.at(-1)?.name === 'delivery' ? [] : movesOf(path.at(-1)?.life ?? life, causes)
      return Array.from(moves, move => [...path, move])
    })
  }
  return undefined
}
