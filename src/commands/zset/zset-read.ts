// ZCARD, ZSCORE, ZMSCORE, ZRANK, ZREVRANK, ZSCAN, ZRANDMEMBER.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { formatDouble } from '../../base/numbers.js'
import type { Reply } from '../../resp/reply.js'
import { countRow, parseKeyAndMembers, RANDOM_ROW, SCAN_ROW } from '../shared/collection-rows.js'
import type { Args } from '../table/args.js'
import { parseFieldsScan, replyScan } from '../shared/fields-scan.js'
import type { Scanned } from '../shared/scan-step.js'
import { preloadMembers } from '../shared/fields-store.js'
import { parseRandom, replyRandom } from '../shared/random-sample.js'
import { defineZsetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { replyMember } from './zset-range.js'
import { zsetAt } from './zset-store.js'

export function replyScore(reply: Reply, score: number | undefined): void {
  if (score === undefined) reply.nullBulk()
  else reply.double(score)
}

const zscore = defineZsetCommand({
  name: 'zscore',
  arity: 3,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'The score of a member.',
  complexity: 'O(log N)',
  parse: (args: Args) => ({ key: args.key(), member: args.text() }),
  preload: (db, { key, member }) => preloadMembers(db, key, [member]),
  run: (ctx, { key, member }) => replyScore(ctx.reply, zsetAt(ctx, key)?.scoreOf(member)),
})

const zmscore = defineZsetCommand({
  name: 'zmscore',
  arity: -3,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1),
  since: '6.2.0',
  summary: 'The scores of several members.',
  complexity: 'O(log N) for each member',
  parse: parseKeyAndMembers,
  run(ctx, { key, members }) {
    const zset = zsetAt(ctx, key)
    ctx.reply.array(members.length)
    for (const member of members) replyScore(ctx.reply, zset?.scoreOf(member))
  },
})

function ranking(name: string, summary: string, isDescending: boolean): CommandSpec<never> {
  return defineZsetCommand({
    name,
    arity: -3,
    flags: Flag.ReadOnly | Flag.Fast,
    keys: keysAt(['RO', 'access'], 1),
    since: '2.0.0',
    summary,
    complexity: 'O(log N)',
    parse(args: Args) {
      const key = args.key()
      const member = args.text()
      if (args.remaining > 1) throw new ReplyError(replyErrors.wrongArity(name))
      const withScore = args.take('WITHSCORE')
      args.end()
      return { key, member, withScore }
    },
    run(ctx, { key, member, withScore }) {
      const { reply } = ctx
      const zset = zsetAt(ctx, key)
      const found = zset?.rankOf(member)
      if (zset === undefined || found === undefined) return withScore ? reply.nullArray() : reply.nullBulk()
      if (withScore) reply.array(2)
      reply.integer(isDescending ? zset.count - 1 - found.rank : found.rank)
      if (withScore) reply.double(found.score)
    },
  })
}

const zscan = defineZsetCommand({
  ...SCAN_ROW,
  name: 'zscan',
  summary: 'Iterates over the members of a sorted set a few at a time.',
  parse: parseFieldsScan,
  run(ctx, scan) {
    const zset = zsetAt(ctx, scan.key)
    const asTexts: Scanned<string> | undefined = zset && {
      scan: (cursor, count, visit) => zset.scan(cursor, count, (member, score) => visit(member, formatDouble(score))),
    }
    replyScan(ctx, asTexts, scan, true, () => zset?.encoding === 'listpack')
  },
})

export const zsetReaders: readonly CommandSpec<never>[] = [
  defineZsetCommand(countRow('zcard', 'Number of members of a sorted set.', zsetAt)),
  zscore,
  zmscore,
  ranking('zrank', 'The rank of a member, counted from the lowest score.', false),
  ranking('zrevrank', 'The rank of a member, counted from the highest score.', true),
  zscan,
]

export const zrandmember = defineZsetCommand({
  ...RANDOM_ROW,
  name: 'zrandmember',
  since: '6.2.0',
  summary: 'Random members of a sorted set, with their scores if asked.',
  parse: args => parseRandom(args, 'WITHSCORES'),
  run(ctx, options) {
    const zset = zsetAt(ctx, options.key)
    const write = (member: string, score: number): void => replyMember(ctx.reply, member, score, options.inPairs)
    replyRandom(ctx, options, zset?.count ?? 0, {
      all: () => zset!.eachDown(write), // as Redis does
      atRanks: ranks => ranks.forEach(rank => zset!.each(write, rank, rank + 1)),
    })
  },
})
