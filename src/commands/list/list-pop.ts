// LPOP, RPOP, LMPOP, and their blocking kin. What a blocked client takes is journaled as the LPOP or RPOP that takes
// the same: it is at that end at replay too.

import { replyErrors } from '../../base/errors.js'
import { replyBeforeChange } from '../../resp/reply.js'
import type { ListValue } from '../../types/list/list-value.js'
import { waitsForPop } from '../../types/pop-requests.js'
import { takeTimeout } from '../shared/blocking-timeout.js'
import { popFirstOf } from '../shared/collection-wait.js'
import { removeRanks } from '../shared/fields-store.js'
import { parseBlockingPop, parseManyPop, parsePop } from '../shared/pop-arguments.js'
import type { KeysPop, PopOptions } from '../shared/pop-arguments.js'
import { tryParse, unwrap } from '../stream/arguments.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { ENDS, listToWrite, popEvent } from './list-store.js'
import type { End } from './list-store.js'
import { countedKeys, defineListCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

/** Takes the element at one end of a list that has one, and answers it. The caller journals. */
function popOne(ctx: CommandContext, key: string, list: ListValue, end: End): void {
  const at = end === 'left' ? 0 : list.count - 1
  const value = list.at(at)
  ctx.reply.bulk(value)
  removeRanks(ctx, key, list, at, at + 1, popEvent(end))
}

/** Takes up to `max` elements and answers them as an array. The caller journals. Returns how many there were. */
function popSome(ctx: CommandContext, key: string, list: ListValue, end: End, max: number): number {
  const count = Math.min(max, list.count)
  const from = end === 'left' ? 0 : list.count - count
  ctx.reply.array(count)
  replyBeforeChange(ctx.reply, () => list.each(value => ctx.reply.bulk(value), from, from + count, end === 'right'))
  removeRanks(ctx, key, list, from, from + count, popEvent(end))
  return count
}

function runPop(ctx: CommandContext, { key, count }: PopOptions, end: End): void {
  const list = listToWrite(ctx, key)
  if (list === undefined) return count === undefined ? ctx.reply.nullBulk() : ctx.reply.nullArray()
  if (waitsForPop(list, count ?? 1, end === 'right')) return
  if (count === undefined) {
    popOne(ctx, key, list, end)
    ctx.changed()
  } else if (count === 0) {
    ctx.reply.array(0)
  } else {
    ctx.changed(popSome(ctx, key, list, end, count))
  }
}

function popCommand(name: string, summary: string, end: End): CommandSpec<never> {
  const surplus = replyErrors.wrongArity(name)
  return defineListCommand({
    name,
    arity: -2,
    flags: Flag.Write | Flag.Fast | Flag.Frees,
    keys: keysAt(['RW', 'access', 'delete'], 1),
    summary,
    complexity: 'O(1) for each element taken',
    parse: (args: Args) => parsePop(args, surplus),
    run: (ctx, options: PopOptions) => runPop(ctx, options, end),
  })
}

/** Answers with the key and what it takes. */
function runKeysPop(ctx: CommandContext, pop: KeysPop<End>): void {
  const { end, count } = pop
  const command = end === 'left' ? 'LPOP' : 'RPOP'
  popFirstOf<ListValue>(ctx, 'list', pop, (taker, key, list) => {
    taker.reply.array(2)
    taker.reply.latin1(key)
    if (count !== undefined) return taker.effect(command, key, popSome(taker, key, list, end, count))
    popOne(taker, key, list, end)
    taker.effect(command, key)
  })
}

const lmpop = defineListCommand({
  name: 'lmpop',
  arity: -4,
  flags: Flag.Write | Flag.MovableKeys | Flag.Frees,
  keys: countedKeys(['RW', 'access', 'delete'], 1),
  since: '7.0.0',
  summary: 'Pops elements from the first of several lists that exists.',
  complexity: 'O(K + N) for K keys and N elements taken',
  parse: args => parseManyPop(args, ENDS),
  run: runKeysPop,
})

function blockingPopCommand(name: string, summary: string, end: End): CommandSpec<never> {
  return defineListCommand({
    name,
    arity: -3,
    flags: Flag.Write | Flag.Blocking | Flag.Frees,
    keys: keysAt(['RW', 'access', 'delete'], 1, -2),
    since: '2.0.0',
    summary,
    complexity: 'O(K) for K keys',
    parse: args => parseBlockingPop(args, end),
    run: runKeysPop,
  })
}

const blmpop = defineListCommand({
  name: 'blmpop',
  arity: -5,
  flags: Flag.Write | Flag.Blocking | Flag.MovableKeys | Flag.Frees,
  keys: countedKeys(['RW', 'access', 'delete'], 2),
  since: '7.0.0',
  summary: 'Pops elements from the first of several lists that has any, or waits for one.',
  complexity: 'O(K + N) for K keys and N elements taken',
  parse(args: Args) {
    // Redis complains about the time last.
    const timeoutMs = tryParse(args, takeTimeout)
    args.at = 2
    return { ...parseManyPop(args, ENDS), timeoutMs: unwrap(timeoutMs) }
  },
  run: runKeysPop,
})

export const listPoppers: readonly CommandSpec<never>[] = [
  popCommand('lpop', 'Pops elements from the head of a list and returns them.', 'left'),
  popCommand('rpop', 'Pops elements from the tail of a list and returns them.', 'right'),
  lmpop,
]

export const blockingPoppers: readonly CommandSpec<never>[] = [
  blockingPopCommand('blpop', 'Pops the head of the first of several lists that has one, or waits for it.', 'left'),
  blockingPopCommand('brpop', 'Pops the tail of the first of several lists that has one, or waits for it.', 'right'),
  blmpop,
]
