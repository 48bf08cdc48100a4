// A prefix group with a ready, a pending, a held and a paged stream, and enough others for its ready set to have pages.
// Another has weights, one of which a stream overrides.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

/** One for the store, and one for the journal. */
export const PREFIXES = ['stored:', 'journaled:']
export const PREFIX_DELAY_MS = 86_400_000
export const PREFIX_READY_STREAMS = 300

export async function writePrefix(client: Redis, prefix: string): Promise<void> {
  await run(
    client,
    `XADD ${prefix}held 1 k held`,
    `XPREFIXSET ${prefix} MAXLEN 0`,
    `XPREFIXSET ${prefix} GROUP g MAXPENDING 1 ACKWAIT ${PREFIX_DELAY_MS}`,
    `XADD ${prefix}pending 1 k pending`,
    `XADD ${prefix}paged 1 k paged`,
    `XCFGSET ${prefix}paged GROUP g MAXDELIVER 9`,
    `XREADPREFIX ${prefix} g c`,
    `XNACK ${prefix}held g FAIL IDS 1 1 DELAY ${PREFIX_DELAY_MS}`,
    ...Array.from({ length: PREFIX_READY_STREAMS }, (_, i) => `XADD ${prefix}${i} 1 k ready`),
    `XPREFIXSET fair-${prefix} GROUP g FAIRBY k WEIGHT a 2 WEIGHT b 3`,
    `XADD fair-${prefix}packed 1 k a`,
    `XADD fair-${prefix}paged 1 k a`,
    `XCFGSET fair-${prefix}paged GROUP g WEIGHT b 4`,
  )
}
