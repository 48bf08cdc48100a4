import t from 'tap'
import type { Row } from '../../../bench/commands/load.js'
import { growthRows } from '../../../bench/commands/rows/growth.js'
import { rows } from '../../../bench/commands/rows/rows.js'
import { measure, setsOf } from '../../../bench/commands/sampling.js'
import { SLOW } from '../../support/slow.js'

const named = (...names: string[]) => names.map(name => [...rows, ...growthRows].find(row => row.name === name)!)
const namesOf = (sets: readonly Row[][]) => sets.map(set => set.map(({ name }) => name))

t.test('the points of a curve are measured together, and all else alone', SLOW, async t => {
  const all = named('xadd-p1', 'xadd-p16', 'xadd-by-clients@1', 'xadd-by-clients@10', 'xadd-by-streams@1')
  t.same(namesOf(setsOf(all, 'redis')), [
    ['xadd-p1'],
    ['xadd-p16'],
    ['xadd-by-clients@1', 'xadd-by-clients@10'],
    ['xadd-by-streams@1'],
  ])
  t.same(
    namesOf(setsOf(all, '127.0.0.1:6379')),
    all.map(({ name }) => [name]),
    "somebody else's server holds one point at a time",
  )
})

t.test('rows that take turns with each other keep their own samples', SLOW, async t => {
  const effort = { turns: 2, manyTurns: 2, share: 0.004, redisWarmUp: 0.001, warmUp: 0.001 }
  const results = await measure(named('xrange-100', 'xrange-1000'), 'redis', 3, effort)
  t.same(
    results.map(({ row, operations, peer, millrace }) => [
      row.name,
      operations,
      peer.map(sample => sample.operations),
      millrace.map(sample => sample.operations),
    ]),
    [
      ['xrange-100', 8, [8, 8, 8], [8, 8, 8]],
      ['xrange-1000', 2, [2, 2, 2], [2, 2, 2]],
    ],
  )
  for (const { peer, millrace } of results) {
    t.ok(peer[0].rssAnonBytes < millrace[0].rssAnonBytes, 'all of Redis with 100,000 entries is less than Node.js')
  }
})
