// SADD, SREM, SMOVE, SPOP.

import { batches } from '../../base/batches.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { randomBelow, randomRanks } from '../../base/random.js'
import { WorkingMemory, NUMBER_BYTES, STRING_BYTES } from '../../base/working-memory.js'
import { replyBeforeChange } from '../../resp/reply.js'
import type { SetValue } from '../../types/set/set-value.js'
import { parseKeyAndMembers, removalRow } from '../shared/collection-rows.js'
import { parsePop } from '../shared/pop-arguments.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { preloadMembers, readMembersFirst, settleRemoval } from '../shared/fields-store.js'
import { announce, commitChange } from '../shared/key-events.js'
import { ARGUMENTS_PER_EFFECT } from '../shared/move-effects.js'
import { createSet, integersMax, setToWrite } from './set-store.js'
import { defineSetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const sadd = defineSetCommand({
  name: 'sadd',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'insert'], 1),
  summary: 'Adds members to a set, which is created if needed, and returns how many were new.',
  complexity: 'O(log N) for each member',
  parse: parseKeyAndMembers,
  preload: (db, { key, members }) => preloadMembers(db, key, members),
  run(ctx, { key, members }) {
    const set = setToWrite(ctx, key) ?? createSet(ctx, key, members[0])
    readMembersFirst(set, members)
    const most = integersMax(ctx)
    let added = 0
    for (let i = 0; i < members.length; i++) if (set.add(members[i], most)) added++
    ctx.reply.integer(added)
    if (added > 0) commitChange(ctx, 's', 'sadd', key, added)
  },
})

const srem = defineSetCommand(removalRow('srem', 'set', 'Removes members from a set and returns how many there were.'))

const smove = defineSetCommand({
  name: 'smove',
  arity: 4,
  flags: Flag.Write | Flag.Fast,
  keys: [...keysAt(['RW', 'access', 'delete'], 1), ...keysAt(['RW', 'insert'], 2)],
  summary: 'Moves a member from one set to another.',
  complexity: 'O(log N)',
  parse: (args: Args) => ({ from: args.key(), to: args.key(), member: args.text() }),
  run(ctx, { from, to, member }) {
    const entry = ctx.db.findToWrite(from)
    const targetEntry = ctx.db.findToWrite(to)
    if (entry === undefined) return ctx.reply.integer(0)
    if (entry.type !== 'set' || (targetEntry !== undefined && targetEntry.type !== 'set')) {
      throw new ReplyError(replyErrors.wrongType)
    }
    const source = entry.value as SetValue
    if (from === to) return ctx.reply.integer(source.has(member) ? 1 : 0)
    const found = targetEntry?.value as SetValue | undefined
    // Asked first, since it may meet corrupt data: the member must not be gone then.
    const isThere = found?.has(member) ?? false
    if (!source.remove(member)) return ctx.reply.integer(0)
    settleRemoval(ctx, from, source, 's', 'srem')
    const target = found ?? createSet(ctx, to)
    ctx.changed()
    if (!isThere && target.add(member, integersMax(ctx))) {
      commitChange(ctx, 's', 'sadd', to)
    }
    ctx.reply.integer(1)
  },
})

function popOne(ctx: CommandContext, key: string): void {
  const set = setToWrite(ctx, key)
  if (set === undefined) return ctx.reply.nullBulk()
  const member = set.at(randomBelow(set.count))
  ctx.reserveEffects(key.length + member.length)
  set.remove(member)
  ctx.reply.latin1(member)
  ctx.effect('SREM', key, member)
  settleRemoval(ctx, key, set, 's', 'spop')
}

function popSome(ctx: CommandContext, key: string, count: number): void {
  const set = setToWrite(ctx, key)
  if (set === undefined || count === 0) return ctx.reply.set(0)
  const size = set.count
  if (count >= size) {
    ctx.reply.set(size)
    replyBeforeChange(ctx.reply, () => set.each(member => ctx.reply.latin1(member)))
    ctx.db.remove(key)
    ctx.effect('DEL', key)
    announce(ctx, 's', 'spop', key)
    ctx.notify('g', 'del', key)
    return
  }
  new WorkingMemory().charge(NUMBER_BYTES + STRING_BYTES + set.contentBytes / size, count)
  const members = set.atRanks(randomRanks(count, size))
  const headerBytes = Math.ceil(count / ARGUMENTS_PER_EFFECT) * (key.length + 64)
  ctx.reserveEffects(members.reduce((bytes, member) => bytes + member.length + 16, headerBytes))
  ctx.reply.set(count)
  replyBeforeChange(ctx.reply, () => members.forEach(member => ctx.reply.latin1(member)))
  for (const member of members) set.remove(member)
  for (const batch of batches(members, { items: ARGUMENTS_PER_EFFECT })) ctx.effect('SREM', key, batch)
  settleRemoval(ctx, key, set, 's', 'spop')
}

const spop = defineSetCommand({
  name: 'spop',
  arity: -2,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RW', 'access', 'delete'], 1),
  summary: 'Takes random members out of a set and returns them.',
  complexity: 'O(log N) for each member taken',
  tips: ['nondeterministic_output'],
  parse: parsePop,
  run(ctx, { key, count }) {
    if (count === undefined) popOne(ctx, key)
    else popSome(ctx, key, count)
  },
})

export const setChangers: readonly CommandSpec<never>[] = [sadd, srem, smove, spop]
