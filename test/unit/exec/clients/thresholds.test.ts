import t from 'tap'
import { Thresholds } from '../../../../src/exec/clients/thresholds.js'
import { SEED, Seeded } from '../../../support/seeded.js'

t.test(`the waiters whose level is reached are those that a list has (SEED=${SEED})`, async t => {
  const random = new Seeded(SEED)
  const thresholds = new Thresholds<number>()
  const model = new Map<number, { gauge: number; level: number }>()
  const level = (): number => (random.chance(0.05) ? Infinity : random.below(40))
  for (let step = 0; step < 3000; step++) {
    const waiter = random.below(100)
    if (random.chance(0.3)) {
      thresholds.delete(waiter)
      model.delete(waiter)
    } else {
      const own = { gauge: random.below(3), level: level() }
      thresholds.set(waiter, own.gauge, own.level)
      model.set(waiter, own)
    }
    const readings = [level(), level(), level()]
    const expected = [...model].filter(([, own]) => own.level <= readings[own.gauge]).map(([name]) => name)
    const found = thresholds.reached(gauge => readings[gauge])
    if (found.sort().join() !== expected.sort().join()) return t.same(found, expected, `step ${step}`)
  }
  t.equal(thresholds.size, model.size)
})
