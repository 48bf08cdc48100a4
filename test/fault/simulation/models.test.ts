// The simulation with read errors, and against the models of delivery (SIMULATION_CRASHES, SEED).

import t from 'tap'
import type { Test } from 'tap'
import { SEED, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { simulate, simulateEvents } from './simulate.js'

const CRASHES = Number(process.env.SIMULATION_CRASHES ?? sized(20, 40))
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

function checkModel(t: Test, flag: string, crashes: number, events: readonly string[]): void {
  const counts = simulateEvents(t, [flag], crashes, events)
  if (counts) t.equal(counts['drained on a full disk'], counts.crashes / 10, 'every seed drains under a quota')
}

t.test('delivery policies follow their model through crashes', SLOW, async t => {
  const groups = ['timed-out', 'redelivered', 'dead-lettered', 'blocked by order']
  const streams = ['scheduled-added', 'repeated', 'debounced', 'trimmed']
  checkModel(t, '--model', CRASHES, ['clock set forward', 'clock set back', ...groups, ...streams])
})

t.test('a prefix group follows its model through crashes', SLOW, async t => {
  const events = ['timed-out', 'redelivered', 'dead-lettered', 'renamed', 'redriven', 'deleted when idle']
  // Fewer crashes miss an event, and further runs cost more than they save.
  checkModel(t, '--prefix', Math.max(CRASHES, 40), events)
})

t.test('fair delivery keeps its shares, order and caps through crashes, and makes progress', SLOW, async t => {
  // Only some seeds lead to a dead letter.
  const crashes = Math.max(Math.ceil(CRASHES / 2), sized(40, 120))
  const events = ['contested turn', 'timed job under a cap', 'redelivered', 'dead-lettered', 'started over']
  checkModel(t, '--fair', crashes, events)
})
