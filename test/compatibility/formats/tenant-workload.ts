// Tenants with limits of their own, for the fixtures from version 11 on and for tests that move a stream.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const TENANT_PAUSE_MS = 3_600_000

/** Leaves `a` paused with entry 1 in flight and 2 unread, `b` purged, and `c` with a full backlog of 5 and 6. */
export function tenantCommands(key: string): string[] {
  return [
    `XGROUP CREATE ${key} g 0 MKSTREAM`,
    `XCFGSET ${key} GROUP g FAIRBY k MAXBACKLOGPER 2 RATEPER 5 ${TENANT_PAUSE_MS}`,
    ...[...'aabbcc'].map((tenant, i) => `XADD ${key} ${i + 1} k ${tenant}`),
    `XREADGROUP GROUP g c COUNT 1 STREAMS ${key} >`,
    `XCFGSET ${key} GROUP g PRIORITYBY p`,
    `XTENANT SET ${key} g a PAUSE ${TENANT_PAUSE_MS} RATE 7 1000 MAXPENDING 3 MAXBACKLOG 9 WEIGHT 2`,
    `XTENANT PURGE ${key} g b`,
    `XCFGSET ${key} IDLETTL ${TENANT_PAUSE_MS}`,
  ]
}

export const writeTenants = (client: Redis, key: string): Promise<unknown> => run(client, ...tenantCommands(key))
