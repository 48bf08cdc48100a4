// ZMOVE, BZMOVE and ZMOVEMEMBER of Redis 8.12: members go to another sorted set with their scores.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { formatDouble } from '../../base/numbers.js'
import { WorkingMemory } from '../../base/working-memory.js'
import type { Database } from '../../keyspace/keyspace.js'
import { replyBeforeChange } from '../../resp/reply.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import { takeTimeout } from '../shared/blocking-timeout.js'
import { removeRanks, settleRemoval } from '../shared/fields-store.js'
import { inBatches, reserveMove } from '../shared/move-effects.js'
import type { Effects } from '../shared/move-effects.js'
import { CollectionWait } from '../shared/collection-wait.js'
import { announce } from '../shared/key-events.js'
import { takePositive } from '../shared/pop-arguments.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { NX_WITH_XX } from './zset-add.js'
import { parseScoreRange } from './zset-bounds.js'
import type { MemberRange, Window } from './zset-bounds.js'
import { ENDS, replyPair } from './zset-pop.js'
import type { End } from './zset-pop.js'
import { createZset, zsetLimits, zsetToWrite } from './zset-store.js'

const MUST_HAVE_MEMBERS = 'ERR Number of members must be a positive integer'
const MEMBERS_MISMATCH = 'ERR The `num-members` parameter must match the number of arguments'
/** What a member takes on the heap beside its characters, about. */
const MEMBER_BYTES = 160

/** The members that move, in the order of the reply. */
interface Selection {
  readonly members: readonly string[]
  readonly scores: readonly number[]
  /** Their ranks in the source, if those are consecutive. */
  readonly ranks?: Window
  readonly event: string
  readonly removal: Effects
}

interface ZsetMove {
  readonly from: string
  readonly to: string
  select(source: ZsetValue, target: ZsetValue | undefined, memory: WorkingMemory): Selection
}

function membersIn(
  source: ZsetValue,
  { from, to }: Window,
  isDescending: boolean,
  memory: WorkingMemory,
): { members: string[]; scores: number[] } {
  const members: string[] = []
  const scores: number[] = []
  const visit = (member: string, score: number): void => {
    memory.charge(MEMBER_BYTES + member.length)
    members.push(member)
    scores.push(score)
  }
  if (isDescending) source.eachDown(visit, from, to)
  else if (from < to) source.each(visit, from, to)
  return { members, scores }
}

function moveFromEnd(from: string, to: string, end: End, countMax: number): ZsetMove {
  return {
    from,
    to,
    select(source, _target, memory) {
      const count = Math.min(countMax, source.count)
      const ranks = end === 'min' ? { from: 0, to: count } : { from: source.count - count, to: source.count }
      const removal = [[`ZPOP${end.toUpperCase()}`, from, count]]
      return { ...membersIn(source, ranks, end === 'max', memory), ranks, event: `zpop${end}`, removal }
    },
  }
}

function moveByScore(from: string, to: string, range: MemberRange, countMax: number): ZsetMove {
  return {
    from,
    to,
    select(source, _target, memory) {
      const all = range.windowIn(source)
      const ranks = { from: all.from, to: Math.min(all.to, all.from + countMax) }
      const removal = [['ZREMRANGEBYRANK', from, ranks.from, ranks.to - 1]]
      return { ...membersIn(source, ranks, false, memory), ranks, event: 'zrem', removal }
    },
  }
}

/** @param mustBeInTarget true for XX, false for NX */
function moveByName(from: string, to: string, names: readonly string[], mustBeInTarget?: boolean): ZsetMove {
  return {
    from,
    to,
    select(source, target, memory) {
      memory.charge(MEMBER_BYTES, names.length)
      source.readMembers(names)
      if (mustBeInTarget !== undefined) target?.readMembers(names)
      const members: string[] = []
      const scores: number[] = []
      for (const member of new Set(names)) {
        const score = source.scoreOf(member)
        if (score === undefined) continue
        if (mustBeInTarget !== undefined && mustBeInTarget !== (target?.scoreOf(member) !== undefined)) continue
        members.push(member)
        scores.push(score)
      }
      return { members, scores, event: 'zrem', removal: inBatches('ZREM', from, members) }
    },
  }
}

/** `[COUNT count]`, to the end. */
function takeCount(args: Args, command: string): number | undefined {
  if (args.remaining === 0) return undefined
  if (args.remaining !== 2) throw new ReplyError(replyErrors.wrongArity(command))
  if (!args.take('COUNT')) throw new ReplyError(replyErrors.syntax)
  return takePositive(args, 'count')
}

export function parseZmove(args: Args): ZsetMove {
  const [from, to] = [args.key(), args.key()]
  if (!args.take('BYSCORE')) return moveFromEnd(from, to, args.choice(ENDS), takeCount(args, 'zmove') ?? 1)
  if (args.remaining < 2) throw new ReplyError(replyErrors.wrongArity('zmove'))
  return moveByScore(from, to, parseScoreRange(args), takeCount(args, 'zmove') ?? Infinity)
}

export function parseZmovemember(args: Args): ZsetMove {
  const [from, to] = [args.key(), args.key()]
  let [nx, xx] = [false, false]
  let names: string[] | undefined
  while (args.remaining > 0) {
    if (!nx && args.take('NX')) nx = true
    else if (!xx && args.take('XX')) xx = true
    else if (names === undefined && args.take('MEMBERS')) names = takeMembers(args)
    else throw new ReplyError(replyErrors.syntax)
  }
  if (names === undefined) throw new ReplyError(replyErrors.syntax)
  if (nx && xx) throw new ReplyError(NX_WITH_XX)
  return moveByName(from, to, names, nx || xx ? xx : undefined)
}

function takeMembers(args: Args): string[] {
  const count = args.integerIn(1, Infinity, MUST_HAVE_MEMBERS)
  if (count > args.remaining) throw new ReplyError(MEMBERS_MISMATCH)
  return Array.from({ length: count }, () => args.text())
}

interface Plan extends Selection {
  readonly source: ZsetValue
  readonly target: ZsetValue | undefined
  readonly effects: Effects
}

/** Changes nothing. Undefined when no member moves. @throws ReplyError WRONGTYPE, OOM */
function planMove(db: Database, move: ZsetMove, replaying: boolean): Plan | undefined {
  const source = db.valueToWrite<ZsetValue>(move.from, 'zset')
  if (source === undefined || move.from === move.to) return undefined
  const target = db.valueToWrite<ZsetValue>(move.to, 'zset')
  const selection = move.select(source, target, new WorkingMemory(replaying))
  const { members, scores, removal } = selection
  if (members.length === 0) return undefined
  const pairs = members.flatMap((member, i) => [formatDouble(scores[i]), member])
  return { ...selection, source, target, effects: [...removal, ...inBatches('ZADD', move.to, pairs)] }
}

/** What the move would journal. @throws ReplyError */
export function zsetMoveEffects(db: Database, move: ZsetMove): Effects {
  return planMove(db, move, true)?.effects ?? []
}

/** Moves, answers and journals. @throws ReplyError */
function runMove(ctx: CommandContext, move: ZsetMove): void {
  const { reply } = ctx
  const plan = planMove(ctx.db, move, ctx.replaying)
  if (plan === undefined) return reply.nullArray()
  const { source, members, scores, ranks, event, effects } = plan
  if (members.length < source.count) source.readMembers(members)
  plan.target?.readMembers(members, scores)
  reserveMove(ctx, effects)
  reply.array(members.length)
  replyBeforeChange(reply, () => members.forEach((member, i) => replyPair(reply, member, scores[i])))
  const targetChanged = addAll(ctx, plan.target ?? createZset(ctx, move.to), plan)
  if (ranks !== undefined) removeRanks(ctx, move.from, source, ranks.from, ranks.to, event)
  else {
    for (const member of members) source.remove(member)
    settleRemoval(ctx, move.from, source, 'z', event)
  }
  for (const effect of effects) ctx.effect(...effect)
  if (targetChanged) announce(ctx, 'z', 'zadd', move.to)
}

/** False when all were there with these scores. */
function addAll(ctx: CommandContext, target: ZsetValue, { members, scores }: Selection): boolean {
  let changed = false
  for (const [i, member] of members.entries()) {
    const old = target.scoreOf(member)
    if (old === scores[i]) continue
    target.set(member, scores[i], old, zsetLimits(ctx))
    changed = true
  }
  return changed
}

const defineMoveCommand = withDefaults({
  flags: Flag.Write | Flag.DenyOom | Flag.UsesReserve,
  keys: [...keysAt(['RW', 'access', 'delete'], 1), ...keysAt(['RW', 'update'], 2)],
  group: 'sorted-set',
  since: '8.12.0',
  complexity: 'O(log N) for each member moved',
})

const zmove = defineMoveCommand({
  name: 'zmove',
  arity: -4,
  summary: 'Moves the lowest or highest members, or a range of scores, to another sorted set, and returns them.',
  parse: parseZmove,
  run: runMove,
})

const zmovemember = defineMoveCommand({
  name: 'zmovemember',
  arity: -6,
  summary: 'Moves the named members to another sorted set, and returns them.',
  parse: parseZmovemember,
  run: runMove,
})

const bzmove = defineMoveCommand({
  name: 'bzmove',
  arity: -5,
  flags: Flag.Write | Flag.DenyOom | Flag.Blocking | Flag.UsesReserve,
  summary: 'Moves the lowest or highest members to another sorted set, or waits for one to move.',
  parse(args: Args) {
    const [from, to, end, timeoutMs] = [args.key(), args.key(), args.choice(ENDS), takeTimeout(args)] as const
    return { move: moveFromEnd(from, to, end, takeCount(args, 'bzmove') ?? 1), timeoutMs }
  },
  run(ctx, { move, timeoutMs }) {
    const waits = zsetToWrite(ctx, move.from) === undefined && move.from !== move.to && ctx.mayBlock
    if (waits) ctx.block(new CollectionWait('zset', [move.from], timeoutMs, woken => runMove(woken, move)))
    else runMove(ctx, move)
  },
})

export const zsetMovers: readonly CommandSpec<never>[] = [zmove, zmovemember, bzmove]
