// BLPOP, BRPOP, BLMPOP, BLMOVE, BRPOPLPUSH: they take what is there, or wait for the first of their lists that gets an
// element. What is journaled are the commands that do not wait: whatever was taken is at that end at replay too.

import { replyErrors } from '../../base/errors.js'
import type { ListValue } from '../../types/list/list-value.js'
import { waitsForPop } from '../../types/pop-requests.js'
import type { Args } from '../table/args.js'
import { takeTimeout } from '../shared/blocking-timeout.js'
import { CollectionWait } from '../shared/collection-wait.js'
import type { Take } from '../shared/collection-wait.js'
import { parseManyPop } from '../shared/pop-arguments.js'
import type { CommandContext, Wait } from '../table/context.js'
import { moveOne, MOVE_KEYS, takeMove, takeTailToHead, tryMove, waitsForMove } from './list-move.js'
import type { Move } from './list-move.js'
import { popFirstOf, popMany, popOne } from './list-pop.js'
import { listToWrite, takeEnd } from './list-store.js'
import type { End } from './list-store.js'
import { countedKeys, defineListCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { tryParse, unwrap } from '../stream/arguments.js'

/** Any element serves it, so those behind it need not be asked when it finds none. */
function listWait(keys: readonly string[], timeoutMs: number, take: Take<ListValue>): Wait {
  return new CollectionWait('list', keys, timeoutMs, take, true)
}

function popWithKey(ctx: CommandContext, key: string, list: ListValue, end: End): void {
  ctx.reply.array(2)
  ctx.reply.latin1(key)
  popOne(ctx, key, list, end)
  ctx.effect(end === 'left' ? 'LPOP' : 'RPOP', key)
}

interface WaitingPop {
  readonly keys: readonly string[]
  readonly timeoutMs: number
}

function parseWaitingPop(args: Args): WaitingPop {
  const keys = args.keys(args.remaining - 1)
  return { keys, timeoutMs: takeTimeout(args) }
}

function runWaitingPop(ctx: CommandContext, { keys, timeoutMs }: WaitingPop, end: End): void {
  for (const key of keys) {
    const list = listToWrite(ctx, key)
    if (list === undefined) continue
    if (!waitsForPop(list, 1, end === 'right')) popWithKey(ctx, key, list, end)
    return
  }
  if (ctx.mayBlock) ctx.block(listWait(keys, timeoutMs, (woken, key, list) => popWithKey(woken, key, list, end)))
  else ctx.reply.nullArray()
}

function waitingPopCommand(name: string, summary: string, end: End): CommandSpec<never> {
  return defineListCommand({
    name,
    arity: -3,
    flags: Flag.Write | Flag.Blocking | Flag.Frees,
    keys: keysAt(['RW', 'access', 'delete'], 1, -2),
    since: '2.0.0',
    summary,
    complexity: 'O(K) for K keys',
    parse: parseWaitingPop,
    run: (ctx, options: WaitingPop) => runWaitingPop(ctx, options, end),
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
    const options = parseManyPop(args, takeEnd)
    return { options, timeoutMs: unwrap(timeoutMs) }
  },
  run(ctx, { options, timeoutMs }) {
    if (popFirstOf(ctx, options)) return
    if (!ctx.mayBlock) return ctx.reply.nullArray()
    ctx.block(listWait(options.keys, timeoutMs, (woken, key, list) => popMany(woken, key, list, options)))
  },
})

function journalMove(ctx: CommandContext, { from, to, fromEnd, toEnd }: Move): void {
  ctx.effect('LMOVE', from, to, fromEnd, toEnd)
}

function serveMove(ctx: CommandContext, move: Move, list: ListValue): void {
  const target = ctx.db.peek(move.to)
  if (target !== undefined && target.type !== 'list') return ctx.reply.error(replyErrors.wrongType)
  moveOne(ctx, move, list, target?.value as ListValue | undefined)
  journalMove(ctx, move)
}

interface WaitingMove {
  readonly move: Move
  readonly timeoutMs: number
}

function runWaitingMove(ctx: CommandContext, { move, timeoutMs }: WaitingMove): void {
  if (waitsForMove(ctx, move)) return
  if (tryMove(ctx, move)) journalMove(ctx, move)
  else if (ctx.mayBlock)
    ctx.block(listWait([move.from], timeoutMs, (woken, _key, list) => serveMove(woken, move, list)))
  else ctx.reply.nullBulk()
}

const blmove = defineListCommand<WaitingMove>({
  name: 'blmove',
  arity: 6,
  flags: Flag.Write | Flag.DenyOom | Flag.Blocking | Flag.UsesReserve,
  keys: MOVE_KEYS,
  since: '6.2.0',
  summary: 'Moves an element from an end of one list to an end of another, or waits for one to move.',
  complexity: 'O(1)',
  parse: args => ({ move: takeMove(args), timeoutMs: takeTimeout(args) }),
  run: runWaitingMove,
})

const brpoplpush = defineListCommand<WaitingMove>({
  name: 'brpoplpush',
  arity: 4,
  flags: Flag.Write | Flag.DenyOom | Flag.Blocking | Flag.UsesReserve,
  keys: MOVE_KEYS,
  since: '2.2.0',
  summary: 'Moves an element from the tail of one list to the head of another, or waits for one to move.',
  complexity: 'O(1)',
  parse: args => ({ move: takeTailToHead(args), timeoutMs: takeTimeout(args) }),
  run: runWaitingMove,
})

export const listWaiters: readonly CommandSpec<never>[] = [
  waitingPopCommand('blpop', 'Pops the head of the first of several lists that has one, or waits for it.', 'left'),
  waitingPopCommand('brpop', 'Pops the tail of the first of several lists that has one, or waits for it.', 'right'),
  blmpop,
  blmove,
  brpoplpush,
]
