// Packed streams with policies of their own: shared ones, and ones that a stream stores itself.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const OWN_DELAY_MS = 3_600_000
const keysOf = (name: string): string[] => [1, 2, 3].map(n => `${name}:${n}`)
export const OWN_KEYS = ['stored', 'journaled'].flatMap(keysOf)

export async function writeOwnPolicies(client: Redis, name: string): Promise<void> {
  for (const key of keysOf(name)) {
    await run(
      client,
      `XGROUP CREATE ${key} g 0 MKSTREAM`,
      `XCFGSET ${key} MAXLEN 0`,
      `XCFGSET ${key} GROUP g ACKWAIT ${OWN_DELAY_MS} DEADLETTER ${key.endsWith('3') ? `dead:${key}` : 'dead'}`,
      `XSCHEDULE ${key} IN ${OWN_DELAY_MS} n 2`,
      `XADD ${key} 1-0 n 1`,
      `XREADGROUP GROUP g c STREAMS ${key} >`,
    )
  }
}

export function ownPoliciesOf(client: Redis): Promise<unknown[]> {
  const asked = OWN_KEYS.flatMap(key => [`XCFGGET ${key}`, `XCFGGET ${key} GROUP g`, `XSCHEDULED ${key}`])
  return Promise.all(asked.map(line => run(client, line)))
}
