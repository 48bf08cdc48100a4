// ZRANDMEMBER.

import { randomBelow } from '../../base/random.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import type { CommandContext } from '../table/context.js'
import { defineZsetCommand, Flag, keysAt } from '../table/spec.js'
import { replyMember, replyMembersHead } from './zset-range.js'
import { zsetAt } from './zset-store.js'
import { sampleRanks, parseRandom } from '../shared/random-sample.js'

function replyMembers(ctx: CommandContext, zset: ZsetValue, count: number, withScores: boolean): void {
  const { reply } = ctx
  const size = zset.count
  const visit = (member: string, score: number) => replyMember(reply, member, score, withScores)
  replyMembersHead(reply, count < 0 ? -count : Math.min(count, size), withScores)
  if (count >= size) {
    zset.eachDown(visit) // as Redis does
  } else {
    sampleRanks(ctx, count, size, ranks => {
      for (const rank of ranks) zset.each(visit, rank, rank + 1)
    })
  }
}

export const zrandmember = defineZsetCommand({
  name: 'zrandmember',
  arity: -2,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  since: '6.2.0',
  summary: 'Random members of a sorted set, with their scores if asked.',
  complexity: 'O(log N) for each member',
  tips: ['nondeterministic_output'],
  parse: args => parseRandom(args, 'WITHSCORES'),
  run(ctx, { key, count, inPairs }) {
    const zset = zsetAt(ctx, key)
    if (zset === undefined) {
      if (count === undefined) ctx.reply.nullBulk()
      else ctx.reply.array(0)
    } else if (count === undefined) {
      const rank = randomBelow(zset.count)
      zset.each(member => ctx.reply.latin1(member), rank, rank + 1)
    } else {
      replyMembers(ctx, zset, count, inPairs)
    }
  },
})
