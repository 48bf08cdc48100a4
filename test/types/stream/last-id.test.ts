import t from 'tap'
import { ID_MAX, ID_MIN, idOf } from '../../../src/base/stream-id.js'
import { LastId } from '../../../src/types/stream/last-id.js'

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
