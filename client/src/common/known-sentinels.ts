// The sentinels that a duplicate of a client can ask. ioredis gives a duplicate only the application's seeds, and not
// the further sentinels that those have named.

import type { Redis, SentinelAddress } from 'ioredis'

type Sentinels = Partial<SentinelAddress>[]

/** By the option `sentinels`. All duplicates of one client share the list. */
const known = new WeakMap<Sentinels, Sentinels>()

/** Adds what the client has learnt, and returns all known sentinels. Undefined for a client without Sentinel. */
export function learnSentinels(client: Redis): Sentinels | undefined {
  const seeds = client.options.sentinels
  if (!seeds) return undefined
  const all = known.get(seeds) ?? [...seeds]
  known.set(seeds, all).set(all, all)
  // ioredis has no public call for this list.
  const { connector } = client as unknown as { connector?: { sentinelIterator?: { sentinels: Sentinels } } }
  for (const found of connector?.sentinelIterator?.sentinels ?? []) {
    if (!all.some(({ host, port }) => host === found.host && port === found.port)) all.push(found)
  }
  return all
}
