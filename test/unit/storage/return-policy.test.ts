import t from 'tap'
import { isCheckpointWorthwhile, ReturnPolicy } from '../../../src/storage/disk/return-policy.js'
import type { SpaceFigures } from '../../../src/storage/disk/return-policy.js'

const MIB = 1 << 20

/** @param mib each figure in MiB */
function space(mib: Partial<SpaceFigures>): SpaceFigures {
  const all = { usedBytes: 0, freeBytes: 0, reserveFileBytes: 0, journalBytes: 0, pendingBytes: 0, ...mib }
  return Object.fromEntries(Object.entries(all).map(([name, value]) => [name, value * MIB])) as typeof all
}

/** What each of so many polls would keep, in MiB, or null. */
function polls(policy: ReturnPolicy, count: number, mib: Partial<SpaceFigures>): (number | null)[] {
  return Array.from({ length: count }, () => policy.poll(space(mib))).map(bytes => (bytes ? bytes / MIB : null))
}

const isDue = (mib: Partial<SpaceFigures>) => polls(new ReturnPolicy(), 10, mib)[9] !== null

t.test('free pages are returned when many have been idle for ten polls', async t => {
  t.strictSame(polls(new ReturnPolicy(), 10, { freeBytes: 1500 }).slice(8), [null, 8])
  t.same([isDue({ freeBytes: 128 }), isDue({ freeBytes: 129 })], [false, true])
  t.ok(isDue({ freeBytes: 41, reserveFileBytes: 128 }), 'the reserve file counts')
  t.same([isDue({ usedBytes: 1600, freeBytes: 228 }), isDue({ usedBytes: 1600, freeBytes: 229 })], [false, true])
})

t.test('a steady load keeps the pages that its checkpoints need', async t => {
  for (const seconds of [1, 5, 15, 60]) {
    const policy = new ReturnPolicy()
    const kept = Array.from({ length: 300 }, (_, second) => {
      if (second % seconds === 0) policy.checkpointed(300 * MIB)
      return polls(policy, 1, { usedBytes: 300, freeBytes: 600, pendingBytes: (300 * (second % seconds)) / seconds })[0]
    })
    t.strictSame(new Set(kept), new Set([null]), `with a checkpoint every ${seconds} s`)
    t.equal(polls(policy, 11, { freeBytes: 600, pendingBytes: 200 })[10], 8, 'and loses them when it ends')
  }
})

t.test('a backlog that comes back within seconds keeps its pages', async t => {
  const policy = new ReturnPolicy()
  const kept = Array.from({ length: 100 }, (_, second) => polls(policy, 1, { freeBytes: 200 * (second % 8) })[0])
  t.strictSame(new Set(kept), new Set([null]))
})

t.test('passes that do not help become rarer, until one does', async t => {
  const policy = new ReturnPolicy()
  const pause = (): number => {
    let count = 0
    while (polls(policy, 1, { freeBytes: 500 })[0] === null) count++
    policy.passEnded()
    return count
  }
  t.same(Array.from({ length: 7 }, pause), [9, 2, 4, 8, 16, 20, 20])
  polls(policy, 1, { freeBytes: 8 })
  t.same([pause(), pause()], [9, 2])
})

t.test('a large deletion brings the checkpoint forward', async t => {
  const is = (mib: Partial<SpaceFigures>, deletedMib: number, ageMs = 15_000) =>
    isCheckpointWorthwhile(space(mib), deletedMib * MIB, ageMs)
  t.same([is({ usedBytes: 1600 }, 131), is({ usedBytes: 1600 }, 132)], [false, true])
  t.notOk(is({ usedBytes: 1600 }, 1600, 14_999), 'but not more often than every 15 s')
  t.ok(is({ journalBytes: 300 }, 50), 'data that only the journal has')
  t.notOk(is({ usedBytes: 500, journalBytes: 900 }, 0), 'growth')
  t.same([is({ usedBytes: 128 }, Infinity), is({ usedBytes: 129 }, Infinity)], [false, true], 'a drop')
})
