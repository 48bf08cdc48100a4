// The stream `s` with job records for its group `g`, on a controlled clock.

import { equal } from 'node:assert/strict'
import type { Test } from 'tap'
import type { ConfigValues } from '../../../src/config/config.js'
import { pairsOf } from '../../../client/src/common/replies.js'
import { TimerFixture } from './timer-fixture.js'

export const KEEP_MS = 600_000

export function objectOf(reply: unknown): Record<string, unknown> | null {
  return reply === null ? null : Object.fromEntries(pairsOf(reply as string[]))
}

export async function jobRig(t: Test, policy = '', values: Partial<ConfigValues> = {}) {
  const f = await TimerFixture.start(t, values)
  const options = `ACKWAIT 30000 MAXDELIVER 2 BACKOFF 500 500 DEADLETTER dead ${policy}`
  await f.run(`XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g ${options}; XJOBSET s g job KEEP ${KEEP_MS}`)
  const all = async (ids: string) => ((await f.run(`XJOBGET s ${ids}`)) as unknown[]).map(objectOf)
  const scan = async (filter: string, { key = 's', cursor = '0' } = {}) => {
    const jobs: Record<string, unknown>[] = []
    do {
      const [next, page] = (await f.run(`XJOBSCAN ${key} ${cursor} STATE ${filter}`)) as [string, unknown[]]
      jobs.push(...page.map(job => objectOf(job)!))
      cursor = next
    } while (cursor !== '0')
    return jobs
  }
  return {
    f,
    all,
    scan,
    ids: async (...args: Parameters<typeof scan>) => (await scan(...args)).map(({ id }) => id).join(' '),
    /** Also checks that each count is the length of its list. */
    async counts(key = 's') {
      const counts = objectOf(await f.run(`XJOBCOUNTS ${key}`))!
      for (const state of ['scheduled', 'waiting', 'running', 'done', 'dead', 'cancelled']) {
        equal((await scan(`${state} COUNT 700`, { key })).length, counts[state], `the count of ${state} jobs`)
      }
      return counts
    },
    /** Runs a bulk action to its end, and returns its total. */
    async bulk(command: string, filter: string, cursor = '0'): Promise<number> {
      let total = 0
      do {
        const reply = (await f.run(`${command} ${cursor} STATE ${filter}`)) as [string, number]
        cursor = reply[0]
        total += reply[1]
      } while (cursor !== '0')
      return total
    },
    details: async (id: string) => objectOf(await f.run(`XJOBDETAILS s ${id}`)),
    /** One job for each letter, with the entry IDs 1, 2 and so on. */
    add: (ids: string) => f.run(Array.from(ids, (id, i) => `XADD s ${i + 1} job ${id} k ${id}`).join(';')),
    get: async (id: string) => (await all(id))[0],
    states: async (ids: string) => (await all([...ids].join(' '))).map(job => job?.state ?? 'none').join(' '),
    info: async () => objectOf(await f.run('XJOBINFO s')),
    async read(count = 1): Promise<string[]> {
      const reply = await f.run(`XREADGROUP GROUP g c COUNT ${count} STREAMS s >`)
      return (reply as [string, [string][]][] | null)?.[0][1].map(([id]) => id) ?? []
    },
  }
}
