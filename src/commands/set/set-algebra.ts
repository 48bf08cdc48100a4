// SINTER, SUNION, SDIFF, what stores their results, and SINTERCARD.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { int64Of } from '../../base/numbers.js'
import { LargeMap } from '../../base/large-map.js'
import { MAP_ENTRY_BYTES, WorkingMemory, STRING_BYTES } from '../../base/working-memory.js'
import { SetValue } from '../../types/set/set-value.js'
import type { Args } from '../table/args.js'
import { takePositive } from '../shared/pop-arguments.js'
import type { CommandContext } from '../table/context.js'
import { parseKeys } from '../keys/keys.js'
import { storeResult } from '../shared/fields-store.js'
import { integersMax, setAt } from './set-store.js'
import { countedKeys, defineSetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

type Sets = readonly (SetValue | undefined)[]

/** Returns true when it wants no more. */
type Take = (member: string) => boolean | void
/** Gives each member of the result once. */
type Operation = (sets: Sets, take: Take) => void

/** Members that are taken from an extra copy of the first set rather than looked up in the others, at most. */
const COPIED_MAX = 1_000_000
const COPIED_BYTES_MAX = 64 * 1024 * 1024

/** All sets; the type of every key is checked before anything else is done. */
function setsAt(ctx: CommandContext, keys: readonly string[]): Sets {
  return keys.map(key => setAt(ctx, key))
}

function intersect(sets: Sets, take: Take): void {
  const present = sets.filter(set => set !== undefined)
  if (present.length < sets.length) return
  // The smallest first: each of its members is looked up in the others.
  const [first, ...others] = present.sort((a, b) => a.count - b.count)
  first.some(member => {
    for (const other of others) if (other !== first && !other.has(member)) return false
    return take(member)
  })
}

function unite(sets: Sets, take: Take): void {
  const seen = new LargeMap<string, true>()
  concatenate(sets, member => {
    if (seen.get(member)) return false
    seen.add(member, true)
    return take(member)
  })
}

/** A union with repeats, for a destination that drops them itself. */
function concatenate(sets: Sets, take: Take): void {
  for (const set of new Set(sets)) if (set?.some(take) === true) return
}

function subtract(sets: Sets, take: Take): void {
  const first = sets[0]
  if (first === undefined) return
  const others = sets.slice(1).filter(set => set !== undefined)
  if (others.includes(first)) return
  const othersCount = others.reduce((sum, set) => sum + set.count, 0)
  if (
    first.count * others.length <= othersCount * 2 ||
    first.count > COPIED_MAX ||
    first.contentBytes > COPIED_BYTES_MAX
  ) {
    others.sort((a, b) => b.count - a.count)
    first.some(member => !others.some(other => other.has(member)) && take(member))
    return
  }
  const left = new Set<string>()
  first.each(member => void left.add(member))
  for (const other of others) other.each(member => void left.delete(member))
  for (const member of left) if (take(member)) return
}

/** Where the other sets are small Redis takes their members out of a copy of the first, which stays what it became. */
function leavesHashtable(sets: Sets, integersMax: number): boolean {
  const [first] = sets
  const present = sets.filter(set => set !== undefined)
  const members = present.reduce((sum, set) => sum + set.count, 0)
  if (first === undefined || Math.floor((first.count * present.length) / 2) <= members) return false
  return first.count > integersMax || first.some(member => int64Of(member) === undefined)
}

function replyResult(ctx: CommandContext, operation: Operation, keys: readonly string[]): void {
  const members: string[] = []
  const budget = new WorkingMemory()
  const overhead = STRING_BYTES + (operation === unite ? MAP_ENTRY_BYTES : 0)
  operation(setsAt(ctx, keys), member => {
    budget.charge(overhead + member.length)
    members.push(member)
  })
  ctx.reply.set(members.length)
  for (const member of members) ctx.reply.latin1(member)
}

function store(ctx: CommandContext, name: string, operation: Operation, to: string, keys: readonly string[]): void {
  const sets = setsAt(ctx, keys)
  const most = operation === subtract && leavesHashtable(sets, integersMax(ctx)) ? 0 : integersMax(ctx)
  let result: SetValue | undefined
  try {
    ctx.building(check =>
      operation(sets, member => {
        check()
        result ??= SetValue.create(ctx.keyspace.rows)
        result.add(member, most)
      }),
    )
  } catch (error) {
    result?.drop()
    throw error
  }
  storeResult(ctx, to, ctx.db.peek(to)?.type, result, name)
}

function reading(name: string, summary: string, operation: Operation): CommandSpec<never> {
  return defineSetCommand({
    name,
    arity: -2,
    flags: Flag.ReadOnly,
    keys: keysAt(['RO', 'access'], 1, -1),
    summary,
    complexity: 'O(N log N) in the members looked at',
    tips: ['nondeterministic_output_order'],
    parse: parseKeys,
    run: (ctx, keys) => replyResult(ctx, operation, keys),
  })
}

function storing(name: string, summary: string, operation: Operation): CommandSpec<never> {
  return defineSetCommand({
    name,
    arity: -3,
    flags: Flag.Write | Flag.DenyOom,
    keys: [...keysAt(['OW', 'update'], 1), ...keysAt(['RO', 'access'], 2, -1)],
    summary,
    complexity: 'O(N log N) in the members looked at',
    parse: (args: Args) => ({ to: args.key(), keys: parseKeys(args) }),
    run: (ctx, { to, keys }) => store(ctx, name, operation, to, keys),
  })
}

function parseCard(args: Args): { keys: string[]; limit: number } {
  const count = takePositive(args, 'numkeys')
  if (count > args.remaining) throw new ReplyError("ERR Number of keys can't be greater than number of args")
  const keys = args.keys(count)
  return { keys, limit: parseLimit(args) }
}

/** `[LIMIT limit]`, to the end; 0 for none. */
export function parseLimit(args: Args): number {
  let limit = 0
  while (args.remaining > 0) {
    if (args.remaining < 2 || !args.take('LIMIT')) throw new ReplyError(replyErrors.syntax)
    limit = args.integerIn(0, Infinity, "ERR LIMIT can't be negative")
  }
  return limit
}

const sintercard = defineSetCommand({
  name: 'sintercard',
  arity: -3,
  flags: Flag.ReadOnly | Flag.MovableKeys,
  keys: countedKeys(['RO', 'access'], 1),
  since: '7.0.0',
  summary: 'Counts the members that all of several sets have, up to a limit.',
  complexity: 'O(N log N) in the members of the smallest set',
  parse: parseCard,
  run(ctx, { keys, limit }) {
    let count = 0
    intersect(setsAt(ctx, keys), () => ++count === limit)
    ctx.reply.integer(count)
  },
})

export const setAlgebra: readonly CommandSpec<never>[] = [
  reading('sinter', 'Members that all of several sets have.', intersect),
  reading('sunion', 'Members that any of several sets has.', unite),
  reading('sdiff', 'Members of the first set that none of the others has.', subtract),
  storing('sinterstore', 'Stores the members that all of several sets have.', intersect),
  storing('sunionstore', 'Stores the members that any of several sets has.', concatenate),
  storing('sdiffstore', 'Stores the members of the first set that none of the others has.', subtract),
  sintercard,
]
