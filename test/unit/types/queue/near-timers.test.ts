// The timer index keeps near timers in memory, and behaves as one ordered set whatever is stored.

import t from 'tap'
import { NEAR_NAME_BYTES_MAX, NEAR_TIMERS_MAX } from '../../../../src/types/queue/policy/near-timers.js'
import { packedTimer, TimerIndex } from '../../../../src/types/queue/policy/timer-index.js'
import type { Timer, TimerTarget } from '../../../../src/types/queue/policy/timer-index.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { seeded } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'

const NOW_MS = 1_800_000_000_000
const HOUR_MS = 3_600_000

function openIndex() {
  let prepare = (): void => undefined
  const rows = Object.assign(new MemoryRows(), { beforeSnapshot: (given: () => void) => void (prepare = given) })
  const setRoom = (hasRoom: boolean): void => void (rows.takesDeltas = hasRoom)
  return { index: TimerIndex.attach(rows, () => NOW_MS), snapshot: () => prepare(), setRoom }
}

const packed = (number: number, key = `key${number}`): TimerTarget => packedTimer(number, { generation: 1, key })

t.test('random moves and snapshots give the timers of a sorted list', SLOW, async t => {
  const rng = seeded()
  const { index, snapshot, setRoom } = openIndex()
  // The numbers of packed timers overlap the ids of streams and groups.
  const targets = Array.from({ length: 20 }, (_, i) => [
    packed(i + 1),
    { streamId: 2 * i + 1, groupId: 0, groupName: '' },
    { streamId: 2 * i + 1, groupId: 2 * i + 2, groupName: 'g' },
  ]).flat()
  const times = targets.map(() => Infinity)
  const someTime = (): number => NOW_MS + rng.below(rng.pick([3, 300, 2 * HOUR_MS]))
  let [nearSteps, wrong] = [0, '']
  for (let step = 0; step < 3000 && wrong === ''; step++) {
    const [i, toMs] = [rng.below(targets.length), rng.chance(0.3) ? Infinity : someTime()]
    if (!index.move(targets[i], times[i], toMs)) wrong = `step ${step} has lost a timer`
    times[i] = toMs
    if (toMs !== Infinity && rng.chance(0.1)) index.ensure(targets[i], toMs)
    if (rng.chance(0.02)) snapshot()
    if (rng.chance(0.02)) setRoom(rng.chance(0.8))
    if (index.nearCount > 0 && index.nearCount < index.timerCount) nearSteps++
    const all: Timer[] = targets
      .map((target, k) => ({ dueMs: times[k], ...target }))
      .filter(({ dueMs }) => dueMs !== Infinity)
      .sort((a, b) => a.dueMs - b.dueMs || a.streamId - b.streamId || a.groupId - b.groupId)
    const [nowMs, max, fromMs] = [someTime(), rng.between(1, 40), rng.chance(0.5) ? 0 : someTime()]
    const later = all.filter(({ dueMs }) => dueMs >= fromMs)
    const timers = later.filter(({ dueMs }) => dueMs <= nowMs).slice(0, max)
    const expected = JSON.stringify([all.length, { timers, nextMs: later.at(timers.length)?.dueMs ?? Infinity }])
    if (index.soonestMs > (all.at(0)?.dueMs ?? Infinity)) wrong = `step ${step} would wake the driver late`
    if (JSON.stringify([index.timerCount, index.due(nowMs, max, fromMs)]) !== expected) wrong = `step ${step} differs`
  }
  t.equal(wrong, '')
  t.ok(nearSteps > 1000, 'timers were in both places')
})

t.test('memory holds a bounded number of timers and of bytes, and the tree gets the others', async t => {
  const { index, snapshot } = openIndex()
  for (let i = 1; i <= 3 * NEAR_TIMERS_MAX; i++) index.move(packed(i), Infinity, NOW_MS + 30_000 + (i % 7) * 50)
  t.ok(index.nearCount > NEAR_TIMERS_MAX / 2 && index.nearCount <= NEAR_TIMERS_MAX)
  t.equal(index.due(Infinity, Infinity).timers.length, 3 * NEAR_TIMERS_MAX)
  snapshot()
  t.same([index.nearCount, index.timerCount], [0, 3 * NEAR_TIMERS_MAX])
  for (let i = 1; i <= 1000; i++) index.move(packed(i, 'k'.repeat(1000)), Infinity, NOW_MS + i)
  t.ok(index.nearCount > 0 && index.nearCount * 1000 <= NEAR_NAME_BYTES_MAX)
  t.equal(index.due(NOW_MS + 1000, Infinity).timers.length, 1000)
})

t.test('a far timer, one on a disk that is nearly full and a second one in a bucket are stored at once', async t => {
  const { index, setRoom } = openIndex()
  index.move(packed(1), Infinity, NOW_MS + HOUR_MS + 1)
  index.move(packed(2), Infinity, NOW_MS)
  index.move(packed(2), Infinity, NOW_MS + 1)
  setRoom(false)
  index.move(packed(3), Infinity, NOW_MS)
  t.same([index.nearCount, index.timerCount], [1, 4])
  t.same([index.move(packed(2), NOW_MS + 1, Infinity), index.nearCount, index.timerCount], [true, 1, 3])
})
