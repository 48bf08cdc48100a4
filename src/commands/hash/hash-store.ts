// What the hash commands share: the hash of a key, new ones, and the limits of Redis' packed form.

import { HashValue } from '../../types/hash/hash-value.js'
import type { ListpackLimits } from '../../types/hash/hash-value.js'
import { unexpired } from '../../types/hash/unexpired-hash.js'
import type { ReadableHash } from '../../types/hash/unexpired-hash.js'
import { lookupsOf } from '../shared/fields-store.js'
import type { CommandContext } from '../table/context.js'

/** The hash of a key, looked up as Redis' reading commands do. @throws ReplyError WRONGTYPE */
export function hashAt(ctx: CommandContext, key: string): ReadableHash | undefined {
  const hash = ctx.db.valueToRead<HashValue>(key, 'hash')
  return hash !== undefined && ctx.keyspace.expiryHeld ? unexpired(hash, ctx.nowMs) : hash
}

export const { toWrite: hashToWrite, create: createHash } = lookupsOf('hash', HashValue.create)

const limits: ListpackLimits = { entriesMax: 0, valueBytesMax: 0 }

/** As configured now. The object is valid until the next call: none is made per HSET. */
export function listpackLimits(ctx: CommandContext): ListpackLimits {
  const values = ctx.settings
  limits.entriesMax = values.hashMaxListpackEntries
  limits.valueBytesMax = values.hashMaxListpackValue
  return limits
}
