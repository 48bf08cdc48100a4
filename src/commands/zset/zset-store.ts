// What the commands of sorted sets share: the sorted set of a key.

import { ZsetValue } from '../../types/zset/zset-value.js'
import type { ScoredMember, ZsetLimits } from '../../types/zset/zset-value.js'
import { lookupsOf, storeResult } from '../shared/fields-store.js'
import type { CommandContext } from '../table/context.js'

export const { toRead: zsetAt, toWrite: zsetToWrite, create: createZset } = lookupsOf('zset', ZsetValue.create)

/** As storeResult(). */
export function storeMembers(ctx: CommandContext, key: string, members: readonly ScoredMember[], event: string): void {
  const before = ctx.db.peek(key)?.type
  const build = (check: () => void): ZsetValue => ZsetValue.of(ctx.keyspace.rows, members, zsetLimits(ctx), check)
  const zset = members.length === 0 ? undefined : ctx.building(build)
  storeResult(ctx, key, before, zset, event)
}

const limits: ZsetLimits = { entriesMax: 0, memberBytesMax: 0 }

/** As configured now. The object is valid until the next call: none is made per member. */
export function zsetLimits(ctx: CommandContext): ZsetLimits {
  const values = ctx.settings
  limits.entriesMax = values.zsetMaxListpackEntries
  limits.memberBytesMax = values.zsetMaxListpackValue
  return limits
}
