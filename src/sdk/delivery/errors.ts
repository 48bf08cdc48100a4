// The errors with which a job or a request ends, and which errors of the server are transient.

import { UsageError } from '../../base/errors.js'
import { asError } from '../client/events.js'

const PASSING = /^(CLUSTERDOWN|TRYAGAIN|UNCONFIRMED|NOREPLICAS|LOADING|MASTERDOWN|READONLY|BUSY) /

export class CancelledError extends Error {
  override readonly name = 'CancelledError'
  constructor() {
    super('the job was cancelled')
  }
}

/** The job of a request has ended without a result. If the handler threw, the message comes from its error. */
export class JobFailedError extends Error {
  override readonly name = 'JobFailedError'
}

/** The job of the request may still run. */
export class RequestTimeoutError extends Error {
  override readonly name = 'RequestTimeoutError'
  constructor(readonly timeoutMs: number) {
    super(`the request timed out after ${timeoutMs} ms`)
  }
}

/** The error's text, never empty. If all addresses of a host refuse, Node.js' AggregateError has no message. */
export function reasonOf(error: Error): string {
  const first: unknown = error instanceof AggregateError ? error.errors?.[0] : undefined
  return error.message || (first !== undefined && asError(first).message) || String(error.name)
}

/** Whether the same request may succeed later. */
export function isPassing(error: Error): boolean {
  return error.name === 'ReplyError' ? PASSING.test(error.message) : !(error instanceof UsageError)
}

/** Whether the server has answered that it did not run the request. */
export function isRefusal(error: Error): boolean {
  return error.name === 'ReplyError' && !error.message.startsWith('UNCONFIRMED ')
}
