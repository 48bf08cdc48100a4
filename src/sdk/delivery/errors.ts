// The errors with which a job or a request ends, and which errors of the server are transient.

import { UsageError } from '../../base/errors.js'
import { asError } from '../client/events.js'
import { REASON_MAX } from './arguments.js'

const PASSING = /^(CLUSTERDOWN|TRYAGAIN|UNCONFIRMED|NOREPLICAS|LOADING|MASTERDOWN|READONLY|BUSY) /
const CAUSES_MAX = 8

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

/** A handler of a JobQueue throws it to make its job a dead letter at once, without retries. */
export class UnrecoverableError extends Error {
  override readonly name = 'UnrecoverableError'
}

/** No job with the ID was added, or its record has expired. */
export class JobNotFoundError extends Error {
  override readonly name = 'JobNotFoundError'

  constructor(readonly id: string) {
    super(`the job ${JSON.stringify(id)} has no record`)
  }
}

/** The job of the request may still run. */
export class RequestTimeoutError extends Error {
  override readonly name = 'RequestTimeoutError'
  constructor(readonly timeoutMs: number) {
    super(`the request timed out after ${timeoutMs} ms`)
  }
}

/** The error's text, never empty. If all addresses of a host refuse, Node.js' AggregateError has no message. */
export function messageOf(error: Error): string {
  const first: unknown = error instanceof AggregateError ? error.errors?.[0] : undefined
  return error.message || (first !== undefined && asError(first).message) || String(error.name)
}

/** The messages of the error and its causes, which share the bytes that a dead letter keeps. Never throws. */
export function reasonOf(error: Error): string {
  const chain = new Set<unknown>([error])
  const messages: string[] = []
  try {
    for (const link of chain) {
      const message = messageOf(asError(link))
      if (
        !messages.some(earlier => earlier.slice(0, REASON_MAX / CAUSES_MAX).includes(message) || earlier === message)
      ) {
        messages.push(message)
      }
      const causes = [(link as Error).cause, ...(link instanceof AggregateError ? link.errors : [])]
      for (const cause of causes) if (cause !== undefined && cause !== null && chain.size < CAUSES_MAX) chain.add(cause)
    }
  } catch {
    // A getter of the application has thrown, and the messages so far must do.
  }
  const whole = messages.join(': ')
  if (messages.length === 1 || Buffer.byteLength(whole) <= REASON_MAX) return whole
  const share = new Uint8Array(Math.floor(REASON_MAX / messages.length) - ': '.length)
  return messages.map(message => message.slice(0, new TextEncoder().encodeInto(message, share).read)).join(': ')
}

/** Whether the server has refused a write for lack of disk space or memory. */
export function lacksSpace({ message }: Error): boolean {
  return /^(MISCONF|OOM) /.test(message)
}

/** Whether the stream or the group of a request no longer exists in a usable form. */
export function isGone({ message }: Error): boolean {
  return /^(NOGROUP|WRONGTYPE|CORRUPT) /.test(message)
}

/** Whether the same request may succeed later. */
export function isPassing(error: Error): boolean {
  return error.name === 'ReplyError' ? PASSING.test(error.message) : !(error instanceof UsageError)
}

/** Whether the server has answered that it did not run the request. */
export function isRefusal(error: Error): boolean {
  return error.name === 'ReplyError' && !error.message.startsWith('UNCONFIRMED ')
}
