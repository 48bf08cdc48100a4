// What has happened to each job, as its handlers, its caller and the server saw it, and the rules that this must obey.
// README.md beside this file lists the rules by number.

import { writeSync } from 'node:fs'

export interface Run {
  readonly worker: string
  readonly attempt: number
  /** An interrupted handler has obeyed its signal, or was given up by a stop. */
  end?: 'succeeded' | 'failed' | 'interrupted'
}

export class Job {
  readonly runs: Run[] = []
  /** The IDs under which the server has stored the job. */
  readonly ids = new Set<string>()
  isAcknowledged = false
  isCancelled = false
  isDead = false
  /** Later jobs pass a job that the server has refused, even if a resend then adds that job. */
  wasRefused = false
  /** The deliveries whose reply has not reached the worker. */
  lostReads = 0
  /** The deliveries whose reply lay unread for about ACKWAIT, because handlers blocked the event loop. */
  lateReads = 0
  /** What the call that added the job has resolved or rejected with. */
  answer: { value?: unknown; error?: Error } | undefined

  constructor(
    readonly n: number,
    readonly stream: string,
    readonly kind: 'add' | 'child',
    /** `failures` is the number of runs that fail. */
    readonly plan: { failures: number; waitMs: number; computeMs: number; obeysSignal: boolean; hasChild: boolean },
  ) {}

  count(end: Run['end']): number {
    return this.runs.filter(run => run.end === end).length
  }

  toString(): string {
    return JSON.stringify({ ...this, ids: [...this.ids], answer: String(this.answer?.error ?? this.answer?.value) })
  }
}

/** Ends the process, because the library would take an exception for the failure of a handler or a socket. */
export function rule(number: number, holds: boolean, message: string, job?: Job): void {
  if (holds) return
  writeSync(2, `Rule ${number} is broken: ${message}\n${job ?? ''}\n`)
  process.exit(1)
}

export interface Round {
  /** Faults have lasted longer than ACKWAIT, which the manual names as a cause of further runs. */
  readonly isHarsh: boolean
  readonly hasFilledDisk: boolean
  /** The workers that were stopped while the server did not take their outcomes, and have reported that. */
  readonly cutOff: ReadonlySet<string>
  readonly readsPrefix: boolean
  readonly maxDeliver: number
}

/** Checks the jobs of a round once the queue is empty. */
export function checkJobs(jobs: readonly Job[], round: Round): void {
  for (const job of jobs) {
    checkAdd(job, round)
    if (job.ids.size === 0) continue
    const isKept = ({ end, worker }: Run) => end === 'succeeded' && !round.cutOff.has(worker)
    rule(2, job.isAcknowledged || !job.runs.some(isKept), 'a success never reached the server', job)
    rule(1, job.isCancelled || job.isDead || job.count('succeeded') > 0, 'a job has vanished', job)
    const isExcused = round.isHarsh || round.cutOff.size > 0
    if (!isExcused) checkRuns(job, round)
  }
  for (const stream of new Set(jobs.map(job => job.stream))) {
    const added = jobs.filter(
      job => job.stream === stream && job.kind !== 'child' && job.ids.size > 0 && !job.wasRefused,
    )
    const keys = added.map(({ ids: [id] }) => id.replace(/\d+$/, sequence => sequence.padStart(9, '0')))
    added.forEach((job, i) => rule(4, i === 0 || keys[i - 1] < keys[i], 'a job has overtaken an earlier job', job))
  }
}

function checkAdd(job: Job, { hasFilledDisk }: Round): void {
  const { value, error } = job.answer!
  rule(4, job.ids.size <= 1, 'one call has added several jobs', job)
  if (hasFilledDisk && error?.message.startsWith('MISCONF')) return
  rule(4, job.ids.size === 1, 'a call has added no job', job)
  rule(5, job.ids.has(value as string), "a call did not return its job's ID", job)
}

function checkRuns(job: Job, { readsPrefix, maxDeliver }: Round): void {
  const success = job.runs.findIndex(({ end }) => end === 'succeeded')
  rule(3, success < 0 || success === job.runs.length - 1, 'a job ran again without a cause', job)
  rule(2, success < 0 || !job.isDead, 'a successful job is a dead letter', job)
  const forfeited = job.lateReads + (readsPrefix ? job.lostReads : 0)
  let failures = 0
  for (const { attempt, end } of job.runs) {
    rule(6, attempt <= failures + 1 + forfeited, 'an attempt was spent without a failure', job)
    rule(1, attempt > failures, 'a failure did not count', job)
    if (end === 'failed') failures++
  }
  rule(6, !job.isDead || failures + forfeited >= maxDeliver, 'a job is dead although it has attempts left', job)
}
