// Which writes run when disk space is short. Those that `maxmemory` would refuse are refused, except what a consumer
// needs to drain a backlog. Stream reads limit themselves: see commands/stream/delivery/disk-limits.ts.

import type { Durability } from '../commands/table/server.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import { JOB_CLAIM_BYTES } from '../types/stream/jobs/job-records.js'
import type { TransactionQueue } from './multi.js'

/** These add a little data, and may draw on the reserve until it is overdrawn. */
const CONSUMER_COMMANDS: ReadonlySet<string> = new Set(
  `xgroup|create xgroup|createconsumer lmove blmove rpoplpush brpoplpush lmovem blmovem zmove bzmove
  zmovemember`.split(/\s+/),
)
/** Workers need these to start or to go on, so they refuse by themselves, and only what does not exist yet. */
const SETUP_COMMANDS: ReadonlySet<string> = new Set(['xgroup|create', 'xgroup|createconsumer', 'xprefixset'])
/** These free space, or lower a limit that does. No shortage of space refuses them. */
const FREEING_COMMANDS: ReadonlySet<string> = new Set(
  `del delex delifeq unlink getdel flushall flushdb migrate function|delete function|flush hdel hgetdel spop srem
  lpop rpop lmpop blpop brpop blmpop lrem ltrim zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop zrem zremrangebylex
  zremrangebyrank zremrangebyscore xack xmack xackdel xjobdone xjobremove xdel xdelex xdelletters xtrim xunschedule
  xgroup|destroy xgroup|delconsumer xprefixdel xtenant|purge xcfgset xjobset mbtrim
  expire pexpire expireat pexpireat`.split(/\s+/),
)
/** Workers need these to reach the commands that free space. */
const DELIVERY_COMMANDS: ReadonlySet<string> = new Set(
  'xreadgroup xreadprefix xclaim xautoclaim xextend xnack xmnack xgroup|setid'.split(' '),
)

/** Why this write command of a client is refused; undefined when it may run. */
export function diskRefusal(durability: Durability, command: CommandEntry, request: Request): string | undefined {
  const refusal = growthRefusal(durability, command, requestBytes(request))
  return refusal === undefined || SETUP_COMMANDS.has(command.name) ? undefined : refusal
}

/** A transaction runs whole or not at all. */
export function transactionDiskRefusal(durability: Durability, queue: TransactionQueue): string | undefined {
  const jobs = queue.commands.reduce((count, { command }) => count + Number(command.name === 'xjobadd'), 0)
  for (const { command } of queue.commands) {
    const refusal = growthRefusal(durability, command, queue.bytes + jobs * JOB_CLAIM_BYTES)
    if (refusal !== undefined) return refusal
  }
  return undefined
}

/** Without the exception for commands that refuse by themselves. */
export function growthRefusal(durability: Durability, command: CommandEntry, bytes: number): string | undefined {
  const refusal = durability.growthRefusal?.(bytes)
  if (refusal === undefined) return undefined
  return runsOnFullDisk(durability, command) ? undefined : refusal
}

function runsOnFullDisk({ headroom, volumeRoom }: Durability, { name, flags }: CommandEntry): boolean {
  if (volumeRoom?.depleted === true && (flags & Flag.Write) !== 0) {
    return FREEING_COMMANDS.has(name) || (DELIVERY_COMMANDS.has(name) && !volumeRoom.stalled)
  }
  return CONSUMER_COMMANDS.has(name) ? headroom?.overdrawn !== true : (flags & Flag.DenyOom) === 0
}

export function requestBytes(request: Request): number {
  let bytes = request.to - request.from
  if (request.large !== undefined) for (const argument of request.large.values()) bytes += argument.length
  return bytes
}
