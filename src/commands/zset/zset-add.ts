// ZADD and ZINCRBY.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { preloadMembers } from '../shared/fields-store.js'
import { commitChange } from '../shared/key-events.js'
import { defineZsetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { replyScore } from './zset-read.js'
import { createZset, zsetLimits, zsetToWrite } from './zset-store.js'

export const NX_WITH_XX = 'ERR XX and NX options at the same time are not compatible'
const NAN_RESULT = 'ERR resulting score is not a number (NaN)'

export interface AddOptions {
  readonly key: string
  readonly onlyNew: boolean
  readonly onlyOld: boolean
  readonly onlyUp: boolean
  readonly onlyDown: boolean
  readonly countChanged: boolean
  readonly increment: boolean
  scores: readonly number[]
  members: readonly string[]
}

const NO_SCORES: readonly number[] = []
const NO_MEMBERS: readonly string[] = []

/** The key and the options before the members. GEOADD has only NX, XX and CH. */
export function parseAddOptions(args: Args, command: 'zadd' | 'zincrby' | 'geoadd'): AddOptions {
  const options = {
    key: args.key(),
    /** NX: members that are there stay as they are. */
    onlyNew: false,
    /** XX: no member is added. */
    onlyOld: false,
    /** GT: scores only grow. */
    onlyUp: false,
    /** LT: scores only shrink. */
    onlyDown: false,
    /** CH: changed members are counted too. */
    countChanged: false,
    /** INCR: the one score is added to the member's. */
    increment: command === 'zincrby',
    scores: NO_SCORES,
    members: NO_MEMBERS,
  }
  for (;;) {
    if (args.take('NX')) options.onlyNew = true
    else if (args.take('XX')) options.onlyOld = true
    else if (args.take('CH')) options.countChanged = true
    else if (command === 'geoadd') return options
    else if (args.take('INCR')) options.increment = true
    else if (args.take('GT')) options.onlyUp = true
    else if (args.take('LT')) options.onlyDown = true
    else return options
  }
}

/** The rest of the arguments: each a score, as `takeScore` reads it, and a member. */
export function takeMembers(args: Args, options: AddOptions, takeScore: (args: Args) => number): AddOptions {
  const scores: number[] = []
  const members: string[] = []
  while (args.remaining > 0) {
    scores.push(takeScore(args))
    members.push(args.text())
  }
  options.scores = scores
  options.members = members
  return options
}

function parseAdd(args: Args, command: 'zadd' | 'zincrby'): AddOptions {
  const options = parseAddOptions(args, command)
  const { onlyNew, onlyOld, onlyUp, onlyDown, increment } = options
  if (args.remaining === 0 || args.remaining % 2 === 1) throw new ReplyError(replyErrors.syntax)
  if (onlyNew && onlyOld) throw new ReplyError(NX_WITH_XX)
  if ((onlyUp && onlyNew) || (onlyDown && onlyNew) || (onlyUp && onlyDown)) {
    throw new ReplyError('ERR GT, LT, and/or NX options at the same time are not compatible')
  }
  if (increment && args.remaining > 2) {
    throw new ReplyError('ERR INCR option supports a single increment-element pair')
  }
  // One pair is what most bring, see Args.texts().
  if (args.remaining > 2) return takeMembers(args, options, a => a.double())
  options.scores = [args.double()]
  options.members = [args.text()]
  return options
}

/** The score that a member gets; undefined when the options forbid it. */
function scoreAfter(options: AddOptions, old: number | undefined, given: number): number | undefined {
  if (old === undefined) return options.onlyOld ? undefined : given
  if (options.onlyNew) return undefined
  const score = options.increment ? old + given : given
  if (score !== score) throw new ReplyError(NAN_RESULT)
  return (options.onlyUp && score <= old) || (options.onlyDown && score >= old) ? undefined : score
}

export function runAdd(ctx: CommandContext, options: AddOptions): void {
  const { scores, members, increment, key } = options
  let zset = zsetToWrite(ctx, key)
  if (members.length > 1) zset?.readMembers(members, scores)
  const limits = zsetLimits(ctx)
  let added = 0
  let changed = 0
  let score: number | undefined
  for (let i = 0; i < members.length; i++) {
    const old = zset?.scoreOf(members[i])
    score = scoreAfter(options, old, scores[i])
    if (score === undefined || score === old) continue
    zset ??= createZset(ctx, key)
    zset.set(members[i], score, old, limits)
    if (old === undefined) added++
    changed++
  }
  if (increment) replyScore(ctx.reply, score)
  else ctx.reply.integer(options.countChanged ? changed : added)
  if (changed > 0) commitChange(ctx, 'z', increment ? 'zincr' : 'zadd', key, changed)
}

const zadd = defineZsetCommand({
  name: 'zadd',
  arity: -4,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  indexCopies: 1,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Adds members with scores to a sorted set, or updates their scores.',
  complexity: 'O(log N) for each member',
  parse: (args: Args) => parseAdd(args, 'zadd'),
  preload: (db, { key, members }) => preloadMembers(db, key, members),
  run: runAdd,
})

const zincrby = defineZsetCommand({
  name: 'zincrby',
  arity: 4,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  indexCopies: 1,
  keys: keysAt(['RW', 'access', 'update'], 1),
  summary: 'Adds a number to the score of a member, which begins at 0.',
  complexity: 'O(log N)',
  parse: (args: Args) => parseAdd(args, 'zincrby'),
  run: runAdd,
})

export const zsetAdders: readonly CommandSpec<never>[] = [zadd, zincrby]
