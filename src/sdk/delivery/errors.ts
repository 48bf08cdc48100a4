// The errors with which a job or a request ends, and which errors of the server are transient.

import { UsageError } from '../../base/errors.js'
import { asError } from '../client/events.js'
import { REASON_MAX } from './arguments.js'

const PASSING = /^(CLUSTERDOWN|TRYAGAIN|UNCONFIRMED|NOREPLICAS|LOADING|MASTERDOWN|READONLY|BUSY) /
const ERROR_CODE = /^[A-Z]{2,}\b/
const UNRECOVERABLE_STACK = /^UnrecoverableError(:|\n|$)/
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

  constructor(message?: string, options?: { cause?: unknown }) {
    super(message, options)
    // An error that passes to another thread loses its class and its name, but keeps its stack.
    const stack = String(this.stack).replace(/^Error\b/, this.name)
    this.stack = UNRECOVERABLE_STACK.test(stack) ? stack : `${this.name}: ${stack}`
  }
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

/** Whether a handler threw an UnrecoverableError, of any subclass, thread or copy of this library. Never throws. */
export function isUnrecoverable(error: Error): boolean {
  try {
    if (hasUnrecoverableMark(error)) return true
    // asError() has wrapped an error of another context, or the plain object that a child process sends for an error.
    const { cause, message } = error
    return !(cause instanceof Error) && hasUnrecoverableMark(Object(cause)) && asError(cause).message === message
  } catch {
    return false
  }
}

function hasUnrecoverableMark(error: Partial<Error>): boolean {
  if (error instanceof UnrecoverableError) return true
  return error.name === 'UnrecoverableError' || UNRECOVERABLE_STACK.test(String(error.stack))
}

/**
 * Whether the error is a server's reply. ioredis 5 names an error after its class, which a minifier renames, and the
 * class may belong to another copy of ioredis. Every version attaches the command to a reply, which begins with a code.
 */
export function isReplyError(error: Error): boolean {
  return error.name === 'ReplyError' || ('command' in error && ERROR_CODE.test(error.message))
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
  return isReplyError(error) ? PASSING.test(error.message) : !(error instanceof UsageError)
}

/** Whether the server has answered that it did not run the request. */
export function isRefusal(error: Error): boolean {
  return isReplyError(error) && !error.message.startsWith('UNCONFIRMED ')
}
