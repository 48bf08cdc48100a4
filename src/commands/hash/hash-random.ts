// HRANDFIELD.

import { randomBelow } from '../../base/random.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import type { CommandContext } from '../table/context.js'
import { defineHashCommand, Flag, keysAt } from '../table/spec.js'
import { replyContent } from '../string/string-store.js'
import { sampleRanks, parseRandom } from '../shared/random-sample.js'

function replyField(ctx: CommandContext, hash: HashValue, field: string, withValues: boolean): void {
  const { reply } = ctx
  if (withValues && reply.protocol === 3) reply.array(2)
  reply.latin1(field)
  if (withValues) replyContent(reply, hash.get(field)!)
}

function replyFields(ctx: CommandContext, hash: HashValue, count: number, withValues: boolean): void {
  const size = hash.count
  const given = count < 0 ? -count : Math.min(count, size)
  ctx.reply.array(withValues && ctx.reply.protocol === 2 ? given * 2 : given)
  if (count >= size) {
    hash.each(field => replyField(ctx, hash, field, withValues))
  } else {
    sampleRanks(ctx, count, size, ranks => {
      for (const field of hash.atRanks(ranks)) replyField(ctx, hash, field, withValues)
    })
  }
}

export const hrandfield = defineHashCommand({
  name: 'hrandfield',
  arity: -2,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  since: '6.2.0',
  summary: 'Random fields of a hash, with their values if asked.',
  complexity: 'O(log N) for each field',
  tips: ['nondeterministic_output'],
  parse: args => parseRandom(args, 'WITHVALUES'),
  run(ctx, { key, count, inPairs }) {
    const hash = ctx.db.valueToRead<HashValue>(key, 'hash')
    if (hash === undefined) {
      if (count === undefined) ctx.reply.nullBulk()
      else ctx.reply.array(0)
    } else if (count === undefined) {
      ctx.reply.latin1(hash.at(randomBelow(hash.count)))
    } else {
      replyFields(ctx, hash, count, inPairs)
    }
  },
})
