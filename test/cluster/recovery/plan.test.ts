// The plan of `cluster recover`, from accounts of nodes that do not exist.

import t from 'tap'
import { inStableOrder } from '../../../src/cli/cluster/recover.js'
import { formatPlan, planRecovery } from '../../../src/cli/cluster/recovery-plan.js'
import type { Copy } from '../../../src/cli/cluster/recovery-shards.js'
import type { Span } from '../../../src/cluster/reshard/plan.js'
import { Topology } from '../../../src/cluster/topology.js'

const MEMBERS: Record<string, string[]> = { s: ['a', 'b', 'c'], t: ['x'] }
const record = (id: string) => {
  return { id, host: id, port: 1, tlsPort: 0, hostname: '', incarnation: `${id}.0`, starts: 1 }
}

/** Shard s has the slots below `split`, and t the others. */
function copy(id: string, { sequence = 10, split = 100, revision = 1, keys = [] as number[], ...more } = {}): Copy {
  const shard = MEMBERS.s.includes(id) ? 's' : 't'
  const nodes = MEMBERS[shard]
  const ranges = [
    { from: 0, to: split - 1, shard: 's' },
    { from: split, to: 16383, shard: 't' },
  ]
  const slots = ranges.filter(range => range.shard === shard).map(({ from, to }): Span => [from, to])
  const inSync = Object.fromEntries(nodes.map(one => [one, `${one}.0`]))
  const version = { generation: 0, revision }
  return {
    address: id,
    clusterName: 'default',
    node: record(id),
    isPrimary: false,
    health: {},
    minInSync: 0,
    prefixes: 0,
    prefixStamp: 0,
    conflict: 'etcd has no shard',
    evidence: {
      shard: { id: shard, epoch: 4, primary: nodes[0], nodes, inSync },
      revision: 1,
      nodes: nodes.map(record),
      map: { ...version, ranges },
      held: { ...version, slots },
      ...more,
    },
    journal: { history: [{ historyId: shard, id: 'e', number: 1, first: 1 }], sequence },
    claim: { historyId: shard, epochId: 'e', sequence: Math.min(sequence, 10), epoch: 4 },
    keys: keys.map(slot => [slot, 1]),
  }
}

const plan = (...copies: Copy[]) => planRecovery(new Topology(), copies)
const splitOf = ({ ranges }: ReturnType<typeof plan>) => ranges.map(({ to, shard }) => `${shard}${to}`).join()
const moving = { move: { source: 's', target: 't', slots: [[50, 99]] } }

t.test('the longest sound journal continues, in a new epoch and generation', async t => {
  const corrupt = { ...copy('c', { sequence: 13 }), health: { corrupt: true } }
  const { shards, risks, writes } = plan(copy('a'), copy('b', { sequence: 12 }), corrupt, copy('x'))
  t.has(shards[0].record, { primary: 'b', epoch: 5, forcedEpoch: undefined })
  t.same([shards[0].record.inSync, risks, writes.at(-1)], [{ b: 'b.0' }, [], ['generation', { number: 1 }]])
})

t.test('the plan does not depend on which of two equal nodes answered first', async t => {
  const shown = (ids: string, namedCount = 0) =>
    formatPlan(
      plan(
        ...inStableOrder(
          Array.from(ids, id => copy(id)),
          namedCount,
        ),
      ),
    )
  t.equal(shown('xcba'), shown('abcx'))
  t.equal(shown('cxba', 1), shown('cabx', 1))
  t.match(shown('cxba', 1), /c +primary/)
})

t.test('a silent node keeps its place, unless the silent ones could have taken writes', async t => {
  const two = plan(copy('a'), copy('b'), copy('x'))
  t.same([two.shards[0].record.nodes, two.risks, two.writes[0][0]], [['a', 'b', 'c'], [], 'nodes/c'])
  const alone = { shard: { ...copy('a').evidence!.shard, inSync: { a: 'a.0' } } }
  t.same(plan(copy('a', alone), copy('x')).risks, [], 'the whole in-sync set has answered')
  const one = plan(copy('a'), copy('x'))
  t.match(one.risks, [/b:1, c:1 did not answer/])
  t.same([one.shards[0].record.nodes, one.shards[0].record.forcedEpoch], [['a'], 5])
})

t.test('a backup needs --force while a node of its shard is silent', async t => {
  const wiped = (id: string) => ({
    ...copy(id),
    node: { ...record(id), id: `new ${id}` },
    evidence: undefined,
    claim: undefined,
  })
  const others = [copy('a', { copy: 'backup' }), wiped('b'), copy('x')]
  t.match(plan(...others).risks, [/c:1 did not answer, and may have more than the copy on a/])
  t.same(plan(...others, wiped('c')).risks, [])
  t.same(plan(copy('a'), wiped('b'), wiped('c'), copy('x')).risks, [])
})

t.test('an empty node takes the place of a silent one, and is otherwise left out', async t => {
  const empty = (id: string) => ({ ...copy(id), evidence: undefined, claim: undefined })
  const { shards } = plan(copy('a'), copy('b'), copy('x'), empty('new'), empty('spare'))
  t.same(
    shards.map(shard => shard.record.nodes),
    [['a', 'b', 'new'], ['x']],
  )
  t.throws(() => plan(empty('new')), /no node has keys/)
})

t.test('a move that was not switched is undone', async t => {
  const result = plan(copy('a', { keys: [60], ...moving }), copy('b'), copy('x', { keys: [60, 70], ...moving }))
  t.equal(splitOf(result), 's99,t16383')
  t.same(result.cleanups, [
    {
      source: 't',
      target: 's',
      slots: [
        [60, 60],
        [70, 70],
      ],
    },
  ])
})

t.test('a switch that either side has seen stands', async t => {
  const after = { split: 50, revision: 2 }
  for (const [source, target] of [
    [after, {}],
    [{}, after],
  ]) {
    const common = { keys: [60], ...moving }
    const result = plan(copy('a', { ...common, ...source }), copy('b', source), copy('x', { ...common, ...target }))
    t.same(
      [splitOf(result), result.cleanups, result.risks],
      ['s49,t16383', [{ source: 's', target: 't', slots: [[60, 60]] }], []],
    )
  }
})

t.test('slots that moved between two backups, and are in neither, need --force', async t => {
  const result = plan(copy('a', { copy: 'backup', split: 50, revision: 2 }), copy('x', { copy: 'backup' }))
  t.match(result.risks.slice(-1), [/^slots 50-99 were moved to the shard of x after its copy was made/])
})

t.test("a backup's keys stay if the later owner of their slot has none", async t => {
  const result = plan(copy('a', { copy: 'backup', keys: [60] }), copy('x', { split: 50, revision: 2 }))
  t.same([splitOf(result), result.cleanups], ['s49,t16383', []])
  t.match(result.notes, [/^slots 60 .* stay hidden/])
})

t.test('keys that no move explains are never deleted', async t => {
  const result = plan(copy('a', { keys: [1, 2] }), copy('b'), copy('x', { keys: [2, 3] }))
  t.same([splitOf(result), result.cleanups], ['s2,t3,s99,t16383', []])
  t.match(formatPlan(result), /slots 2 are served by a; the keys that x has in them stay hidden/)
})
