// The effects that replay may defer. On an existing key, which is their first argument, they never remove it, give it
// a deadline or use another key.

import type { CommandTable } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import type { TypeName } from '../types/key-value.js'

export interface Deferral {
  readonly type: TypeName
  /** It may be deferred on a paged value too. A paged stream may have a policy, whose timers are needed at startup. */
  readonly inPages: boolean
  /** The value may grow by what follows the key in the effect. */
  readonly grows: boolean
}

const DEFERRALS: readonly [names: string, deferral: Deferral][] = [
  ['xadd', { type: 'stream', inPages: true, grows: true }],
  ['xtrim', { type: 'stream', inPages: true, grows: false }],
  ['xdelivered xclaimed xgroup|create xgroup|createconsumer', { type: 'stream', inPages: false, grows: true }],
  ['xack xdel', { type: 'stream', inPages: false, grows: false }],
  ['hset hmset hsetnx hincrby', { type: 'hash', inPages: true, grows: true }],
  ['zadd zincrby', { type: 'zset', inPages: true, grows: true }],
  ['sadd', { type: 'set', inPages: true, grows: true }],
  ['lpush rpush', { type: 'list', inPages: true, grows: true }],
]

/** The options of an XADD end before this argument. */
const OPTIONS_END = 12

/** Such an XADD or XTRIM may change more than fits in memory, and a deferred effect cannot wait for a checkpoint. */
export function mayTrimReferences(request: Request): boolean {
  const end = Math.min(request.argc, OPTIONS_END)
  for (let i = 2; i < end; i++) if (request.is(i, 'DELREF') || request.is(i, 'ACKED')) return true
  return false
}

/** By CommandEntry.index. */
export function deferralsOf(table: CommandTable): (Deferral | undefined)[] {
  return table.entries.map(command => DEFERRALS.find(([names]) => names.split(' ').includes(command.name))?.[1])
}
