import t from 'tap'
import { TextMap } from '../../../src/types/hashed/text-map.js'
import { seeded } from '../../support/seeded.js'

t.test('agrees with a Map, order included, while it is few and when it has been many', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  for (const keys of [1, 2, 12, 13, 40]) {
    const map = new TextMap()
    const model = new Map<string, string>()
    const seen: unknown[] = []
    const wanted: unknown[] = []
    for (let step = 0; step < 400; step++) {
      // Values are spelled as keys are: none may be taken for one.
      const [key, value] = [`k${random.below(keys)}`, `k${random.below(keys)}`]
      const puts = random.chance(0.7)
      const all: string[] = []
      seen.push(map.get(key), puts ? map.put(key, value) : map.take(key), map.size)
      seen.push(
        map.find((...pair) => void all.push(...pair)),
        all.join(),
        map.find((_, one) => one === value),
      )
      wanted.push(model.get(key), model.get(key))
      if (puts) model.set(key, value)
      else model.delete(key)
      wanted.push(model.size, undefined, [...model].join(), [...model].find(([, one]) => one === value)?.[0])
    }
    t.strictSame(seen, wanted, `${keys} keys`)
  }
})
