// ZPOPMIN, ZPOPMAX, ZMPOP, and their blocking kin. What a blocked client takes is journaled as the ZPOPMIN or ZPOPMAX
// that takes the same.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { replyBeforeChange } from '../../resp/reply.js'
import type { Reply } from '../../resp/reply.js'
import { waitsForPop } from '../../types/pop-requests.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import { parsePop, parseManyPop } from '../shared/pop-arguments.js'
import type { PopOptions } from '../shared/pop-arguments.js'
import type { Args } from '../table/args.js'
import { takeTimeout } from '../shared/blocking-timeout.js'
import { CollectionWait } from '../shared/collection-wait.js'
import type { CommandContext } from '../table/context.js'
import { countedKeys, defineZsetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { replyMember, replyMembersHead } from './zset-range.js'
import { removeRanks } from './zset-remove.js'
import { zsetToWrite } from './zset-store.js'

export type End = 'min' | 'max'

/** MIN or MAX. @throws ReplyError */
export function takeEnd(args: Args): End {
  if (args.take('MIN')) return 'min'
  if (args.take('MAX')) return 'max'
  throw new ReplyError(replyErrors.syntax)
}

/** Visits up to `count` members from one end and removes them. */
function take(
  ctx: CommandContext,
  key: string,
  zset: ZsetValue,
  end: End,
  count: number,
  visit: (member: string, score: number) => void,
): void {
  const size = zset.count
  const taken = Math.min(count, size)
  if (end === 'min') {
    replyBeforeChange(ctx.reply, () => zset.each(visit, 0, taken))
    removeRanks(ctx, key, zset, 0, taken, 'zpopmin')
  } else {
    replyBeforeChange(ctx.reply, () => zset.eachDown(visit, size - taken, size))
    removeRanks(ctx, key, zset, size - taken, size, 'zpopmax')
  }
}

/** Removes the member at one end, and writes it and its score. */
function takeOne(ctx: CommandContext, key: string, zset: ZsetValue, end: End): void {
  take(ctx, key, zset, end, 1, (member, score) => {
    ctx.reply.latin1(member)
    ctx.reply.double(score)
  })
}

function runPop(ctx: CommandContext, end: End, { key, count }: PopOptions): void {
  const { reply } = ctx
  const zset = zsetToWrite(ctx, key)
  if (zset === undefined || count === 0) return reply.array(0)
  if (waitsForPop(zset, count ?? 1, end === 'max')) return
  if (count === undefined) {
    reply.array(2)
    takeOne(ctx, key, zset, end)
    return ctx.changed()
  }
  const taken = Math.min(count, zset.count)
  replyMembersHead(reply, taken, true)
  take(ctx, key, zset, end, taken, (member, score) => replyMember(reply, member, score, true))
  ctx.changed(taken)
}

function popping(end: End, summary: string): CommandSpec<never> {
  return defineZsetCommand({
    name: `zpop${end}`,
    arity: -2,
    flags: Flag.Write | Flag.Fast | Flag.Frees,
    keys: keysAt(['RW', 'access', 'delete'], 1),
    since: '5.0.0',
    summary,
    complexity: 'O(log N) for each member taken',
    parse: parsePop,
    run: (ctx, options) => runPop(ctx, end, options),
  })
}

/** A pop from the first of several keys. */
interface KeysPop {
  readonly keys: readonly string[]
  readonly end: End
  /** Undefined for BZPOPMIN and BZPOPMAX, whose reply is key, member, score. Else it is key, array of pairs. */
  readonly count: number | undefined
}

export function replyPair(reply: Reply, member: string, score: number): void {
  reply.array(2)
  reply.latin1(member)
  reply.double(score)
}

function popWithKey(ctx: CommandContext, key: string, zset: ZsetValue, { end, count }: KeysPop): void {
  const { reply } = ctx
  const command = `ZPOP${end.toUpperCase()}`
  reply.array(count === undefined ? 3 : 2)
  reply.latin1(key)
  if (count === undefined) {
    takeOne(ctx, key, zset, end)
    return ctx.effect(command, key)
  }
  const taken = Math.min(count, zset.count)
  reply.array(taken)
  take(ctx, key, zset, end, taken, (member, score) => replyPair(reply, member, score))
  ctx.effect(command, key, taken)
}

/** Pops from the first key that has something; false, and nothing written, when none has. @throws ReplyError */
function popFirstOf(ctx: CommandContext, pop: KeysPop): boolean {
  for (const key of pop.keys) {
    const zset = zsetToWrite(ctx, key)
    if (zset === undefined) continue
    if (!waitsForPop(zset, pop.count ?? 1, pop.end === 'max')) popWithKey(ctx, key, zset, pop)
    return true
  }
  return false
}

interface BlockingPop {
  readonly pop: KeysPop
  readonly timeoutMs: number
}

function runBlocking(ctx: CommandContext, { pop, timeoutMs }: BlockingPop): void {
  if (popFirstOf(ctx, pop)) return
  if (!ctx.mayBlock) return ctx.reply.nullArray()
  ctx.block(
    new CollectionWait<ZsetValue>('zset', pop.keys, timeoutMs, (woken, key, zset) => popWithKey(woken, key, zset, pop)),
  )
}

function parseBlocking(args: Args, end: End): BlockingPop {
  const first = args.at
  args.at = args.request.argc - 1
  const timeoutMs = takeTimeout(args)
  args.at = first
  const keys = args.keys(args.remaining - 1)
  return { pop: { keys, end, count: undefined }, timeoutMs }
}

function blocking(end: End, summary: string): CommandSpec<never> {
  return defineZsetCommand({
    name: `bzpop${end}`,
    arity: -3,
    flags: Flag.Write | Flag.Blocking | Flag.Fast | Flag.Frees,
    keys: keysAt(['RW', 'access', 'delete'], 1, -2),
    since: '5.0.0',
    summary,
    complexity: 'O(log N)',
    parse: (args: Args) => parseBlocking(args, end),
    run: runBlocking,
  })
}

const zmpop = defineZsetCommand({
  name: 'zmpop',
  arity: -4,
  flags: Flag.Write | Flag.MovableKeys | Flag.Frees,
  keys: countedKeys(['RW', 'access', 'delete'], 1),
  since: '7.0.0',
  summary: 'Pops the lowest or highest members of the first sorted set that has any.',
  complexity: 'O(K + M log N) for K keys and M members taken',
  parse: args => parseManyPop(args, takeEnd),
  run(ctx, pop) {
    if (!popFirstOf(ctx, pop)) ctx.reply.nullArray()
  },
})

const bzmpop = defineZsetCommand({
  name: 'bzmpop',
  arity: -5,
  flags: Flag.Write | Flag.Blocking | Flag.MovableKeys | Flag.Frees,
  keys: countedKeys(['RW', 'access', 'delete'], 2),
  since: '7.0.0',
  summary: 'As ZMPOP, and waits for one of the keys when none has a member.',
  complexity: 'O(K + M log N) for K keys and M members taken',
  parse: (args: Args) => ({ timeoutMs: takeTimeout(args), pop: parseManyPop(args, takeEnd) }),
  run: runBlocking,
})

export const zsetPops: readonly CommandSpec<never>[] = [
  popping('min', 'Pops the members with the lowest scores.'),
  popping('max', 'Pops the members with the highest scores.'),
  zmpop,
  blocking('min', 'Pops the member with the lowest score of the first key that has one; waits for it if needed.'),
  blocking('max', 'Pops the member with the highest score of the first key that has one; waits for it if needed.'),
  bzmpop,
]
