import t from 'tap'
import { quantileOf } from '../../../src/base/quantile.js'

t.test('a quantile is interpolated in its bucket, and is at most the last bound', async t => {
  const at = (quantile: number, ...buckets: number[]): number | null => quantileOf([100, 200, 1000], buckets, quantile)
  t.equal(at(0.5, 4, 0, 0, 0), 75)
  t.equal(at(0.75, 2, 0, 2, 0), 600)
  t.equal(at(0.99, 1, 0, 0, 1), 1000)
  t.equal(at(0.5, 0, 0, 0, 0), null)
})
