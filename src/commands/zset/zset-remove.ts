// ZREM, ZREMRANGEBYRANK, ZREMRANGEBYSCORE, ZREMRANGEBYLEX.

import { removalRow } from '../shared/collection-rows.js'
import { removeRanks } from '../shared/fields-store.js'
import type { Args } from '../table/args.js'
import { defineZsetCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { parseNameRange, parseRankRange, parseScoreRange } from './zset-bounds.js'
import type { MemberRange } from './zset-bounds.js'
import { zsetToWrite } from './zset-store.js'

function removing(
  name: string,
  since: string,
  summary: string,
  parse: (args: Args) => MemberRange,
): CommandSpec<never> {
  return defineZsetCommand({
    name,
    arity: 4,
    flags: Flag.Write | Flag.Frees,
    keys: keysAt(['RW', 'delete'], 1),
    since,
    summary,
    complexity: 'O(log N) for each member removed',
    parse: (args: Args) => ({ key: args.key(), range: parse(args) }),
    run(ctx, { key, range }) {
      const zset = zsetToWrite(ctx, key)
      if (zset === undefined) return ctx.reply.integer(0)
      const { from, to } = range.windowIn(zset)
      ctx.reply.integer(Math.max(to - from, 0))
      if (from >= to) return
      ctx.changed(to - from)
      removeRanks(ctx, key, zset, from, to, name)
    },
  })
}

export const zsetRemovers: readonly CommandSpec<never>[] = [
  defineZsetCommand(removalRow('zrem', 'zset', 'Removes members from a sorted set and returns how many there were.')),
  removing('zremrangebyrank', '2.0.0', 'Removes the members in a range of ranks.', parseRankRange),
  removing('zremrangebyscore', '1.2.0', 'Removes the members in a range of scores.', parseScoreRange),
  removing(
    'zremrangebylex',
    '2.8.9',
    'Removes the members in a lexicographic range, all scores being equal.',
    parseNameRange,
  ),
]
