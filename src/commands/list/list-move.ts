// LMOVE, RPOPLPUSH, and their blocking kin, which are journaled as LMOVE.

import { replyErrors } from '../../base/errors.js'
import type { ListValue } from '../../types/list/list-value.js'
import { requestPop } from '../../types/pop-requests.js'
import { takeTimeout } from '../shared/blocking-timeout.js'
import type { Take } from '../shared/collection-wait.js'
import { CollectionWait } from '../shared/collection-wait.js'
import { settleRemoval } from '../shared/fields-store.js'
import { announce } from '../shared/key-events.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { createList, ENDS, listToWrite, popEvent, push } from './list-store.js'
import type { End } from './list-store.js'
import { Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

export interface Move {
  readonly from: string
  readonly to: string
  readonly fromEnd: End
  readonly toEnd: End
}

export function takeMove(args: Args): Move {
  return { from: args.key(), to: args.key(), fromEnd: args.choice(ENDS), toEnd: args.choice(ENDS) }
}

function takeTailToHead(args: Args): Move {
  return { from: args.key(), to: args.key(), fromEnd: 'right', toEnd: 'left' }
}

/**
 * Moves an element and answers it. The caller journals.
 * @param source a list with an element
 * @param target undefined when there is no such key
 */
function moveOne(ctx: CommandContext, move: Move, source: ListValue, target: ListValue | undefined): void {
  const { from, to, fromEnd, toEnd } = move
  const value = source.at(fromEnd === 'left' ? 0 : source.count - 1)
  // First, since it may meet corrupt data: the element must not be gone then.
  push(target ?? createList(ctx, to), toEnd, value)
  const at = fromEnd === 'left' ? 0 : source.count - 1
  source.removeRange(at, at + 1)
  announce(ctx, 'l', toEnd === 'left' ? 'lpush' : 'rpush', to)
  settleRemoval(ctx, from, source, 'l', popEvent(fromEnd))
  ctx.reply.bulk(value)
}

/** As waitsForPop(), for the element that the move takes. */
function waitsForMove({ db }: CommandContext, { from, fromEnd }: Move): boolean {
  const { misses } = db.generation.rows
  const entry = misses.isCold ? db.findEvenExpired(from) : undefined
  return entry?.type === 'list' && misses.waitsFor(() => requestPop(entry.value as ListValue, 1, fromEnd === 'right'))
}

/** @param timeoutMs undefined for a command that does not wait */
function runMove(ctx: CommandContext, { move, timeoutMs }: { move: Move; timeoutMs?: number }): void {
  if (waitsForMove(ctx, move)) return
  const source = listToWrite(ctx, move.from)
  if (source !== undefined) {
    moveOne(ctx, move, source, listToWrite(ctx, move.to))
    if (timeoutMs === undefined) ctx.changed()
    else journalMove(ctx, move)
  } else if (timeoutMs !== undefined && ctx.mayBlock) {
    const take: Take<ListValue> = (woken, _key, list) => serveMove(woken, move, list)
    ctx.block(new CollectionWait('list', [move.from], timeoutMs, take, true))
  } else ctx.reply.nullBulk()
}

function journalMove(ctx: CommandContext, { from, to, fromEnd, toEnd }: Move): void {
  ctx.effect('LMOVE', from, to, fromEnd, toEnd)
}

function serveMove(ctx: CommandContext, move: Move, list: ListValue): void {
  const target = ctx.db.peek(move.to)
  if (target !== undefined && target.type !== 'list') return ctx.reply.error(replyErrors.wrongType)
  moveOne(ctx, move, list, target?.value as ListValue | undefined)
  journalMove(ctx, move)
}

const MOVE_FLAGS = Flag.Write | Flag.DenyOom | Flag.UsesReserve
export const BLOCKING_MOVE_FLAGS = MOVE_FLAGS | Flag.Blocking

export const defineListMove = withDefaults({
  flags: MOVE_FLAGS,
  keys: [...keysAt(['RW', 'access', 'delete'], 1), ...keysAt(['RW', 'insert'], 2)],
  group: 'list',
  complexity: 'O(1)',
})

export const listMovers: readonly CommandSpec<never>[] = [
  defineListMove({
    name: 'lmove',
    arity: 5,
    since: '6.2.0',
    summary: 'Moves an element from an end of one list to an end of another, or of the same, and returns it.',
    parse: args => ({ move: takeMove(args) }),
    run: runMove,
  }),
  defineListMove({
    name: 'rpoplpush',
    arity: 3,
    since: '1.2.0',
    summary: 'Moves an element from the tail of one list to the head of another, and returns it.',
    parse: args => ({ move: takeTailToHead(args) }),
    run: runMove,
  }),
]

export const blockingMovers: readonly CommandSpec<never>[] = [
  defineListMove({
    name: 'blmove',
    arity: 6,
    flags: BLOCKING_MOVE_FLAGS,
    since: '6.2.0',
    summary: 'Moves an element from an end of one list to an end of another, or waits for one to move.',
    parse: args => ({ move: takeMove(args), timeoutMs: takeTimeout(args) }),
    run: runMove,
  }),
  defineListMove({
    name: 'brpoplpush',
    arity: 4,
    flags: BLOCKING_MOVE_FLAGS,
    since: '2.2.0',
    summary: 'Moves an element from the tail of one list to the head of another, or waits for one to move.',
    parse: args => ({ move: takeTailToHead(args), timeoutMs: takeTimeout(args) }),
    run: runMove,
  }),
]
