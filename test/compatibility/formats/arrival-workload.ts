// Age marks, a size with a unit and EXHAUSTED, for the fixtures from version 17 on.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const ARRIVAL_AGE_MS = 3_600_000

/** The stream `prefix:1` has one entry, whose ID is a counter. */
export async function writeArrivals(client: Redis, prefix: string): Promise<void> {
  await run(
    client,
    `XPREFIXSET ${prefix}: MAXAGE ${ARRIVAL_AGE_MS} MAXBYTES 1mb DROP ANY`,
    `XPREFIXSET ${prefix}: GROUP g MAXDELIVER 1 EXHAUSTED DISCARD`,
    `XADD ${prefix}:1 1 n a`,
  )
  // Until the timer has marked the entry.
  await sleep(1000)
}
