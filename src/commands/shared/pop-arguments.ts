// The arguments of the commands that pop or move items out of a list, a set or a sorted set.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Args } from '../table/args.js'
import { takeTimeout } from './blocking-timeout.js'

const MUST_BE_POSITIVE = 'ERR value is out of range, must be positive'

export interface PopOptions {
  readonly key: string
  /** Undefined when not given: then the reply is one item instead of a list. */
  readonly count: number | undefined
}

/** @param surplus the error for further arguments */
export function parsePop(args: Args, surplus: string = replyErrors.syntax): PopOptions {
  const key = args.key()
  if (args.remaining === 0) return { key, count: undefined }
  if (args.remaining > 1) throw new ReplyError(surplus)
  const count = args.integerIn(0, Infinity, MUST_BE_POSITIVE)
  return { key, count }
}

/** The next argument, which must be at least 1. @param name as Redis' error has it */
export function takePositive(args: Args, name: 'count' | 'numkeys'): number {
  return args.integerIn(1, Infinity, `ERR ${name} should be greater than 0`)
}

/** A pop from the first of several keys that exists. */
export interface KeysPop<End> {
  readonly keys: readonly string[]
  readonly end: End
  /** Undefined for BLPOP, BZPOPMIN and their like, whose reply has one item in place of an array. */
  readonly count?: number
  /** Undefined for a command that does not wait. */
  readonly timeoutMs?: number
}

/** `key [key ...] timeout` */
export function parseBlockingPop<End>(args: Args, end: End): KeysPop<End> {
  return { keys: args.keys(args.remaining - 1), end, timeoutMs: takeTimeout(args) }
}

/** `numkeys key [key ...] end [COUNT count]`, to the end. @throws ReplyError */
export function parseManyPop<End>(args: Args, ends: Readonly<Record<string, End>>): KeysPop<End> {
  const keyCount = takePositive(args, 'numkeys')
  if (keyCount >= args.remaining) throw new ReplyError(replyErrors.syntax)
  const keys = args.keys(keyCount)
  const end = args.choice(ends)
  const count = args.remaining > 1 && args.take('COUNT') ? takePositive(args, 'count') : 1
  args.end()
  return { keys, end, count }
}
