// The states and size limits of job records, which the server and its clients share.

export type JobState = 'scheduled' | 'waiting' | 'running' | 'done' | 'dead' | 'cancelled'
export const JOB_STATES: readonly JobState[] = ['scheduled', 'waiting', 'running', 'done', 'dead', 'cancelled']

export const JOB_ID_BYTES_MAX = 256
export const PROGRESS_BYTES_MAX = 1024
export const RESULT_BYTES_MAX = 64 << 10
/** A longer name or tenant is not reported, and no filter can name it. */
export const FILTER_TEXT_BYTES_MAX = 64 << 10
/** The most jobs that one command reads. With the largest results, the reply has about 16 MiB. */
export const JOBS_READ_MAX = 256

export const KEEP_MS_DEFAULT = 86_400_000
export const KEEP_MS_MIN = 1000
export const KEEP_MS_MAX = 10 ** 13

export function isFinalState(state: JobState): boolean {
  return state === 'done' || state === 'dead' || state === 'cancelled'
}
