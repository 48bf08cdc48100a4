// Which writes run when disk space is short. Those that `maxmemory` would refuse are refused, except what a consumer
// needs to drain a backlog. Stream reads limit themselves: see commands/stream/groups/disk-limits.ts.

import { DiskLevel } from '../base/disk-headroom.js'
import type { Durability } from '../commands/table/server.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import type { TransactionQueue } from './multi.js'

/** Why this write command of a client is refused; undefined when it may run. */
export function diskRefusal(durability: Durability, command: CommandEntry, request: Request): string | undefined {
  const refusal = growthRefusal(durability, command, storedBytes(command, request))
  return refusal === undefined || (command.flags & Flag.SetsUp) !== 0 ? undefined : refusal
}

/** A transaction runs whole or not at all. */
export function transactionDiskRefusal(durability: Durability, queue: TransactionQueue): string | undefined {
  const bytes = queue.commands.reduce((sum, { command }) => sum + (command.spec.laterBytes ?? 0), queue.bytes)
  for (const { command } of queue.commands) {
    const refusal = growthRefusal(durability, command, bytes + queue.indexBytes)
    if (refusal !== undefined) return refusal
  }
  return undefined
}

/** Without the exception for commands that refuse by themselves. */
export function growthRefusal(durability: Durability, command: CommandEntry, bytes: number): string | undefined {
  const refusal = durability.disk.refusal('growth', bytes)
  if (refusal === undefined) return undefined
  return runsOnFullDisk(durability, command) ? undefined : refusal
}

function runsOnFullDisk({ disk }: Durability, { flags }: CommandEntry): boolean {
  const { level, volumeLevel } = disk.headroom
  if (volumeLevel >= DiskLevel.Spent && (flags & Flag.Write) !== 0) {
    return (flags & Flag.Frees) !== 0 || ((flags & Flag.Delivers) !== 0 && volumeLevel < DiskLevel.Stalled)
  }
  return (flags & Flag.UsesReserve) !== 0 ? level < DiskLevel.Overdrawn : (flags & Flag.DenyOom) === 0
}

/** What a request may add to the store, apart from the unused part of pages. */
export function storedBytes({ indexCopies }: CommandEntry, request: Request): number {
  return (1 + indexCopies) * requestBytes(request)
}

export function requestBytes(request: Request): number {
  let bytes = request.to - request.from
  if (request.large !== undefined) for (const argument of request.large.values()) bytes += argument.length
  return bytes
}
