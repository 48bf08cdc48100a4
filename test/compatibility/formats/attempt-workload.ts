// Waits with their lengths, cancelled entries and the reasons of failures, for the fixtures from version 12 on.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const ATTEMPT_WAIT_MS = 3_600_000

/** Entry 1 timed out, 2 is a letter with a reason, 3 is cancelled in flight, 4 is delayed, 5 is cancelled unread. */
export async function writeAttempts(client: Redis, key: string): Promise<void> {
  await run(
    client,
    `XGROUP CREATE ${key} g 0 MKSTREAM`,
    `XCFGSET ${key} GROUP g ACKWAIT 1 MAXDELIVER 3 DEADLETTER ${key}:dead`,
    `XADD ${key} 1 n 1`,
    `XREADGROUP GROUP g c STREAMS ${key} >`,
  )
  while (!String(await run(client, `XCFGGET ${key} GROUP g`)).includes('timed-out,1')) await sleep(10)
  await run(
    client,
    `XCFGSET ${key} GROUP g ACKWAIT ${100 * ATTEMPT_WAIT_MS}`,
    ...[2, 3, 4, 5, 6].map(n => `XADD ${key} ${n} n ${n}`),
    `XREADGROUP GROUP g c COUNT 4 STREAMS ${key} >`,
    `XNACK ${key} g SILENT IDS 1 1-0`,
    `XNACK ${key} g FATAL IDS 1 2-0 REASON refused`,
    `XNACK ${key} g FAIL IDS 1 4-0 DELAY ${ATTEMPT_WAIT_MS}`,
    `XCANCEL ${key} g IDS 2 3-0 5-0`,
    `XSCHEDULE ${key} IN ${ATTEMPT_WAIT_MS} n 7`,
  )
}
