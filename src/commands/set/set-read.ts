// SCARD, SISMEMBER, SMISMEMBER, SMEMBERS, SRANDMEMBER, SSCAN.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { countRow, parseKeyAndMembers, RANDOM_ROW, SCAN_ROW } from '../shared/collection-rows.js'
import type { Args } from '../table/args.js'
import { parseFieldsScan, replyScan } from '../shared/fields-scan.js'
import { isLongReply, ReadReply } from '../shared/long-reply.js'
import { setAt } from './set-store.js'
import { preloadMembers } from '../shared/fields-store.js'
import { defineSetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { parseRandomCount, replyRandom } from '../shared/random-sample.js'

const scard = defineSetCommand(countRow('scard', 'Number of members of a set.', setAt))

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
    const read = set !== undefined && isLongReply(ctx, set.contentBytes) ? set.longRead() : undefined
    if (read !== undefined) ctx.stream(new ReadReply(read, reply => member => reply.latin1(member)))
    else set?.each(member => ctx.reply.latin1(member))
  },
})

const srandmember = defineSetCommand({
  ...RANDOM_ROW,
  name: 'srandmember',
  summary: 'Random members of a set, which stay in it.',
  parse(args: Args) {
    const key = args.key()
    if (args.remaining > 1) throw new ReplyError(replyErrors.syntax)
    return { key, count: args.remaining === 0 ? undefined : parseRandomCount(args), inPairs: false }
  },
  run(ctx, options) {
    const set = setAt(ctx, options.key)
    const write = (member: string): void => ctx.reply.latin1(member)
    replyRandom(ctx, options, set?.count ?? 0, {
      all: () => set!.each(write),
      atRanks: ranks => set!.atRanks(ranks).forEach(write),
    })
  },
})

const sscan = defineSetCommand({
  ...SCAN_ROW,
  name: 'sscan',
  summary: 'Iterates over the members of a set a few at a time.',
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
