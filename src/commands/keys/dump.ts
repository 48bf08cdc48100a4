// DUMP: a value as the bytes of Redis' RDB format.

import { dumpFor } from '../../rdb/dump-payload.js'
import { backLengthsFor } from '../../rdb/rdb-dialect.js'
import type { BackLengths } from '../../rdb/rdb-dialect.js'
import type { Args } from '../table/args.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'

export const dump = defineCommand({
  name: 'dump',
  arity: 2,
  flags: Flag.ReadOnly,
  categories: ['keyspace'],
  keys: keysAt(['RO', 'access'], 1),
  group: 'generic',
  since: '2.6.0',
  summary: 'Gives the value of a key in the serialization that RESTORE takes.',
  complexity: 'O(N) in the bytes of the value',
  tips: ['nondeterministic_output'],
  parse: (args: Args) => args.key(),
  run(ctx, key) {
    const entry = ctx.db.findToRead(key)
    if (entry === undefined) return ctx.reply.nullBulk()
    const reader = (): BackLengths => backLengthsFor(ctx.server.config.values.replRedisVersion)
    ctx.reply.bulk(dumpFor(entry.value, ctx.settings.protoMaxBulkLen, reader))
  },
})
