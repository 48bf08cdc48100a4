// Which writes run when disk space is short. Those that `maxmemory` would refuse are refused, except what a consumer
// needs to drain a backlog. Stream reads limit themselves: see commands/stream/delivery/disk-limits.ts.

import type { Durability } from '../commands/table/server.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import type { TransactionQueue } from './multi.js'

/** These add a little data, and may draw on the reserve until it is overdrawn. */
const CONSUMER_COMMANDS: ReadonlySet<string> = new Set(
  'xgroup|create xgroup|createconsumer lmove blmove rpoplpush brpoplpush'.split(' '),
)
/** Workers need these to start or to go on, so they refuse by themselves, and only what does not exist yet. */
const SETUP_COMMANDS: ReadonlySet<string> = new Set(['xgroup|create', 'xgroup|createconsumer', 'xprefixset'])

/** Why this write command of a client is refused; undefined when it may run. */
export function diskRefusal(durability: Durability, command: CommandEntry, request: Request): string | undefined {
  const refusal = refusalOf(durability, command, requestBytes(request))
  return refusal === undefined || SETUP_COMMANDS.has(command.name) ? undefined : refusal
}

/** A transaction runs whole or not at all. */
export function transactionDiskRefusal(durability: Durability, queue: TransactionQueue): string | undefined {
  for (const { command } of queue.commands) {
    const refusal = refusalOf(durability, command, queue.bytes)
    if (refusal !== undefined) return refusal
  }
  return undefined
}

function refusalOf(durability: Durability, command: CommandEntry, bytes: number): string | undefined {
  const refusal = durability.growthRefusal?.(bytes)
  if (refusal === undefined) return undefined
  const refused = CONSUMER_COMMANDS.has(command.name)
    ? durability.headroom?.overdrawn
    : (command.flags & Flag.DenyOom) !== 0
  return refused ? refusal : undefined
}

export function requestBytes(request: Request): number {
  let bytes = request.to - request.from
  if (request.large !== undefined) for (const argument of request.large.values()) bytes += argument.length
  return bytes
}

/**
 * The rule for scripts without `allow-oom`. One that has written may finish, so that nothing is left half done. A
 * script that added data that way is refused at its first write once the reserve is exhausted.
 */
export class ScriptDiskAdmission {
  /** Identifies the running script. */
  script: object = this
  readonly #growing = new WeakSet<object>()

  refusal(durability: Durability, command: CommandEntry, request: Request, hasWritten: boolean): string | undefined {
    const refusal = refusalOf(durability, command, requestBytes(request))
    if (hasWritten) {
      if (refusal !== undefined) this.#growing.add(this.script)
      return undefined
    }
    const isRefused = durability.headroom?.exhausted === true && this.#growing.has(this.script)
    return isRefused ? durability.growthRefusal?.(0) : refusal
  }
}
