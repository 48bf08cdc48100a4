import t from 'tap'
import { judge } from '../../src/storage/disk/space-policy.js'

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
