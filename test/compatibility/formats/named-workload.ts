// Named schedules of each kind, in a packed stream and in a paged one.

import type { Redis } from 'ioredis'
import { setTimeout as sleep } from 'node:timers/promises'
import { run } from './workload.js'

export const NAMED_DELAY_MS = 366 * 86_400_000
export const NAMED_KEYS = ['stored', 'journaled'].flatMap(name => [`${name}:packed`, `${name}:paged`])

export async function writeNamedSchedules(client: Redis, name: string): Promise<void> {
  for (const key of NAMED_KEYS.filter(key => key.startsWith(name))) {
    await client.call('XSCHEDULE', key, 'NAME', 'cron', 'CRON', '30 2 1 6 *', 'TZ', 'Europe/Berlin', 'n', 'cron')
    await run(
      client,
      `XSCHEDULE ${key} NAME once IN 1000000 n replaced`,
      `XSCHEDULE ${key} NAME once IN 2000000 n once${key.endsWith('paged') ? ` pad ${'x'.repeat(5000)}` : ''}`,
      `XSCHEDULE ${key} NAME ended EVERY 1000000 n ended`,
      `XUNSCHEDULE ${key} NAME ended`,
    )
    await client.call('XCFGRESTORE', key, 'NAMED', `${Date.now()}-9`, 'every', 'EVERY 1000000', 'n', 'every')
    while ((await client.xlen(key)) === 0) await sleep(10)
  }
}

export function namedSchedulesOf(client: Redis): Promise<unknown[]> {
  return Promise.all(NAMED_KEYS.map(key => run(client, `XSCHEDULED ${key} NAMES`)))
}
