// MAXTOTALBYTES with a stream of each form, and a cut that a group holds, for the fixtures from version 19 on.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { run } from './workload.js'

/** Of 100 bytes each. The limit is for all but two. */
export const TOTAL_ENTRIES = { held: 4, paged: 1000 } as const

/** `prefix:held` has the oldest entries and the group g, and `prefix:paged` the others. */
export async function writeTotal(client: Redis, prefix: string): Promise<void> {
  const { held, paged } = TOTAL_ENTRIES
  const add = (n: number): string =>
    `XADD ${prefix}:${n < held ? 'held' : 'paged'} ${1_700_000_000_000 + n} n ${'x'.repeat(56)}`
  await run(client, ...Array.from({ length: held + paged }, (_, n) => add(n)), `XGROUP CREATE ${prefix}:held g 0`)
  await run(client, `XPREFIXSET ${prefix}: MAXTOTALBYTES ${100 * (held + paged - 2)}`)
  // Until the cut has moved.
  await sleep(1000)
}
