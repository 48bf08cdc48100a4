// The errors with which a job, or the wait for its result, ends.

import { UsageError } from 'millrace-shared/usage-error'
import { asError } from '../common/events.js'

const UNRECOVERABLE_STACK = /^UnrecoverableError(:|\n|$)/
const RETRY_LATER_STACK = /^RetryLaterError: retry in (\d+) ms( as a failure)?/
/** About 31 years, which is less than any current Unix time. */
const RETRY_LATER_MS_MAX = 10 ** 12

export class CancelledError extends Error {
  override readonly name = 'CancelledError'
  constructor() {
    super('the job was cancelled')
  }
}

/** The job has ended without a result. If the handler threw, the message comes from its error. */
export class JobFailedError extends Error {
  override readonly name = 'JobFailedError'
}

/** A handler of a JobQueue throws it to make its job a dead letter at once, without retries. */
export class UnrecoverableError extends Error {
  override readonly name = 'UnrecoverableError'

  constructor(message?: string, options?: { cause?: unknown }) {
    super(message, options)
    // An error that passes to another thread loses its class and its name, but keeps its stack.
    const stack = String(this.stack).replace(/^Error\b/, this.name)
    this.stack = UNRECOVERABLE_STACK.test(stack) ? stack : `${this.name}: ${stack}`
  }
}

/** A handler of a JobQueue throws it to run its job again after `delayMs`, by default without using an attempt. */
export class RetryLaterError extends Error {
  override readonly name: string = 'RetryLaterError'
  readonly delayMs: number
  /** The attempt fails as with any other error, and `delayMs` only replaces the backoff. */
  readonly usesAttempt: boolean

  /** @throws UsageError */
  constructor(delayMs: number, options?: { readonly usesAttempt?: boolean | undefined; readonly cause?: unknown }) {
    const { usesAttempt = false } = options ?? {}
    if (typeof usesAttempt !== 'boolean') throw new UsageError('usesAttempt must be true or false')
    if (typeof delayMs !== 'number' || !(delayMs <= RETRY_LATER_MS_MAX))
      throw new UsageError(`a RetryLaterError takes a delay of up to ${RETRY_LATER_MS_MAX} ms, not a timestamp`)
    const wholeMs = Math.max(Math.ceil(delayMs), 0)
    super(`retry in ${wholeMs} ms`, options)
    this.delayMs = wholeMs
    this.usesAttempt = usesAttempt
    // An error that passes to another thread keeps only its message and its stack.
    this.stack = String(this.stack).replace(/^.*/, `${this.name}: ${this.message}${usesAttempt ? ' as a failure' : ''}`)
  }
}

/** No job with the ID was added, or its record has expired. */
export class JobNotFoundError extends Error {
  override readonly name = 'JobNotFoundError'

  constructor(readonly id: string) {
    super(`the job ${JSON.stringify(id)} has no record`)
  }
}

/** The wait for a result has ended. The job may still run. */
export class RequestTimeoutError extends Error {
  override readonly name = 'RequestTimeoutError'
  constructor(readonly timeoutMs: number) {
    super(`the request timed out after ${timeoutMs} ms`)
  }
}

/** Looks for the mark of an error class, which any subclass, thread or copy of this library keeps. */
function findMark<Mark>(error: Error, markOf: (error: Partial<Error>) => Mark | undefined): Mark | undefined {
  try {
    const own = markOf(error)
    if (own !== undefined) return own
    // asError() has wrapped an error of another context, or the plain object that a child process sends for an error.
    const { cause, message } = error
    const isWrapped = cause !== undefined && !(cause instanceof Error) && asError(cause).message === message
    return isWrapped ? markOf(Object(cause)) : undefined
  } catch {
    return undefined
  }
}

/** Whether a handler threw an UnrecoverableError. Never throws. */
export function isUnrecoverable(error: Error): boolean {
  const isMarked = (one: Partial<Error>): boolean =>
    one instanceof UnrecoverableError ||
    one.name === 'UnrecoverableError' ||
    UNRECOVERABLE_STACK.test(String(one.stack))
  return findMark(error, one => isMarked(one) || undefined) ?? false
}

/** Undefined unless a handler threw a RetryLaterError. Never throws. */
export function retryRequestOf(error: Error): { delayMs: number; usesAttempt: boolean } | undefined {
  return findMark(error, one => {
    if (one instanceof RetryLaterError) return { delayMs: one.delayMs, usesAttempt: one.usesAttempt }
    const match = RETRY_LATER_STACK.exec(String(one.stack))
    return match === null ? undefined : { delayMs: Number(match[1]), usesAttempt: match[2] !== undefined }
  })
}
