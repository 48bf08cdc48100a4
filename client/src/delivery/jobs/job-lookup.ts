// Reads job records as objects.

import type { JobState } from 'millrace-shared/job-limits'
import type { Connection } from '../../common/connection.js'
import { objectOf } from '../../common/replies.js'
import { decodeValue, readValue, UNSTORED } from './job-values.js'
import type { QueueCalls } from './queue-calls.js'
import { isMissingQueue } from './queue-setup.js'

/** What does not apply is undefined. */
export interface JobInfo<Result = unknown> {
  readonly id: string
  readonly state: JobState
  /** Of the running attempt, or else of the last one. 0 before the first. */
  readonly attempt: number
  readonly progress: unknown
  readonly result: Result | undefined
  /** Why the last failed attempt failed, or why a job that is done has lost its result. */
  readonly error: string | undefined
  /** The job is done, but its result could not be stored or decoded. */
  readonly isResultLost: boolean
  readonly addedAt: Date
  /** Of a scheduled job, or of a retry. */
  readonly dueAt: Date | undefined
  readonly startedAt: Date | undefined
  readonly endedAt: Date | undefined
}

/** A reply of XJOBGET. Times are in Unix ms. */
export interface StoredJob
  extends
    Partial<Record<'entry' | 'progress' | 'error' | 'result', string>>,
    Partial<Record<'due' | 'started' | 'ended' | 'result-lost', number>> {
  readonly state: JobState
  readonly attempt: number
  readonly added: number
}

function dateOf(ms: number | undefined): Date | undefined {
  return ms === undefined ? undefined : new Date(ms)
}

export function infoOf<Result>(id: string, record: StoredJob): JobInfo<Result> {
  const result = 'result-lost' in record ? `${UNSTORED}the server's disk had no room for the result` : record.result
  const { value, error } = readValue(result, 'the result')
  const loss = result?.startsWith(UNSTORED) ? result.slice(UNSTORED.length) : error?.message
  const isResultLost = loss !== undefined
  return {
    id,
    state: record.state,
    attempt: record.attempt,
    progress: decodeValue(record.progress),
    result: isResultLost ? undefined : (value as Result),
    error: loss ?? record.error,
    isResultLost,
    addedAt: new Date(record.added),
    dueAt: dateOf(record.due),
    startedAt: dateOf(record.started),
    endedAt: dateOf(record.ended),
  }
}

/** @param ids at most JOBS_READ_MAX */
export async function readRecords(
  connection: Connection,
  key: string,
  ids: readonly string[],
): Promise<(StoredJob | undefined)[]> {
  const replies = await connection.textWithKey<(unknown[] | null)[]>('XJOBGET', key, ids)
  return replies.map(reply => (reply === null ? undefined : objectOf<StoredJob>(reply)))
}

/** As readRecords(), after the queue's earlier calls. A queue that does not exist has no jobs. */
export async function lookUpJobs<Result>(
  calls: QueueCalls,
  ids: readonly string[],
  isDisposable = false,
): Promise<(JobInfo<Result> | undefined)[]> {
  const send = (node: Connection): Promise<(StoredJob | undefined)[]> =>
    readRecords(node, calls.key, ids).catch((error: unknown) => {
      if (!isMissingQueue(error)) throw error
      return ids.map(() => undefined)
    })
  const records = await calls.run({ kind: 'read', isDisposable, run: call => call.read(send) })
  return records.map((record, i) => record && infoOf<Result>(ids[i], record))
}
