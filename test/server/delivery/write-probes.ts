// Tells whether commands write, and makes a server refuse new data.

import { until } from '../../support/until.js'
import type { TimerFixture } from './timer-fixture.js'

export const LIMITS = [
  ['max-disk-bytes', /^MISCONF /],
  ['maxmemory', /^OOM /],
] as const

export async function writes(f: TimerFixture, send: () => Promise<unknown>): Promise<boolean> {
  await f.run('SAVE')
  const before = f.server.durability.figures().changesSinceCheckpoint
  await send()
  return f.server.durability.figures().changesSinceCheckpoint !== before
}

export async function fill(f: TimerFixture, limit: string): Promise<void> {
  await f.run(`CONFIG SET ${limit} 1`)
  await until(async () => (await f.run('SET probe 1').catch(() => 'refused')) === 'refused')
}
