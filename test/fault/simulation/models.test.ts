// The simulation with read errors, and against the models of delivery (SIMULATION_CRASHES, SEED).

import t from 'tap'
import { SEED } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { simulate } from './simulate.js'

const CRASHES = Number(process.env.SIMULATION_CRASHES ?? 40)
t.setTimeout(600_000 + CRASHES * 1000)

t.test(
  'after a read error in a write, the server equals the replay of its journal or has fenced the key',
  SLOW,
  async t => {
    const rounds = String(Math.ceil(CRASHES / 5))
    const { status, stdout, stderr } = simulate(['--read-errors', '--crashes', rounds, '--seed', String(SEED)])
    if (!t.equal(status, 0, 'no difference and no finding', { stderr })) return
    t.comment(stdout)
    const counts = JSON.parse(stdout) as Record<string, number>
    t.ok(counts['read error'] > counts.crashes, 'reads fail')
  },
)

t.test('delivery policies follow their model through crashes', SLOW, async t => {
  const crashes = String(CRASHES)
  const { status, stdout, stderr } = simulate(['--model', '--crashes', crashes, '--seed', String(SEED)])
  if (!t.equal(status, 0, 'every reply is the predicted one', { stderr })) return
  const counts = JSON.parse(stdout) as Record<string, number>
  const groups = [
    'clock set forward',
    'clock set back',
    'timed-out',
    'redelivered',
    'dead-lettered',
    'blocked by order',
  ]
  for (const event of [...groups, 'scheduled-added', 'repeated', 'debounced', 'trimmed']) {
    t.ok(counts[event] > 0, event)
  }
  t.equal(counts['drained on a full disk'], counts.crashes / 10, 'every seed drains its queues under a quota')
})

t.test('a prefix group follows its model through crashes', SLOW, async t => {
  const crashes = String(CRASHES)
  const { status, stdout, stderr } = simulate(['--prefix', '--crashes', crashes, '--seed', String(SEED)])
  if (!t.equal(status, 0, 'every entry comes when it should', { stderr })) return
  const counts = JSON.parse(stdout) as Record<string, number>
  for (const event of ['timed-out', 'redelivered', 'dead-lettered', 'renamed', 'redriven', 'deleted when idle'])
    t.ok(counts[event] > 0, event)
  t.equal(counts['drained on a full disk'], counts.crashes / 10, 'every seed drains its streams under a quota')
})

t.test('fair delivery keeps its shares, order and caps through crashes, and makes progress', SLOW, async t => {
  // Only some seeds lead to a dead letter.
  const crashes = String(Math.max(Math.ceil(CRASHES / 2), 120))
  const { status, stdout, stderr } = simulate(['--fair', '--crashes', crashes, '--seed', String(SEED)])
  if (!t.equal(status, 0, 'no rule is broken', { stderr })) return
  t.comment(stdout)
  const counts = JSON.parse(stdout) as Record<string, number>
  for (const event of ['contested turn', 'timed job under a cap', 'redelivered', 'dead-lettered'])
    t.ok(counts[event] > 0, event)
  t.equal(counts['drained on a full disk'], counts.crashes / 10, 'every seed drains its queues under a quota')
})
