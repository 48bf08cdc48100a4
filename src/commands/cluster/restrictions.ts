// What cluster mode forbids beyond routing. Replay is exempt: the journal may be older than the mode.

import { hashSlot, hashTag } from 'millrace-shared/hash-slot'
import { isReachableFrom } from '../../base/dead-letter-key.js'
import { ReplyError } from '../../base/errors.js'
import type { CommandContext } from '../table/context.js'

function applies(ctx: CommandContext): boolean {
  return !ctx.replaying && ctx.server.cluster !== undefined
}

/** @throws ReplyError */
export function forbidInCluster(ctx: CommandContext, what: string): void {
  if (applies(ctx)) throw new ReplyError(`ERR ${what} is not allowed in cluster mode`)
}

/** XCFGSET refuses such a target, but a policy may also come from a single node's data. @throws ReplyError */
export function checkDeadLetterSlot(ctx: CommandContext, stream: string, target: string): void {
  if (!applies(ctx) || hashSlot(stream) === hashSlot(target)) return
  throw new ReplyError("CROSSSLOT The DEADLETTER stream is not in this stream's slot")
}

/** @throws ReplyError */
export function checkPrefixDeadLetter(ctx: CommandContext, prefix: string, target: string): void {
  if (!applies(ctx) || isReachableFrom(prefix, target)) return
  throw new ReplyError(
    "CROSSSLOT The DEADLETTER stream needs the prefix's hash tag, or a name without '{' to get each stream's tag added",
  )
}

/** A pattern needs the sorted key's hash tag before its first wildcard. @throws ReplyError */
export function checkSortPattern(ctx: CommandContext, key: string, option: 'BY' | 'GET', pattern: string): void {
  if (!applies(ctx) || (option === 'GET' ? pattern === '#' : !pattern.includes('*'))) return
  const wildcard = pattern.search(/[*?[\\]/)
  const isFixed = wildcard < 0 || hashTag(pattern.slice(0, wildcard)) !== undefined
  if (isFixed && hashSlot(pattern) === hashSlot(key)) return
  throw new ReplyError(
    `ERR ${option} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.`,
  )
}
