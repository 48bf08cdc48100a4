// Reads the bounded arguments of the commands on job records. The length is checked before anything is copied.

import { JOB_ID_BYTES_MAX, PROGRESS_BYTES_MAX } from 'millrace-shared/job-limits'
import { ReplyError } from '../../../base/errors.js'
import { TOKEN_BYTES_MAX } from '../../../types/queue/jobs/job-receipts.js'
import { isJobIdLength } from '../../../types/queue/jobs/job-record.js'
import type { Args } from '../../table/args.js'

export const BAD_JOB_ID = `ERR a job ID has 1 to ${JOB_ID_BYTES_MAX} bytes`

/** @throws ReplyError naming `what` */
export function takeBounded(a: Args, what: string, bytesMax: number): string {
  if (a.remaining > 0 && a.request.lengths[a.at] > bytesMax)
    throw new ReplyError(`ERR ${what} has at most ${bytesMax} bytes`)
  return a.text()
}

export function takeJobId(a: Args): string {
  if (a.remaining > 0 && !isJobIdLength(a.request.lengths[a.at])) throw new ReplyError(BAD_JOB_ID)
  return a.text()
}

export function takeProgress(a: Args): string {
  return takeBounded(a, 'the progress', PROGRESS_BYTES_MAX)
}

/** A token that the client has made up. */
export function takeOwnToken(a: Args): string {
  const token = takeBounded(a, 'a ONCE token', TOKEN_BYTES_MAX)
  if (token === '') throw new ReplyError('ERR a ONCE token must not be empty')
  return token
}

/** The option ONCE, if it is next. */
export function takeOnceToken(a: Args): string | undefined {
  return a.take('ONCE') ? takeOwnToken(a) : undefined
}
