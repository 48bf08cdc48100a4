import t from 'tap'
import { LargeMap } from '../../../src/base/large-map.js'

t.test('entries are found in every shard', async t => {
  const map = new LargeMap<number, number>(2)
  for (let key = 0; key < 5; key++) map.add(key, key * 10)
  t.strictSame(
    [0, 1, 2, 3, 4, 5].map(key => map.get(key)),
    [0, 10, 20, 30, 40, undefined],
  )
})
