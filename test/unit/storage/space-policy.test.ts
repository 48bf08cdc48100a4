import t from 'tap'
import { allowingForHoles, judge } from '../../../src/storage/disk/space-policy.js'

const MIB = 1 << 20

/** For a store file of 100 MiB and a reserve of 10 MiB. */
function accepts(
  roomMib: number,
  freeMib: number,
  more: { isSoft?: boolean; flushBytes?: number; wasFull?: boolean } = {},
) {
  const limit = { roomBytes: roomMib * MIB, reserveBytes: 10 * MIB, ...more }
  return judge(limit, { fileBytes: 100 * MIB, freeBytes: freeMib * MIB }, more.wasFull ?? false).availableBytes > 0
}

t.test('when writes that add data are accepted', async t => {
  t.same([accepts(12, 0), accepts(13, 0), accepts(10, 3)], [false, true, true], 'free pages count')
  t.same([accepts(13, 0, { wasFull: true }), accepts(14, 0, { wasFull: true })], [false, true], 'no flapping')
  t.same([accepts(2, 50), accepts(2, 80)], [false, true], 'a file deep in the reserve must be mostly free')
  t.notOk(accepts(0, 99), 'the journal needs space outside the file')
  t.ok(accepts(-50, 70, { isSoft: true }), 'but a quota may be below the size of the file')
  t.notOk(accepts(20, 0, { flushBytes: 20 * MIB }), 'FLUSHALL must fit')
})

t.test('free pages count only if the disk has room for all holes', async t => {
  const limit = (roomMib: number) => ({ roomBytes: roomMib * MIB, reserveBytes: 10 * MIB })
  /** For a file of 100 MiB with 30 MiB of free pages that have blocks. */
  const availableMib = (roomMib: number, holeMib: number) => {
    const store = { fileBytes: 100 * MIB, freeBytes: (30 + holeMib) * MIB }
    const view = allowingForHoles(limit(roomMib), store, holeMib * MIB, false)
    return judge(view.limit, view.store, false).availableBytes / MIB
  }
  t.equal(availableMib(10, 0), 27.5)
  t.equal(availableMib(60, 50), 77.5, 'returning pages costs nothing while nobody takes their blocks')
  t.equal(availableMib(20, 50), 7.5)
  t.equal(availableMib(10, 50), 0, 'holes are no room')
})
