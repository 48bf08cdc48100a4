// What directory version 19 adds for groups: the orders of prefix groups, HOLD NO, and a mark of GROUPTTL.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const GROUP_TTL_MS = 86_400_000

export async function writeGroups(client: Redis, key: string): Promise<void> {
  await run(client, `XADD ${key}:a 1 n 1`, `XADD ${key}:a 2 n 2`, `XPREFIXSET ${key}: GROUP g START $`)
  await run(client, `XPREFIXSET ${key}: GROUP gone`, `XPREFIXDEL ${key}: GROUP gone DESTROY`)
  await run(client, `XPREFIXSETID ${key}: g 1`, `XADD ${key} 1 n 1`, `XADD ${key} 2 n 2`, `XGROUP CREATE ${key} g 0`)
  await run(client, `XCFGSET ${key} GROUP g HOLD NO`, `XCFGSET ${key} MAXLEN 1 GROUPTTL ${GROUP_TTL_MS}`)
  // The timer trims the stream, and marks its group.
  while ((await client.xlen(key)) > 1) await sleep(50)
}
