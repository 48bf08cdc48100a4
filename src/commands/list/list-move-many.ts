// LMOVEM and BLMOVEM of Redis 8.10. All elements leave the source before any is added, which shows when it is also the
// destination.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { WorkingMemory } from '../../base/working-memory.js'
import type { Database } from '../../keyspace/keyspace.js'
import { replyBeforeChange } from '../../resp/reply.js'
import type { ListValue } from '../../types/list/list-value.js'
import { takeTimeout } from '../shared/blocking-timeout.js'
import { inBatches, reserveMove } from '../shared/move-effects.js'
import type { Effects } from '../shared/move-effects.js'
import { CollectionWait } from '../shared/collection-wait.js'
import { removeRanks, settleRemoval } from '../shared/fields-store.js'
import { announce } from '../shared/key-events.js'
import { takePositive } from '../shared/pop-arguments.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import type { CommandSpec } from '../table/spec.js'
import { BLOCKING_MOVE_FLAGS, defineListMove, takeMove } from './list-move.js'
import type { Move } from './list-move.js'
import { createList, popEvent, push } from './list-store.js'
import type { End } from './list-store.js'

/** What an element takes on the heap beside its bytes, about. */
const ELEMENT_BYTES = 160

interface ManyMove extends Move {
  /** Nothing moves from a shorter list. */
  readonly countMin: number
  readonly countMax: number
  /** OBO: in the order in which single moves would leave them. BULK keeps the order of the source. */
  readonly oneByOne: boolean
}

/** `[COUNT | EXACTLY count OBO | BULK]`, to the end. */
function takeAmount(args: Args, move: Move): ManyMove {
  if (args.remaining === 0) return { ...move, countMin: 1, countMax: 1, oneByOne: false }
  if (args.remaining !== 3) throw new ReplyError(replyErrors.syntax)
  const isExact = args.choice({ EXACTLY: true, COUNT: false })
  const count = takePositive(args, 'count')
  const oneByOne = args.choice({ OBO: true, BULK: false })
  return { ...move, countMin: isExact ? count : 1, countMax: count, oneByOne }
}

function parseManyMove(args: Args): ManyMove {
  return takeAmount(args, takeMove(args))
}

interface Plan {
  readonly source: ListValue
  readonly target: ListValue | undefined
  /** As they will stand in the destination, from left to right. */
  readonly elements: readonly Buffer[]
  readonly pushEnd: End
  /** The same in the order in which they are pushed. */
  readonly pushed: readonly Buffer[]
  readonly popsFirst: boolean
  readonly effects: Effects
}

/** Changes nothing. Undefined when there is too little to move. @throws ReplyError WRONGTYPE, OOM */
function planMove(db: Database, move: ManyMove, replaying: boolean): Plan | undefined {
  const { from, to, fromEnd, toEnd } = move
  const source = db.valueToWrite<ListValue>(from, 'list')
  if (source === undefined || source.count < move.countMin) return undefined
  const target = db.valueToWrite<ListValue>(to, 'list')
  const count = Math.min(move.countMax, source.count)
  /** As they will stand in the destination, from left to right. */
  const elements = copyOfEnd(source, fromEnd, count, new WorkingMemory(replaying))
  if (move.oneByOne && fromEnd === toEnd) elements.reverse()

  // Elements that return to their own end must leave first. If they are the whole list, that would delete the key and
  // its expiry, so they join at the other end, which gives the same list.
  const returns = from === to && fromEnd === toEnd && count > 1
  const popsFirst = returns && count < source.count
  const pushEnd = returns && !popsFirst ? opposite(toEnd) : toEnd
  /** The elements in the order in which they are pushed. */
  const pushed = pushEnd === 'left' ? [...elements].reverse() : elements
  const pushes = inBatches(pushEnd === 'left' ? 'LPUSH' : 'RPUSH', to, pushed)
  const pop = [fromEnd === 'left' ? 'LPOP' : 'RPOP', from, count]
  const effects = count === 1 ? [['LMOVE', from, to, fromEnd, toEnd]] : popsFirst ? [pop, ...pushes] : [...pushes, pop]
  return { source, target, elements, pushEnd, pushed, popsFirst, effects }
}

function opposite(end: End): End {
  return end === 'left' ? 'right' : 'left'
}

/** The indexes [from, to) of the `count` elements at an end. */
function rangeAt(list: ListValue, end: End, count: number): [from: number, to: number] {
  return end === 'left' ? [0, count] : [list.count - count, list.count]
}

function copyOfEnd(list: ListValue, end: End, count: number, memory: WorkingMemory): Buffer[] {
  memory.charge(ELEMENT_BYTES, count)
  const elements: Buffer[] = []
  const copy = (element: Buffer): void => {
    memory.charge(element.length)
    elements.push(Buffer.from(element))
  }
  list.each(copy, ...rangeAt(list, end, count))
  return elements
}

/** What an LMOVEM with these arguments would journal. @throws ReplyError */
export function listMoveEffects(db: Database, args: Args): Effects {
  return planMove(db, parseManyMove(args), true)?.effects ?? []
}

/** Moves, answers and journals. False, and nothing done, when there is too little to move. @throws ReplyError */
function tryMove(ctx: CommandContext, move: ManyMove): boolean {
  const plan = planMove(ctx.db, move, ctx.replaying)
  if (plan === undefined) return false
  const { from, to, fromEnd, toEnd } = move
  const { source, elements, popsFirst, effects } = plan
  reserveMove(ctx, effects)
  ctx.reply.array(elements.length)
  replyBeforeChange(ctx.reply, () => elements.forEach(element => ctx.reply.bulk(element)))
  if (popsFirst) source.removeRange(...rangeAt(source, fromEnd, elements.length))
  const target = plan.target ?? createList(ctx, to)
  for (const element of plan.pushed) push(target, plan.pushEnd, element)
  announce(ctx, 'l', toEnd === 'left' ? 'lpush' : 'rpush', to)
  if (popsFirst) settleRemoval(ctx, from, source, 'l', popEvent(fromEnd))
  else removeRanks(ctx, from, source, ...rangeAt(source, fromEnd, elements.length), popEvent(fromEnd))
  for (const effect of effects) ctx.effect(...effect)
  return true
}

const lmovem = defineListMove({
  name: 'lmovem',
  arity: -5,
  since: '8.10.0',
  summary: 'Moves up to, or exactly, a number of elements from one list to another, and returns them.',
  complexity: 'O(N) in the elements moved',
  parse: parseManyMove,
  run(ctx, move) {
    if (!tryMove(ctx, move)) ctx.reply.nullArray()
  },
})

const blmovem = defineListMove({
  name: 'blmovem',
  arity: -6,
  flags: BLOCKING_MOVE_FLAGS,
  since: '8.10.0',
  summary: 'As LMOVEM, and waits until the source has an element, or with EXACTLY all of them.',
  complexity: 'O(N) in the elements moved',
  parse(args: Args) {
    const ends = takeMove(args)
    return { timeoutMs: takeTimeout(args), move: takeAmount(args, ends) }
  },
  run(ctx, { move, timeoutMs }) {
    if (tryMove(ctx, move)) return
    if (!ctx.mayBlock) return ctx.reply.nullArray()
    // A list that is too short for this client may do for those behind it.
    const exclusive = move.countMin === 1
    ctx.block(new CollectionWait('list', [move.from], timeoutMs, woken => tryMove(woken, move), exclusive))
  },
})

export const listManyMovers: readonly CommandSpec<never>[] = [lmovem, blmovem]
