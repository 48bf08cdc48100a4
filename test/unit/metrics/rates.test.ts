import t from 'tap'
import { Rates } from '../../../src/metrics/rates.js'

t.test('a rate covers the latest samples, however far apart they are', async t => {
  let count = 0
  const rates = new Rates(() => ({ count }))
  rates.sample(0)
  t.equal(rates.perSecond('count'), 0)
  count = 50
  rates.sample(500_000)
  t.equal(rates.perSecond('count'), 100)
  rates.sample(2_000_000)
  t.equal(rates.perSecond('count'), 0, 'the first sample has left')
  count = 0
  rates.reset()
  rates.sample(16_000_000)
  t.equal(rates.perSecond('count'), 0, 'a reset counter gives no negative rate')
})
