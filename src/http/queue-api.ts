// The part of the JSON API that shows a stream with job records as a job queue. The conventions of api.ts apply.

import type { JobState } from 'millrace-shared/job-limits'

export interface QueueCounts extends Readonly<Record<JobState, number>> {
  readonly isPaused: boolean
  /** The totals of successes and of failed attempts. */
  readonly succeeded: number
  readonly failed: number
}

/** The filter of XJOBSCAN. Its texts are Names, except `error`, and both times are inclusive. */
export interface JobFilter {
  readonly state: JobState
  readonly tenant?: string
  readonly name?: string
  /** Plain text, as errors are shown. */
  readonly error?: string
  readonly cause?: string
  readonly since?: number
  readonly until?: number
}

/** An ID can be used again, so a listed job is known by its ID and its time. */
export interface JobKey {
  readonly job: string
  /** The time that a filter compares: the job's end, or else its add. */
  readonly atMs: number
}

export interface ListedJob extends JobKey {
  readonly name: string | null
  readonly tenant: string | null
  readonly attempt: number
  readonly consumer: string | null
  readonly error: string | null
  readonly addedAtMs: number
  readonly dueAtMs: number | null
  readonly startedAtMs: number | null
}

export interface JobRow extends ListedJob {
  /** A retry, or else a promotion, would change it. */
  readonly isMovable: boolean
}

export interface JobFailure {
  readonly attempt: number
  readonly atMs: number
  readonly message: string
  readonly stack: string
}

export interface Cause {
  /** Empty for the jobs without an error. */
  readonly cause: string
  readonly count: number
  readonly example: string
}

/** A part of the work on all jobs that match. Pass `next` as `cursor` to continue. */
export interface Step {
  readonly count: number
  readonly next: string | null
}

export interface TallyStep extends Step {
  /** The most frequent first. Of very many, the rarest are only in `count`. */
  readonly causes: readonly Cause[]
}

export interface QueueHistory {
  readonly nowMs: number
  /** The minutes of the last day that had any, oldest first. */
  readonly minutes: readonly (readonly [atMs: number, succeeded: number, failed: number, died: number])[]
}
