// ZPOPMIN, ZPOPMAX, ZMPOP, and their blocking kin. What a blocked client takes is journaled as the ZPOPMIN or ZPOPMAX
// that takes the same.

import { replyBeforeChange } from '../../resp/reply.js'
import type { Reply } from '../../resp/reply.js'
import { waitsForPop } from '../../types/pop-requests.js'
import type { VisitMember } from '../../types/zset/scored-members.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import { parseBlockingPop, parseManyPop, parsePop } from '../shared/pop-arguments.js'
import type { KeysPop, PopOptions } from '../shared/pop-arguments.js'
import type { Args } from '../table/args.js'
import { takeTimeout } from '../shared/blocking-timeout.js'
import { popFirstOf } from '../shared/collection-wait.js'
import { removeRanks } from '../shared/fields-store.js'
import { replyMembersHead } from '../shared/random-sample.js'
import type { CommandContext } from '../table/context.js'
import { countedKeys, defineZsetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { replyMember } from './zset-range.js'
import { zsetToWrite } from './zset-store.js'

export type End = 'min' | 'max'

export const ENDS = { MIN: 'min', MAX: 'max' } as const

/** Visits `count` members at one end, which has them, and removes them. */
function take(ctx: CommandContext, key: string, zset: ZsetValue, end: End, count: number, visit: VisitMember): void {
  const from = end === 'min' ? 0 : zset.count - count
  replyBeforeChange(ctx.reply, () =>
    end === 'min' ? zset.each(visit, from, from + count) : zset.eachDown(visit, from, from + count),
  )
  removeRanks(ctx, key, zset, from, from + count, end === 'min' ? 'zpopmin' : 'zpopmax')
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

export function replyPair(reply: Reply, member: string, score: number): void {
  reply.array(2)
  reply.latin1(member)
  reply.double(score)
}

function popWithKey(ctx: CommandContext, key: string, zset: ZsetValue, { end, count }: KeysPop<End>): void {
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

function runKeysPop(ctx: CommandContext, pop: KeysPop<End>): void {
  popFirstOf<ZsetValue>(ctx, 'zset', pop, (taker, key, zset) => popWithKey(taker, key, zset, pop))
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
    parse: (args: Args) => parseBlockingPop(args, end),
    run: runKeysPop,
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
  parse: args => parseManyPop(args, ENDS),
  run: runKeysPop,
})

const bzmpop = defineZsetCommand({
  name: 'bzmpop',
  arity: -5,
  flags: Flag.Write | Flag.Blocking | Flag.MovableKeys | Flag.Frees,
  keys: countedKeys(['RW', 'access', 'delete'], 2),
  since: '7.0.0',
  summary: 'As ZMPOP, and waits for one of the keys when none has a member.',
  complexity: 'O(K + M log N) for K keys and M members taken',
  parse: (args: Args) => ({ timeoutMs: takeTimeout(args), ...parseManyPop(args, ENDS) }),
  run: runKeysPop,
})

export const zsetPops: readonly CommandSpec<never>[] = [
  popping('min', 'Pops the members with the lowest scores.'),
  popping('max', 'Pops the members with the highest scores.'),
  zmpop,
  blocking('min', 'Pops the member with the lowest score of the first key that has one; waits for it if needed.'),
  blocking('max', 'Pops the member with the highest score of the first key that has one; waits for it if needed.'),
  bzmpop,
]
