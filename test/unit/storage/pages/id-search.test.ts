import t from 'tap'
import { compareIds, idOf } from '../../../../src/base/stream-id.js'
import type { StreamId } from '../../../../src/base/stream-id.js'
import { IdSearch } from '../../../../src/storage/pages/id-search.js'
import { seeded } from '../../../support/seeded.js'

class Ids extends IdSearch {
  ids: StreamId[] = []
  looks = 0
  get count(): number {
    return this.ids.length
  }
  keyAt(index: number): StreamId {
    this.looks++
    return this.ids[index]
  }
  compareAt(index: number, id: StreamId): number {
    return compareIds(this.keyAt(index), id)
  }
}

t.test('among IDs that are evenly spread a search after the first looks at one', async t => {
  const page = new Ids()
  page.ids = Array.from({ length: 200 }, (_, i) => idOf(2 ** 32 - 300 + 3 * i))
  page.lowerBound(page.ids[5])
  page.looks = 0
  t.same([page.lowerBound(page.ids[150]), page.looks], [150, 1])
})

t.test('what it remembers of other IDs never changes what it finds', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const page = new Ids()
  for (let round = 0; round < 300; round++) {
    const [spanMs, eras] = [random.pick([1, 20, 5000]), random.pick([1, 1, 3])]
    const draw = (seq: number) => idOf(random.below(eras) * 2 ** 32 + random.below(spanMs), seq)
    page.ids = Array.from({ length: random.below(60) }, (_, i) => draw(i)).sort(compareIds)
    const asked = [...page.ids, draw(0), draw(30), draw(99)]
    t.same(
      asked.map(id => page.lowerBound(id)),
      asked.map(id => page.ids.filter(other => compareIds(other, id) < 0).length),
    )
  }
})
