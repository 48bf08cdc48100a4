// What directory version 18 adds: buckets of idempotent IDs, the expiry of producers, rewinds and erased copies.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const WINDOW_IDS = 200

export function addsOfWindow(key: string): string[] {
  return Array.from({ length: WINDOW_IDS }, (_, i) => `XADD ${key}:window IDMP p ${i} MAXLEN 1 * n 1`)
}

export async function writeReplays(client: Redis, key: string): Promise<void> {
  const read = `XREADGROUP GROUP g c STREAMS ${key} >`
  // A receipt keeps the stream in pages.
  await run(client, `XSCHEDULE ${key}:window IDMP p 1 IN 86400000 n 1`, ...addsOfWindow(key))
  await run(
    client,
    `XADD ${key}:brief * n 1`,
    `XCFGSET ${key}:brief IDMP-DURATION 1`,
    `XADD ${key}:brief IDMP p 1 * n 1`,
  )
  await run(client, `XGROUP CREATE ${key} g 0 MKSTREAM`, `XCFGSET ${key} GROUP g ORDERBY k MAXDELIVER 5`)
  await run(client, `XADD ${key} 1 k a`, `XADD ${key} 2 k b`, read, `XNACK ${key} g FATAL IDS 1 2`)
  await run(client, `XREDRIVE ${key} g`, read, `XDEL ${key} 2`, `XGROUP SETID ${key} g 0`, read)
  // The producer expires.
  await sleep(2500)
}
