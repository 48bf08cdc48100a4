// The errors with which a job or a request ends, and which errors of the server are transient.

import { UsageError } from '../../base/errors.js'
import { asError } from '../client/events.js'
import { REASON_MAX } from './arguments.js'

const PASSING = /^(CLUSTERDOWN|TRYAGAIN|UNCONFIRMED|NOREPLICAS|LOADING|MASTERDOWN|READONLY|BUSY) /
/** A full server refuses a connection with the code of a lasting error. */
const TOO_MANY_CLIENTS = /^ERR max number of clients/
/** The codes with which Node.js refuses a server's certificate, or reports that the server has refused the client's. */
const CERTIFICATE_CODE = /CERT|(UNKNOWN|INVALID)_CA$|^(UNABLE_TO_VERIFY_LEAF_SIGNATURE|INVALID_PURPOSE)$/
const ERROR_CODE = /^[A-Z]{2,}\b/
const UNRECOVERABLE_STACK = /^UnrecoverableError(:|\n|$)/
const RETRY_LATER_STACK = /^RetryLaterError: retry in (\d+) ms( as a failure)?/
/** About 31 years, which is less than any current Unix time. */
const RETRY_LATER_MS_MAX = 10 ** 12
const CAUSES_MAX = 8
/** As much of a stack as the server keeps. */
const STACK_BYTES_MAX = 4096
const CAUSED_BY = '\nCaused by: '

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

/** A handler of a JobQueue throws it to run its job again after `delayMs`, by default without using an attempt. */
export class RetryLaterError extends Error {
  override readonly name: string = 'RetryLaterError'
  readonly delayMs: number
  /** The attempt fails as with any other error, and `delayMs` only replaces the backoff. */
  readonly usesAttempt?: boolean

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

/** The texts of the error and its first causes. */
function textsOfChain(error: Error, textOf: (link: unknown) => string): string[] {
  const chain = new Set<unknown>([error])
  const texts: string[] = []
  try {
    for (const link of chain) {
      texts.push(textOf(link))
      const causes = [(link as Error).cause, ...(link instanceof AggregateError ? link.errors : [])]
      for (const cause of causes) if (cause !== undefined && cause !== null && chain.size < CAUSES_MAX) chain.add(cause)
    }
  } catch {
    // A getter of the application has thrown, and the texts so far must do.
  }
  return texts
}

/** If the whole is too long, each text gets an equal share. */
function joinedWithin(bytesMax: number, texts: readonly string[], separator: string): string {
  const whole = texts.join(separator)
  if (3 * whole.length <= bytesMax || Buffer.byteLength(whole) <= bytesMax) return whole
  const share = new Uint8Array(Math.floor(bytesMax / texts.length) - separator.length)
  return texts.map(text => text.slice(0, new TextEncoder().encodeInto(text, share).read)).join(separator)
}

/** The messages of the error and its causes, which share the bytes that a dead letter keeps. Never throws. */
export function reasonOf(error: Error): string {
  const messages: string[] = []
  for (const message of textsOfChain(error, link => messageOf(asError(link)))) {
    const repeats = (earlier: string) =>
      earlier.slice(0, REASON_MAX / CAUSES_MAX).includes(message) || earlier === message
    if (!messages.some(repeats)) messages.push(message)
  }
  return messages.length === 1 ? messages[0] : joinedWithin(REASON_MAX, messages, ': ')
}

/** The stacks of the error and its causes. Never throws. */
export function stackOf(error: Error): string {
  const textOf = (link: unknown): string => {
    const { stack } = link as Partial<Error>
    const message = messageOf(asError(link))
    if (typeof stack !== 'string') return message
    // A long message must leave room for the frames.
    const kept = REASON_MAX / 4
    return message.length > kept ? stack.replace(message, () => `${message.slice(0, kept)}…`) : stack
  }
  return joinedWithin(STACK_BYTES_MAX, textsOfChain(error, textOf), CAUSED_BY)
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
  return findMark(error, one => hasUnrecoverableMark(one) || undefined) ?? false
}

/** Undefined unless a handler threw a RetryLaterError. Never throws. */
export function retryRequestOf(error: Error): { delayMs: number; usesAttempt: boolean } | undefined {
  return findMark(error, one => {
    if (one instanceof RetryLaterError) return { delayMs: one.delayMs, usesAttempt: one.usesAttempt === true }
    const match = RETRY_LATER_STACK.exec(String(one.stack))
    return match === null ? undefined : { delayMs: Number(match[1]), usesAttempt: match[2] !== undefined }
  })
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

export function isCertificateError(error: Error): boolean {
  return CERTIFICATE_CODE.test(String((error as NodeJS.ErrnoException).code))
}

/** Whether the same request may succeed later. */
export function isPassing(error: Error): boolean {
  if (isReplyError(error)) return PASSING.test(error.message) || TOO_MANY_CLIENTS.test(error.message)
  return !(error instanceof UsageError) && !isCertificateError(error)
}

/** Whether the server has answered that it did not run the request. */
export function isRefusal(error: Error): boolean {
  return isReplyError(error) && !error.message.startsWith('UNCONFIRMED ')
}
