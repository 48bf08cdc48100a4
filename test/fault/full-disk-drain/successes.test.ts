// Queues whose jobs succeed drain from a disk that they have filled.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { DONE, done, drains } from './drain.js'

t.setTimeout(900_000)
const KINDS = {
  'short results': { expires: true, answers: [done(64)], record: DONE },
  'large results': { answers: [done(16_000)], record: { state: 'done' } },
  delays: { delayMs: 1500, answers: [done(64)], record: DONE },
  tenants: { policy: 'FAIRBY tenant ORDERBY data', answers: [done(64)], record: DONE },
  'a prefix': { hasPrefix: true, answers: [done(64)], record: DONE },
  'another program that takes the rest': { isDiskTaken: true, answers: [done(64)], record: DONE },
}

for (const [name, kind] of Object.entries(KINDS)) {
  t.test(`a queue with records and ${name} drains from a full disk`, SLOW, t => drains(t, kind))
}
