// Reads the arguments that stream commands share: IDs, intervals, lists of IDs and counts.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { streamErrors } from '../../base/stream-errors.js'
import { nextId, parseId, parseRangeId, previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { StreamIdList } from '../../base/stream-id-list.js'
import type { Request } from '../../resp/request.js'
import type { Args } from '../table/args.js'
import type { KeySpec } from '../table/spec.js'

/** More entries than any stream has: "no COUNT". */
export const COUNT_ALL = Number.MAX_SAFE_INTEGER

/** Argument `i` as '<ms>' or '<ms>-<seq>'; undefined when it is neither. '-' and '+' are none. */
export function idAt(request: Request, i: number): StreamId | undefined {
  const start = request.starts[i]
  return parseId(request.buffer, start, start + request.lengths[i])
}

/** The next argument as an ID. @throws ReplyError */
export function takeId(a: Args): StreamId {
  if (a.remaining === 0) throw new ReplyError(replyErrors.syntax)
  const id = idAt(a.request, a.at)
  if (id === undefined) throw new ReplyError(streamErrors.invalidId)
  a.at++
  return id
}

/** The next `count` arguments, or all that are left, as IDs. @throws ReplyError */
export function takeIds(a: Args, count = a.remaining): StreamId[] {
  const ids: StreamId[] = []
  while (ids.length < count) ids.push(takeId(a))
  return ids
}

const listedIds = new StreamIdList()

/** As takeIds(). The list is valid until the next call: none is made per command. @throws ReplyError */
export function listIds(a: Args): StreamIdList {
  const { buffer, starts, lengths, argc } = a.request
  listedIds.clear()
  for (; a.at < argc; a.at++) {
    const start = starts[a.at]
    if (!listedIds.parse(buffer, start, start + lengths[a.at])) throw new ReplyError(streamErrors.invalidId)
  }
  return listedIds
}

/** Argument `i` as the lower end of an interval: '-', '+', an ID, or '(' and an ID. @throws ReplyError */
export function startAt(request: Request, i: number): StreamId {
  if (!isExclusive(request, i)) return rangeIdAt(request, i, 0)
  const id = nextId(exclusiveIdAt(request, i, 0))
  if (id === undefined) throw new ReplyError(streamErrors.invalidStart)
  return id
}

/** As startAt(), for the upper end. */
export function endAt(request: Request, i: number): StreamId {
  if (!isExclusive(request, i)) return rangeIdAt(request, i, 'max')
  const id = previousId(exclusiveIdAt(request, i, 'max'))
  if (id === undefined) throw new ReplyError(streamErrors.invalidEnd)
  return id
}

const OPENING_PARENTHESIS = 40

function isExclusive(request: Request, i: number): boolean {
  return request.lengths[i] > 1 && request.buffer[request.starts[i]] === OPENING_PARENTHESIS
}

function exclusiveIdAt(request: Request, i: number, missingSeq: 0 | 'max'): StreamId {
  const start = request.starts[i]
  const id = parseId(request.buffer, start + 1, start + request.lengths[i], missingSeq)
  if (id === undefined) throw new ReplyError(streamErrors.invalidId)
  return id
}

/** Argument `i` as an ID, '-' (the lowest) or '+' (the highest). @throws ReplyError */
export function rangeIdAt(request: Request, i: number, missingSeq: 0 | 'max'): StreamId {
  const start = request.starts[i]
  const id = parseRangeId(request.buffer, start, start + request.lengths[i], missingSeq)
  if (id === undefined) throw new ReplyError(streamErrors.invalidId)
  return id
}

/** The next argument as a COUNT: what is negative is 0, what no stream can hold is COUNT_ALL. @throws ReplyError */
export function takeCount(a: Args): number {
  return Math.min(Math.max(a.integer(), 0), COUNT_ALL)
}

/**
 * Runs `parse` and returns its result or its ReplyError: where Redis looks at the key before it complains about the
 * arguments, the error waits until run() calls unwrap().
 */
export function tryParse<T>(a: Args, parse: (a: Args) => T): T | ReplyError {
  try {
    return parse(a)
  } catch (error) {
    if (error instanceof ReplyError) return error
    throw error
  }
}

/** The result of tryParse(). @throws ReplyError when it was one */
export function unwrap<T>(result: T | ReplyError): T {
  if (result instanceof ReplyError) throw result
  return result
}

/** The client's own spelling of the subcommand, for the error that names it. */
export function subcommandSyntax(container: string, a: Args): ReplyError {
  return new ReplyError(streamErrors.subcommandSyntax(container, a.request.text(1)))
}

/** @throws ReplyError naming `what` */
export function takeInRange(a: Args, what: string, min: number, max: number): number {
  return a.integerIn(min, max, `ERR ${what} must be an integer from ${min} to ${max}`)
}

/** As takeInRange(), with Redis' error for what is no integer. @throws ReplyError */
export function takeBetween(a: Args, name: string, min: number, max: number): number {
  const value = a.integer()
  if (value < min || value > max) throw new ReplyError(`ERR ${name} must be between ${min} and ${max}`)
  return value
}

/** The keys of a command that ends in STREAMS, its keys, and an ID for each. */
export function keysAfterStreams(flags: KeySpec['flags'], startFrom: number, locate?: KeySpec['locate']): KeySpec[] {
  return [{ flags, begin: { keyword: 'STREAMS', startFrom }, find: { lastKey: -1, step: 1, limit: 2 }, locate }]
}
