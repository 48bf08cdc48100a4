// The checks of memory and disk space, for a command whose request does not tell what it will add.

import { DiskLevel } from '../../base/disk-headroom.js'
import { ReplyError } from '../../base/errors.js'
import type { KeyValue } from '../../types/key-value.js'
import type { CommandContext } from '../table/context.js'
import type { Server } from '../table/server.js'

export const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'."

/** @throws ReplyError */
export function requireMemoryRoom({ server }: CommandContext): void {
  if (server.config.values.maxmemory > 0 && server.memory?.guard.full === true) throw new ReplyError(OUT_OF_MEMORY)
}

export function diskReaches({ durability }: Server, level: DiskLevel): boolean {
  return durability.disk.headroom.level >= level
}

/** @throws ReplyError */
export function requireDiskRoom({ server, request }: CommandContext): void {
  const refusal = server.durability.disk.refusal('growth', request.to - request.from)
  if (refusal !== undefined) throw new ReplyError(refusal)
}

/** As ctx.reserveOutput(), for a new value that no key has yet. A refused value is dropped. @throws ReplyError */
export function reserveValue(ctx: CommandContext, value: KeyValue): void {
  try {
    ctx.reserveOutput(value.memoryUsage())
  } catch (error) {
    value.drop()
    throw error
  }
}
