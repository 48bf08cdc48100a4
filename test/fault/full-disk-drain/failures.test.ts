// Queues whose jobs fail drain from a disk that they have filled.

import t from 'tap'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { DEAD, DONE, done, drains, nack } from './drain.js'

t.setTimeout(900_000)
const LETTERS = 'DEADLETTER dead'
const KINDS = {
  failures: { answers: [nack('FAIL', 1000), done(64)], record: { ...DONE, error: /^.{64}/ } },
  'dead letters': { policy: LETTERS, answers: [nack('FATAL', 1000)], record: DEAD, hasAllLetters: true },
  ...(sized(false, true) && {
    'large dead letters': { policy: LETTERS, dataBytes: 1000, answers: [nack('FATAL', 1000)], record: DEAD },
  }),
}

for (const [name, kind] of Object.entries(KINDS)) {
  t.test(`a queue with records and ${name} drains from a full disk`, SLOW, t => drains(t, kind))
}
