// Reads job records as objects.

import type { JobState } from '../../../base/job-limits.js'
import type { Connection } from '../../client/connection.js'
import { decodeValue, UNSTORED } from './job-values.js'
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
  /** The job is done, but its result could not be stored. */
  readonly isResultLost: boolean
  readonly addedAt: Date
  /** Of a scheduled job, or of a retry. */
  readonly dueAt: Date | undefined
  readonly startedAt: Date | undefined
  readonly endedAt: Date | undefined
}

function infoOf<Result>(id: string, reply: readonly (Buffer | number)[]): JobInfo<Result> {
  const fields = new Map<string, Buffer | number>()
  for (let i = 0; i < reply.length; i += 2) fields.set(reply[i].toString(), reply[i + 1])
  const text = (name: string): string | undefined => fields.get(name)?.toString()
  const time = (name: string): Date | undefined => (fields.has(name) ? new Date(fields.get(name) as number) : undefined)
  const result = fields.has('result-lost') ? `${UNSTORED}the server's disk had no room for the result` : text('result')
  const isResultLost = result?.startsWith(UNSTORED) === true
  return {
    id,
    state: text('state') as JobState,
    attempt: fields.get('attempt') as number,
    progress: decodeValue(text('progress')),
    result: isResultLost ? undefined : (decodeValue(result) as Result),
    error: isResultLost ? result.slice(UNSTORED.length) : text('error'),
    isResultLost,
    addedAt: time('added')!,
    dueAt: time('due'),
    startedAt: time('started'),
    endedAt: time('ended'),
  }
}

/** @param ids at most JOBS_READ_MAX */
export async function lookUpJobs<Result>(
  connection: Connection,
  key: string,
  ids: readonly string[],
): Promise<(JobInfo<Result> | undefined)[]> {
  try {
    const replies = await connection.sendWithKeys<((Buffer | number)[] | null)[]>('XJOBGET', [key], ids)
    return replies.map((reply, i) => (reply === null ? undefined : infoOf<Result>(ids[i], reply)))
  } catch (error) {
    if (!isMissingQueue(error)) throw error
    return ids.map(() => undefined)
  }
}
