// The rules for prefix groups object to the histories that they are meant to.

import t from 'tap'
import { OrderedHistory, tick } from './prefix-history.js'

/** Steps are a letter and an entry's number: r for received, a for acknowledged. */
function rulesBrokenBy(steps: string, lastDelivered = '1-1'): string[] {
  const history = new OrderedHistory('s')
  const entries = ['1-0', '1-1'].map(id => {
    const { value, acknowledged } = history.append()
    acknowledged(id, 'node')
    return [id, value] as const
  })
  for (const [kind, number] of steps.split(' ')) {
    const [id, value] = entries[Number(number)]
    if (kind === 'r') history.received(id, value, 'node', tick())
    else history.ack([id])('node')
  }
  return history.check({ entries, pending: [], lastDelivered }).map(({ rule }) => rule)
}

t.same(rulesBrokenBy('r0 r0 a0 r1 a1'), [])
t.same(rulesBrokenBy('r0 a0', '1-0'), ['entry not delivered'])
t.same(rulesBrokenBy('r0 r1 a0 a1'), ['delivered out of order'])
t.same(rulesBrokenBy('r0 a0 r0 r1 a1'), ['acknowledged XACK lost'])
