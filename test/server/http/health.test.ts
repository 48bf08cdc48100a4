// Diagnoses, the bounded index and the text form of names.

import t from 'tap'
import { printable } from '../../../src/base/printable.js'
import { describeGroup, diagnose, steadyForMs, worstFirst } from '../../../src/http/health/diagnosis.js'
import { HealthIndex } from '../../../src/http/health/health-index.js'
import type { Observation } from '../../../src/http/health/observation.js'
import { fromName, toName, utf8Bytes } from '../../../src/http/names.js'
import { fc } from '../../support/fast-check.js'

const MINUTE = 60_000
const QUIET: Observation = {
  db: 0,
  key: 'k',
  group: 'g',
  streamId: 1,
  atMs: 0,
  lag: 0,
  pending: 0,
  unowned: 0,
  unclaimed: 0,
  trimmedPending: 0,
  consumers: 1,
  position: '',
  oldestUnreadMs: null,
  oldestPendingMs: null,
  oldestUnfinishedMs: null,
  sighting: undefined,
  idleMs: 0,
  firstPendingDeliveries: 0,
  ackWaitMs: 0,
  limitedBy: null,
  redelivered: 0,
  deadLettered: 0,
  deadLetters: 0,
  refusedLetters: 0,
  completed: 0,
  sinceSuccessMs: null,
  sinceProgressMs: null,
}

t.test('a group gets a severity and a reason', async t => {
  const behind = { lag: 1, oldestUnreadMs: 20 * MINUTE }
  const working = { pending: 1, oldestPendingMs: 5 * MINUTE, idleMs: 5 * MINUTE }
  const cases: [Partial<Observation>, string, string?][] = [
    [{ idleMs: 99 * MINUTE }, 'ok'],
    [{ lag: 1, oldestUnreadMs: 10, idleMs: 99 * MINUTE }, 'ok'],
    [{ ...behind, idleMs: 12 * MINUTE }, 'stuck', 'no consumer has read for 12 minutes'],
    [{ pending: 1, unowned: 1, idleMs: MINUTE }, 'stuck', 'no consumer has read for 60 seconds'],
    [{ pending: 1, unowned: 1 }, 'ok'],
    [working, 'stuck', 'an entry has been pending for 5 minutes'],
    [{ ...behind, ...working, ackWaitMs: 10 * MINUTE }, 'warning', 'the oldest unread entry has waited 20 minutes'],
    [{ ...behind, limitedBy: 'maxpending' }, 'warning', 'deliveries are paused at MAXPENDING'],
    [{ ...behind, limitedBy: 'maxpendingper' }, 'warning', 'the waiting tenants are at MAXPENDINGPER'],
    [{ ...behind, ...working, limitedBy: 'maxpendingper' }, 'stuck', 'no consumer has read for 5 minutes'],
    [{ lag: 1, limitedBy: 'pause' }, 'warning', 'deliveries are paused by PAUSE'],
    [{ ...behind, consumers: 0, limitedBy: 'pause' }, 'warning', 'deliveries are paused by PAUSE'],
    [{ ...behind, ...working, limitedBy: 'pause' }, 'stuck', 'an entry has been pending for 5 minutes'],
    [{ lag: 1, oldestUnreadMs: 10, limitedBy: 'rate' }, 'ok'],
    [{ ...behind, idleMs: 12 * MINUTE, limitedBy: 'rate' }, 'warning', 'deliveries are limited by RATE'],
    [{ ...behind, consumers: 0, limitedBy: 'rateper' }, 'warning', 'the waiting tenants are limited by RATEPER'],
    [{ refusedLetters: 1200 }, 'stuck', '1,200 dead letters cannot be written'],
  ]
  for (const [figures, severity, reason] of cases) {
    const health = describeGroup({ ...QUIET, ...figures }, MINUTE)
    t.same([health.severity, health.reasons[0]], [severity, reason])
  }
})

t.test('a group with a long job is stuck only while nothing succeeds or reports progress', async t => {
  const long = { ...QUIET, pending: 1, oldestPendingMs: 9 * MINUTE, ackWaitMs: MINUTE }
  const cases: [Partial<Observation>, severity: string, steadyMs: number][] = [
    [{}, 'stuck', Infinity],
    [{ sinceProgressMs: MINUTE }, 'ok', MINUTE],
    [{ sinceSuccessMs: MINUTE }, 'warning', MINUTE],
    [{ sinceSuccessMs: 2 * MINUTE, sinceProgressMs: 2 * MINUTE }, 'stuck', Infinity],
    [{ sinceSuccessMs: 0, lag: 1, oldestUnreadMs: 9 * MINUTE, idleMs: 9 * MINUTE }, 'warning', MINUTE],
    [{ sinceSuccessMs: 0, ackWaitMs: 0 }, 'stuck', Infinity],
  ]
  for (const [figures, ...expected] of cases) {
    const group = { ...long, ...figures }
    t.same([describeGroup(group, MINUTE).severity, steadyForMs(diagnose(group, MINUTE), MINUTE)], expected)
  }
})

t.test('the index stays bounded, and two scans find the worst groups whatever it held before', async t => {
  const lags = fc.array(fc.nat(1000), { minLength: 60, maxLength: 60 })
  const property = fc.property(lags, lags, (before, now) => {
    const index = new HealthIndex(10)
    for (const scan of [before, now, now]) {
      for (const [i, lag] of scan.entries())
        index.put(diagnose({ ...QUIET, key: `k${i % 7}`, group: `g${i}`, lag }, MINUTE))
    }
    const kept = index
      .all()
      .sort(worstFirst)
      .map(({ observation }) => observation.lag)
    return (
      kept.length <= 12 &&
      kept.slice(0, 10).join() ===
        [...now]
          .sort((a, b) => b - a)
          .slice(0, 10)
          .join()
    )
  })
  await t.resolves(fc.assert(property))
})

t.test('any name becomes printable text and comes back', async t => {
  const byte = fc.nat(255).map(code => String.fromCharCode(code))
  const piece = fc.oneof(byte, fc.constantFrom('\\', 'x41', '\xed\xa0\x80', utf8Bytes('é😀\u202e\ufeff\ufffd')))
  const property = fc.property(fc.string({ unit: piece }), raw => fromName(printable(toName(raw))) === raw)
  await t.resolves(fc.assert(property, { numRuns: 2000 }))
  t.equal(toName(`${utf8Bytes('größe')}\xff\n`), 'größe\\xff\\x0a')
})
