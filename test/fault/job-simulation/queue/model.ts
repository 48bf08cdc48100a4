// The life of a job as the manual describes it: the moves that each state allows, and the cause that each move needs.
// The model imports nothing, and knows no command. All times are Unix ms.

export interface Policy {
  readonly ackWaitMs: number
  readonly maxDeliver: number
  readonly backoff: { readonly minMs: number; readonly maxMs: number }
  readonly keepMs: number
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
  readonly ended: number
}

export interface Schedule {
  readonly data: number
  readonly due: number
  readonly everyMs?: number
}

/** All that the queue holds under one job ID, or under the name of a schedule. */
export interface Life {
  readonly record?: JobRecord
  /** Oldest first. */
  readonly letters: readonly Letter[]
  readonly schedule?: Schedule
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
}

/** What one run of a handler has to tell the server. */
export interface Report {
  readonly data: number
  progress?: string
  result?: string
  error?: string
  isFatal?: boolean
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
const JITTER = 1.5
const GRACE_MS = 10_000
/** The server reads its clock once for several commands. */
const ROUNDING_MS = 1
/** How late the server's timers may be. It removes records once a second. */
const LATE_MS = { timer: 250, expiry: 2250 }

export function isOpen({ record }: Life): boolean {
  return record !== undefined && record.ended === undefined
}

function changed(life: Life, change: Partial<JobRecord>): Life {
  return { ...life, jitterMs: 0, record: { ...life.record!, consumer: undefined, due: undefined, ...change } }
}

/** What each call does. A call that changes nothing returns nothing. */
export const EFFECTS: Record<string, (life: Life, request: Request, now: number) => Life | void> = {
  add(life, { data, delayMs }, now) {
    if (life.record !== undefined) return
    const start = delayMs ? ({ state: 'scheduled', due: now + delayMs } as const) : ({ state: 'waiting' } as const)
    return changed(life, { ...start, data, attempt: 0, added: now })
  },
  cancel(life, _, now) {
    if (isOpen(life)) return changed(life, { state: 'cancelled', ended: now })
  },
  retry({ record, letters }, _, now) {
    const letter = letters.findLast(({ data }) => record === undefined || data === record.data)
    if (letter === undefined || (record !== undefined && record.state !== 'dead')) return
    return {
      record: { state: 'waiting', data: letter.data, attempt: 0, added: record?.added ?? now, error: record?.error },
      letters: letters.filter(other => other !== letter),
    }
  },
  deleteDead(life) {
    if (life.letters.length > 0) return { ...life, letters: life.letters.slice(0, -1) }
  },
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
  if (causes.mayReturn)
    yield {
      name: 'return',
      life: changed(life, { state: 'waiting', attempt: attempt - 1, started: life.startedBefore }),
    }
}

/** @param since the earliest time from which the backoff counts */
function failed(life: Life, { error, isFatal }: Partial<Report>, since: number, { now, policy }: Causes): Life {
  const { attempt, data } = life.record!
  if (isFatal || attempt >= policy.maxDeliver) {
    const letters = [...life.letters, { data, error: error!, ended: now }]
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
export function overdueMove({ record, schedule }: Life, workerEnd: number, moment: Moment): string | void {
  const isPast = (due: number, lateMs = LATE_MS.timer) => Math.max(due, moment.serverStart) + lateMs < moment.now
  if (schedule !== undefined && isPast(schedule.due)) return 'repeat'
  if (record?.state === 'scheduled' && isPast(record.due!)) return 'end of delay'
  if (record?.ended !== undefined && isPast(record.ended + moment.policy.keepMs, LATE_MS.expiry)) return 'expiry'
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
