// A running purge, the receipt of a date and a dump with policies, for the fixtures from version 17 on.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const setDate = (key: string, atMs: number): string => `XSCHEDULE ${key} NAME launch AT ${atMs} n date`
export const addIdempotent = (key: string): string => `XADD ${key} IDMP p i * n once`

/** `original` and its copy `restored` have two entries. Of `purged`, only one entry is left to deliver. */
export async function writeCopies(client: Redis, atMs: number): Promise<void> {
  await run(client, addIdempotent('original'), setDate('original', atMs))
  while ((await client.xlen('original')) < 2) await sleep(20)
  await run(client, 'XGROUP CREATE purged g 0 MKSTREAM', 'XCFGSET purged GROUP g FAIRBY k')
  await client.eval("for i = 1, 5000 do redis.call('XADD', 'purged', i, 'k', i < 5000 and 'a' or 'b') end", 0)
  // One write, so that the checkpoint comes before the purge has ended.
  await client
    .pipeline()
    .call('XTENANT', 'PURGE', 'purged', 'g', 'a')
    .call('XCFGSET', 'purged', 'GROUP', 'g', 'FAIRBY', 'region')
    .save()
    .exec()
  await client.restore('restored', 0, await client.dumpBuffer('original'))
}
