// Each rule of the history checker fires on a history that breaks it, and unknown outcomes break none.

import t from 'tap'
import { StreamHistory } from './history.js'
import type { Rule, StreamState } from './history.js'

const entries = (text: string) => text.split(' ').map(entry => entry.split('=') as [string, string])
const STORED = '1-1=0 1-2=1 1-3=2'

/** Three entries: one acknowledged by its consumer, one pending, one not delivered. */
function brokenRules(state: Partial<StreamState>, more?: (history: StreamHistory) => void): Rule[] {
  const history = new StreamHistory('s')
  for (const id of ['1-1', '1-2', '1-3']) history.append().acknowledged(id, 'a')
  history.delivered('1-1', '0', 'a')
  history.delivered('1-2', '1', 'a')
  history.ack(['1-1'])('a')
  more?.(history)
  const violations = history.check({ entries: entries(STORED), pending: ['1-2'], lastDelivered: '1-2', ...state })
  return [...new Set(violations.map(({ rule }) => rule))]
}

const oneMore = { entries: entries(`${STORED} 1-10=3`) }
const CASES: [string, Rule[], ...Parameters<typeof brokenRules>][] = [
  ['nothing lost', [], {}],
  ['an unanswered XADD that was dropped', [], {}, h => h.append()],
  ['an unanswered XADD that was stored', [], oneMore, h => h.append()],
  ['an unanswered XACK that was dropped', [], {}, h => h.ack(['1-2'])],
  ['an unanswered XACK that was stored', [], { pending: [] }, h => h.ack(['1-2'])],
  ['an unanswered delivery', [], { pending: ['1-2', '1-3'], lastDelivered: '1-3' }],
  ['a missing entry', ['acknowledged XADD lost'], { entries: entries('1-1=0 1-2=1') }],
  ['an entry that is pending again', ['acknowledged XACK lost'], { pending: ['1-1', '1-2'] }],
  ['a rewound group', ['acknowledged XACK lost', 'pending entry lost'], { pending: [], lastDelivered: '0-0' }],
  ['a dropped pending entry', ['pending entry lost'], { pending: [] }],
  ['a skipped entry', ['pending entry lost'], { lastDelivered: '1-3' }],
  ['a dirty read', ['delivered entry vanished'], {}, h => h.delivered('1-4', h.append().value, 'b')],
  ['a second first delivery', ['delivered twice'], {}, h => h.delivered('1-2', '1', 'b')],
  ['a refusal that took effect', ['refused XADD stored'], oneMore, h => h.append().refused('b')],
  ['a repeated entry', ['entry stored twice'], { entries: entries(`${STORED} 1-4=2`) }],
  ['an invented entry', ['entry never sent'], oneMore],
  [
    'two primaries',
    ['ID out of order', 'acknowledged XADD lost', 'ID given twice'],
    {},
    h => h.append().acknowledged('1-3', 'b'),
  ],
]

for (const [name, rules, state, more] of CASES) t.test(name, async t => t.same(brokenRules(state, more), rules))
