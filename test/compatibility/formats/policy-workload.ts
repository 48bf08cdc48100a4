// The policies in fixtures from version 3 on. No timer comes due while a fixture is written.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const POLICY_DELAY_MS = 3_600_000
/** One in the checkpoint, and one in the journal. */
export const POLICY_KEYS = ['stored', 'journaled']

/** Leaves entry 1 redriven, 2 delayed and 3 waiting behind 2. */
export async function writePolicies(client: Redis, key: string, deadLetters = 'dead'): Promise<void> {
  await run(
    client,
    ...['1 k a', '2 k b', '3 k b'].map(entry => `XADD ${key} ${entry}`),
    `XGROUP CREATE ${key} g 0`,
    `XCFGSET ${key} MAXLEN 100 MAXBYTES 100000 DROP ANY MAXBACKLOG 50 FSYNC ALWAYS`,
    `XCFGSET ${key} GROUP g ACKWAIT ${POLICY_DELAY_MS} MAXDELIVER 5 BACKOFF 10 20 DEADLETTER ${deadLetters} ORDERBY k`,
    `XSCHEDULE ${key} IN ${POLICY_DELAY_MS} k scheduled`,
    `XREADGROUP GROUP g c STREAMS ${key} >`,
    `XNACK ${key} g FATAL IDS 1 1`,
    `XNACK ${key} g FAIL IDS 1 2 DELAY ${POLICY_DELAY_MS}`,
    `XREDRIVE ${key} g`,
  )
}

export async function policiesOf(client: Redis, key: string): Promise<object> {
  const config = async (command: string) => {
    const reply = (await run(client, command)) as unknown[]
    return Object.fromEntries(reply.flatMap((name, i) => (i % 2 === 0 ? [[name, reply[i + 1]]] : [])))
  }
  const [stream, group] = [await config(`XCFGGET ${key}`), await config(`XCFGGET ${key} GROUP g`)]
  return { stream, group, scheduled: await run(client, `XSCHEDULED ${key}`) }
}
