// The checks of memory and disk space, for a command that is admitted without them because it may change nothing.

import { ReplyError } from '../../base/errors.js'
import type { CommandContext } from '../table/context.js'

export const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'."

/** @throws ReplyError */
export function requireMemoryRoom({ server }: CommandContext): void {
  if (server.config.values.maxmemory > 0 && server.memory?.guard.full === true) throw new ReplyError(OUT_OF_MEMORY)
}

/** @throws ReplyError */
export function requireDiskRoom({ server, request }: CommandContext): void {
  const refusal = server.durability.growthRefusal?.(request.to - request.from)
  if (refusal !== undefined) throw new ReplyError(refusal)
}
