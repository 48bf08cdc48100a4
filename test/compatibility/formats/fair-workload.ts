// An indexed group in the middle of its backlog, for the fixtures from version 6 on and for tests that move one.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const FAIR_PAUSE_MS = 3_600_000

/** Leaves the group paused, with entry 1 due again, 2 in flight, 6 acknowledged and 8 filtered out. */
export function fairCommands(key: string): string[] {
  const entries = ['a0', 'a0', 'a0', 'a0', 'a0', 'b0', 'b0', 'x0', 'c0']
  return [
    ...entries.map(([tenant, priority], i) => `XADD ${key} ${i + 1} k ${tenant} p ${priority} o ${i}`),
    `XGROUP CREATE ${key} g 0`,
    `XCFGSET ${key} GROUP g FAIRBY k WEIGHT a 2 PRIORITYBY p ORDERBY o MAXPENDINGPER 5 FILTER k 3 a b c`,
    `XCFGSET ${key} GROUP g RATE 100 1000 RATEPER 50 1000`,
    `XREADGROUP GROUP g c COUNT 3 STREAMS ${key} >`,
    `XACK ${key} g 6`,
    `XNACK ${key} g FAIL IDS 1 1`,
    `XADD ${key} 10 k c p 9`,
    `XCFGSET ${key} GROUP g PAUSE ${FAIR_PAUSE_MS}`,
  ]
}

export const writeFair = (client: Redis, key: string) => run(client, ...fairCommands(key))

export const scheduleOnce = (key: string) => `XSCHEDULE ${key} IDMP producer 1 IN ${2 * FAIR_PAUSE_MS} k a`

/** What the group then delivers: first by its priority, and by tenant in this order. */
export const FAIR_REST = { first: '10', a: '1 3 4 5', b: '7', c: '10 9' }

export function restOf(reply: unknown) {
  const entries = (reply as [[string, [string, string[]][]]])[0][1].map(([id, words]) => [id.slice(0, -2), words[1]])
  const of = (tenant: string) => entries.flatMap(([id, own]) => (own === tenant ? id : [])).join(' ')
  return { first: entries[0][0], a: of('a'), b: of('b'), c: of('c') }
}
