import t from 'tap'
import { compareIds, ID_MAX, ID_MIN, idOf } from '../../../../src/base/stream-id.js'
import type { StreamId } from '../../../../src/base/stream-id.js'
import { LastId } from '../../../../src/types/stream/last-id.js'

t.test('it gives what it was given, and what it gave stays as it was', async t => {
  const last = new LastId()
  const ids = [ID_MAX, idOf(2 ** 31, 2 ** 32 + 5), idOf(1_798_000_000_000, 7)]
  const given = [last.get()]
  for (const id of ids) {
    last.set(id)
    given.push(last.get())
  }
  t.same(given, [ID_MIN, ...ids])
})

t.test('it is below what compareIds puts above it', async t => {
  const halves = [0, 1, 2 ** 31, 2 ** 32 - 1]
  const ids = Array.from({ length: 256 }, (_, n) => {
    const [msHi, msLo, seqHi, seqLo] = [6, 4, 2, 0].map(shift => halves[(n >> shift) & 3])
    return { msHi, msLo, seqHi, seqLo }
  })
  const last = new LastId()
  t.ok(ids.every(a => (last.set(a), ids.every(b => last.isBelow(b) === compareIds(a, b) < 0))))
})

function lastOf(id: StreamId): LastId {
  const last = new LastId()
  last.set(id)
  return last
}

t.test('what follows it is of the clock when that is ahead, else its successor', async t => {
  const edge = 2 ** 32
  const most = Number.MAX_SAFE_INTEGER
  t.same(lastOf(idOf(4, 9)).following(5), idOf(5))
  t.same(lastOf(idOf(5)).following(5), idOf(5, 1))
  t.same(lastOf(idOf(2 ** 31 + 5)).following(4), idOf(2 ** 31 + 5, 1))
  t.same(lastOf(idOf(edge - 1, 1)).following(edge), idOf(edge))
  t.same(lastOf(idOf(edge)).following(edge), idOf(edge, 1))
  t.same(lastOf(idOf(most)).following(most), idOf(most, 1))
  t.equal(lastOf(ID_MAX).following(most), undefined)
})

t.test('an ID is packed as its two differences', async t => {
  t.equal(lastOf(idOf(2 ** 31, 2 ** 31)).packedBytesOf(idOf(2 ** 31 + 127, 2 ** 31)), 2 + 2)
  t.equal(lastOf(idOf(2, 5000)).packedBytesOf(idOf(130, 0)), 3 + 4)
})
