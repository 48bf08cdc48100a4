// Scheduled entries whose fields lie in the data tree, and NOOVERLAP, for the fixtures from version 14 on.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const DELAYED_JOBS = 100
export const DELAY_MS = 3_600_000

/** The schedule `n` has added one run, which waits. */
export async function writeDelays(client: Redis, key: string): Promise<void> {
  const every = (ms: number): string => `XSCHEDULE ${key} NAME n NOOVERLAP EVERY ${ms} job n`
  await run(client, `XGROUP CREATE ${key} g 0 MKSTREAM`, `XJOBSET ${key} g job`, every(1))
  while ((await client.xlen(key)) === 0) await sleep(1)
  await run(client, every(DELAY_MS))
  for (let i = 0; i < DELAYED_JOBS; i++) {
    await run(client, `XJOBADD ${key} ${DELAY_MS - 1000 * i} job ${i} data ${String(i).repeat(200)}`)
  }
}

export function delaysOf(client: Redis): Promise<unknown[]> {
  const lists = ['stored', 'journaled'].flatMap(key => [`XSCHEDULED ${key} COUNT 1000`, `XSCHEDULED ${key} NAMES`])
  return Promise.all(lists.map(command => run(client, command)))
}
