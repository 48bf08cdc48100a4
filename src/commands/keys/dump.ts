// DUMP: a value as the bytes of Redis' RDB format, or of Millrace's own where Redis' would lose state.

import type { ConfigValues } from '../../config/config-options.js'
import { dumpFor } from '../../rdb/dump-payload.js'
import { lossesOf } from '../../rdb/losses.js'
import { backLengthsFor, LOSSLESS, OWN_DIALECT } from '../../rdb/rdb-dialect.js'
import type { BackLengths } from '../../rdb/rdb-dialect.js'
import type { Args } from '../table/args.js'
import { defineKeyCommand, Flag, keysAt } from '../table/spec.js'

export const dump = defineKeyCommand({
  name: 'dump',
  arity: 2,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  since: '2.6.0',
  summary: 'Gives the value of a key in the serialization that RESTORE takes.',
  complexity: 'O(N) in the bytes of the value',
  tips: ['nondeterministic_output'],
  parse: (args: Args) => args.key(),
  run(ctx, key) {
    const entry = ctx.db.findToRead(key)
    if (entry === undefined) return ctx.reply.nullBulk()
    const values = (): ConfigValues => ctx.server.config.values
    const reader = (): BackLengths => backLengthsFor(values().replRedisVersion)
    const isPlain = lossesOf(entry.value, LOSSLESS, ctx.nowMs).length === 0
    const dialect = isPlain || (values().replAllowLoss && values().replRedisVersion !== 'auto') ? LOSSLESS : OWN_DIALECT
    ctx.reply.bulk(dumpFor(entry.value, ctx.settings.protoMaxBulkLen, reader, dialect))
  },
})
