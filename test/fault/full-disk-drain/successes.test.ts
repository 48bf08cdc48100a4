// Queues whose jobs succeed drain from a disk that they have filled.

import t from 'tap'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { DONE, done, drains } from './drain.js'
import type { Kind } from './drain.js'

t.setTimeout(900_000)
const SHORT = { answers: [done(64)], record: DONE }
const DELAYS = { ...SHORT, delayMs: 1500 }
const TENANTS = { ...SHORT, policy: 'FAIRBY tenant ORDERBY data' }
const PREFIX = { ...SHORT, hasPrefix: true }
const TAKEN = { ...SHORT, isDiskTaken: true }
const KINDS = {
  'short results': { ...SHORT, expires: true },
  'large results': { answers: [done(16_000)], record: { state: 'done' } },
  ...sized<Record<string, Kind>>(
    {
      'delays and tenants': { ...DELAYS, ...TENANTS },
      'a prefix, beside a program that takes the rest,': { ...PREFIX, ...TAKEN },
    },
    { delays: DELAYS, tenants: TENANTS, 'a prefix': PREFIX, 'another program that takes the rest': TAKEN },
  ),
}

for (const [name, kind] of Object.entries(KINDS)) {
  t.test(`a queue with records and ${name} drains from a full disk`, SLOW, t => drains(t, kind))
}
