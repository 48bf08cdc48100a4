// Values whose pages have deltas, for the fixtures from version 5 on.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

const many = (word: (i: number) => string): string => Array.from({ length: 600 }, (_, i) => word(i)).join(' ')

/** Leaves deltas of every kind in the store, and more changes of the same pages in the journal. */
export async function writeDeltas(client: Redis): Promise<void> {
  await run(client, 'CONFIG SET packed-max-bytes 0')
  await run(client, `HSET hash ${many(i => `field${i} value-of-${i}`)}`, `ZADD zset ${many(i => `${i} member${i}`)}`)
  for (let i = 1; i <= 400; i++) await run(client, `XADD stream ${i}-1 f value-of-some-length-${i}`)
  for (const round of [1, 2]) {
    await client.save()
    await run(client, `HSET hash new${round} 1 field${round} changed`, `HDEL hash field1${round}`)
    await run(client, `ZADD zset 0.${round} new${round} 599.${round} member${round}`, `ZREM zset member1${round}`)
    await run(client, `XADD stream MAXLEN ${400 - 5 * round} ${400 + round}-1 f new`)
  }
}

export async function deltaValuesOf(client: Redis): Promise<unknown[]> {
  const fields = Object.entries(await client.hgetall('hash')).sort()
  return [fields, await run(client, 'ZRANGE zset 0 -1 WITHSCORES'), await run(client, 'XRANGE stream - +')]
}
