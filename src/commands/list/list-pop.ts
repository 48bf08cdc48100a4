// LPOP, RPOP, LMPOP, and what they share with those that wait.

import { replyErrors } from '../../base/errors.js'
import { replyBeforeChange } from '../../resp/reply.js'
import type { Reply } from '../../resp/reply.js'
import type { ListValue } from '../../types/list/list-value.js'
import { waitsForPop } from '../../types/pop-requests.js'
import { parsePop, parseManyPop } from '../shared/pop-arguments.js'
import type { PopOptions, ManyPop } from '../shared/pop-arguments.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { listToWrite, popEvent, removeElements, takeEnd } from './list-store.js'
import type { End } from './list-store.js'
import { countedKeys, defineListCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

/** Takes the element at one end of a list that has one, and answers it. The caller journals. */
export function popOne(ctx: CommandContext, key: string, list: ListValue, end: End): void {
  const at = end === 'left' ? 0 : list.count - 1
  const value = list.at(at)
  ctx.reply.bulk(value)
  removeElements(ctx, key, list, at, at + 1, popEvent(end))
}

/** Takes up to `max` elements and answers them as an array. The caller journals. Returns how many there were. */
export function popSome(ctx: CommandContext, key: string, list: ListValue, end: End, max: number): number {
  const count = Math.min(max, list.count)
  const from = end === 'left' ? 0 : list.count - count
  ctx.reply.array(count)
  replyBeforeChange(ctx.reply, () => writeRange(ctx.reply, list, from, from + count, end === 'right'))
  removeElements(ctx, key, list, from, from + count, popEvent(end))
  return count
}

/** Writes elements [from, to), `backwards` the last one first, without the head of the array. */
export function writeRange(reply: Reply, list: ListValue, from: number, to: number, backwards: boolean): void {
  list.visit(from, to, backwards, (page, first, end) => {
    if (backwards) for (let i = end - 1; i >= first; i--) reply.bulk(page.at(i))
    else for (let i = first; i < end; i++) reply.bulk(page.at(i))
    return false
  })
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

/** Answers with the key and its elements; journals. */
export function popMany(ctx: CommandContext, key: string, list: ListValue, { end, count }: ManyPop<End>): void {
  ctx.reply.array(2)
  ctx.reply.latin1(key)
  ctx.effect(end === 'left' ? 'LPOP' : 'RPOP', key, popSome(ctx, key, list, end, count))
}

/** Pops from the first list there is; false, and nothing written, when there is none. @throws ReplyError WRONGTYPE */
export function popFirstOf(ctx: CommandContext, options: ManyPop<End>): boolean {
  for (const key of options.keys) {
    const list = listToWrite(ctx, key)
    if (list === undefined) continue
    if (!waitsForPop(list, options.count, options.end === 'right')) popMany(ctx, key, list, options)
    return true
  }
  return false
}

const lmpop = defineListCommand<ManyPop<End>>({
  name: 'lmpop',
  arity: -4,
  flags: Flag.Write | Flag.MovableKeys | Flag.Frees,
  keys: countedKeys(['RW', 'access', 'delete'], 1),
  since: '7.0.0',
  summary: 'Pops elements from the first of several lists that exists.',
  complexity: 'O(K + N) for K keys and N elements taken',
  parse: args => parseManyPop(args, takeEnd),
  run(ctx, options) {
    if (!popFirstOf(ctx, options)) ctx.reply.nullArray()
  },
})

export const listPoppers: readonly CommandSpec<never>[] = [
  popCommand('lpop', 'Pops elements from the head of a list and returns them.', 'left'),
  popCommand('rpop', 'Pops elements from the tail of a list and returns them.', 'right'),
  lmpop,
]
