// Writes fields of a hash for a command that is journaled as its outcome, with the effect and the signals of an HSET.

import type { Content } from '../../types/hashed/fields.js'
import { createHash, hashToWrite, listpackLimits } from '../hash/hash-store.js'
import type { CommandContext } from '../table/context.js'

/** @param fields at least one, each with its value in `values` */
export function setFields(ctx: CommandContext, key: string, fields: string[], values: readonly Content[]): void {
  const hash = hashToWrite(ctx, key) ?? createHash(ctx, key)
  const limits = listpackLimits(ctx)
  const words: Content[] = []
  for (let i = 0; i < fields.length; i++) {
    hash.set(fields[i], values[i], limits)
    words.push(fields[i], values[i])
  }
  ctx.effect('HSET', key, words)
  ctx.signalModified(key)
  ctx.notify('h', 'hset', key, ctx.db, fields)
}
