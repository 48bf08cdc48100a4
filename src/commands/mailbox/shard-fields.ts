// Writes fields of a hash that belongs to a mailbox shard, with the effect and the signals of an HSET.

import { createHash, hashToWrite, listpackLimits } from '../hash/hash-store.js'
import type { CommandContext } from '../table/context.js'

/** @param pairs at least one field and its short value */
export function setShardFields(ctx: CommandContext, key: string, pairs: Iterable<readonly [string, string]>): void {
  const hash = hashToWrite(ctx, key) ?? createHash(ctx, key)
  const limits = listpackLimits(ctx)
  const fields: string[] = []
  const words: string[] = []
  for (const [field, value] of pairs) {
    hash.set(field, value, limits)
    fields.push(field)
    words.push(field, value)
  }
  ctx.effect('HSET', key, words)
  ctx.signalModified(key)
  ctx.notify('h', 'hset', key, ctx.db, fields)
}
