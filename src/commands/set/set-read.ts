// SCARD, SISMEMBER, SMISMEMBER, SMEMBERS, SRANDMEMBER, SSCAN.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { randomBelow } from '../../base/random.js'
import type { SetValue } from '../../types/set/set-value.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { parseFieldsScan, replyScan } from '../shared/fields-scan.js'
import { LONG_REPLY_BYTES, ReadReply } from '../shared/long-reply.js'
import { parseKeyAndMembers } from './set-change.js'
import { setAt } from './set-store.js'
import { preloadMembers } from '../shared/fields-store.js'
import { defineSetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { sampleRanks, parseRandomCount } from '../shared/random-sample.js'

const scard = defineSetCommand({
  name: 'scard',
  arity: 2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO'], 1),
  summary: 'Number of members of a set.',
  complexity: 'O(1)',
  parse: (args: Args) => args.key(),
  run: (ctx, key) => ctx.reply.integer(setAt(ctx, key)?.count ?? 0),
})

const sismember = defineSetCommand({
  name: 'sismember',
  arity: 3,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO'], 1),
  summary: 'Checks whether a set has a member.',
  complexity: 'O(log N)',
  parse: (args: Args) => ({ key: args.key(), member: args.text() }),
  preload: (db, { key, member }) => preloadMembers(db, key, [member]),
  run: (ctx, { key, member }) => ctx.reply.integer(setAt(ctx, key)?.has(member) === true ? 1 : 0),
})

const smismember = defineSetCommand({
  name: 'smismember',
  arity: -3,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1),
  since: '6.2.0',
  summary: 'Checks several members for membership in a set.',
  complexity: 'O(log N) for each member',
  parse: parseKeyAndMembers,
  run(ctx, { key, members }) {
    const set = setAt(ctx, key)
    ctx.reply.array(members.length)
    for (const member of members) ctx.reply.integer(set?.has(member) === true ? 1 : 0)
  },
})

const smembers = defineSetCommand({
  name: 'smembers',
  arity: 2,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'All members of a set.',
  complexity: 'O(N)',
  tips: ['nondeterministic_output_order'],
  parse: (args: Args) => args.key(),
  run(ctx, key) {
    const set = setAt(ctx, key)
    ctx.reply.set(set?.count ?? 0)
    const read = set !== undefined && set.contentBytes > LONG_REPLY_BYTES && ctx.mayStream ? set.longRead() : undefined
    if (read !== undefined) ctx.stream(new ReadReply(read, reply => member => reply.latin1(member)))
    else set?.each(member => ctx.reply.latin1(member))
  },
})

function replyRandomMembers(ctx: CommandContext, set: SetValue, count: number): void {
  const { reply } = ctx
  const size = set.count
  reply.array(count < 0 ? -count : Math.min(count, size))
  if (count >= size) return set.each(member => reply.latin1(member))
  sampleRanks(ctx, count, size, ranks => {
    for (const member of set.atRanks(ranks)) reply.latin1(member)
  })
}

const srandmember = defineSetCommand({
  name: 'srandmember',
  arity: -2,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'Random members of a set, which stay in it.',
  complexity: 'O(log N) for each member',
  tips: ['nondeterministic_output'],
  parse(args: Args) {
    const key = args.key()
    if (args.remaining === 0) return { key, count: undefined }
    if (args.remaining > 1) throw new ReplyError(replyErrors.syntax)
    return { key, count: parseRandomCount(args) }
  },
  run(ctx, { key, count }) {
    const set = setAt(ctx, key)
    if (set === undefined) {
      if (count === undefined) ctx.reply.nullBulk()
      else ctx.reply.array(0)
    } else if (count === undefined) {
      ctx.reply.latin1(set.at(randomBelow(set.count)))
    } else {
      replyRandomMembers(ctx, set, count)
    }
  },
})

const sscan = defineSetCommand({
  name: 'sscan',
  arity: -3,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  since: '2.8.0',
  summary: 'Iterates over the members of a set a few at a time.',
  complexity: 'O(log N) for each call, O(N) for a whole pass',
  tips: ['nondeterministic_output'],
  parse: parseFieldsScan,
  run(ctx, scan) {
    const set = setAt(ctx, scan.key)
    const { setMaxListpackEntries, setMaxListpackValue } = ctx.server.config.values
    const fitsListpack = (members: readonly string[]): boolean =>
      members.length <= setMaxListpackEntries && members.every(member => member.length <= setMaxListpackValue)
    replyScan(ctx, set, scan, false, members => set?.encoding === 'intset' || fitsListpack(members))
  },
})

export const setReaders: readonly CommandSpec<never>[] = [scard, sismember, smismember, smembers, srandmember, sscan]
