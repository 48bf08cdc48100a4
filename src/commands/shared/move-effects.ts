// A command that moves several elements between two keys is journaled as their removal and their addition, which every
// release and every Redis replica can run.

import { bulkBytesMax } from '../../base/bulk.js'
import type { BulkValue } from '../../base/bulk.js'
import { ReplyError } from '../../base/errors.js'
import type { CommandContext } from '../table/context.js'

export type Effects = BulkValue[][]

/** Even, so that a score stays with its member. */
export const ARGUMENTS_PER_EFFECT = 1024
const HEADER_BYTES = 32

/** `name key arguments…`, in as many commands as that takes. */
export function inBatches(name: string, key: string, args: readonly BulkValue[]): Effects {
  const effects: Effects = []
  for (let at = 0; at < args.length; at += ARGUMENTS_PER_EFFECT) {
    effects.push([name, key, ...args.slice(at, at + ARGUMENTS_PER_EFFECT)])
  }
  return effects
}

/** Before the first change. @throws ReplyError when the journal or the disk has no room for the copy */
export function reserveMove(ctx: CommandContext, effects: Effects): void {
  if (ctx.replaying) return
  let bytes = 0
  for (const effect of effects) bytes += effect.reduce<number>((sum, arg) => sum + bulkBytesMax(arg), HEADER_BYTES)
  const refusal = ctx.server.durability.disk.refusal('move', bytes)
  if (refusal !== undefined) throw new ReplyError(refusal)
  ctx.reserveEffects(bytes)
}
