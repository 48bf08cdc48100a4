// Planning, framing and the ownership switch, without servers.

import t from 'tap'
import { FrameReader, FrameWriter } from '../../../src/cluster/reshard/frames.js'
import { switchOwner } from '../../../src/cluster/reshard/ownership-switch.js'
import { planOf, slotsAfter, slotsIn } from '../../../src/cluster/reshard/plan.js'
import type { Move } from '../../../src/cluster/reshard/plan.js'
import { balancingMoves, movesTo } from '../../../src/cluster/reshard/planner.js'
import type { Change } from '../../../src/cluster/store.js'
import { Topology } from '../../../src/cluster/topology.js'
import { requestOf } from '../../../src/resp/request.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'

const rng = seeded()
const shard = (id: string, epoch = 1) => ({ id, epoch, primary: id, nodes: [id], inSync: {} })
const PLAN = { id: 'p', phase: 'copy', movedSlots: 0, moves: [{ source: '0', target: '1', slots: [[5, 9]] }] }

function written(before: Topology, write: Change['write']): Topology {
  const revision = before.revision + 1
  const records = new Map(before.records)
  for (const [key, record] of Object.entries(write)) records.set(key, { record: record!, revision })
  return new Topology(revision, records)
}

function cluster(shards: number): Topology {
  const records = Array.from({ length: shards }, (_, i) => [`shards/${i}`, shard(String(i))])
  const slots = { ranges: [{ from: 0, to: 16383, shard: '0' }] }
  return written(new Topology(), { ...Object.fromEntries(records), slots })
}

function after(topology: Topology, moves: Move[]): Topology {
  return moves.reduce((view, move) => {
    if (slotsIn(move.slots).some(slot => view.shardOfSlot(slot)?.id !== move.source)) throw new Error('wrong source')
    return written(view, { slots: slotsAfter(view, move) })
  }, topology)
}

const sizes = (view: Topology): number[] =>
  Array.from(view.shards.keys(), id => view.rangesOf(id).reduce((sum, { from, to }) => sum + to - from + 1, 0))

t.test('any layout is balanced with the fewest slots, and any shards can be drained', SLOW, async t => {
  for (const count of [3, 4, 7, 10]) {
    let view = cluster(count)
    for (let i = 0; i < 5; i++) {
      const from = rng.below(13_000)
      view = after(view, movesTo(view, String(rng.below(count)), slotsIn([[from, from + rng.below(3000)]])))
    }
    const moves = balancingMoves(view)
    const balanced = after(view, moves)
    t.ok(sizes(balanced).every(size => Math.abs(size - 16384 / count) < 1))
    t.notOk(moves.some(({ target }) => moves.some(({ source }) => source === target)))
    t.same(balancingMoves(balanced), [])
    const draining = balancingMoves(view, ['0', '1'])
    t.same(sizes(after(view, draining)).slice(0, 2), [0, 0])
    t.ok(draining.every(({ source }) => Number(source) < 2))
  }
})

t.test('a malformed plan is refused', async t => {
  const spans = [[], [[9, 5]], [[0, 16384]], [[0.5, 1]], [7]]
  const lists = [[], [null], 7, ...spans.map(slots => [{ ...PLAN.moves[0], slots }])]
  for (const change of [{ phase: 'other' }, ...lists.map(moves => ({ moves }))]) {
    t.throws(() => planOf(written(cluster(2), { reshard: { ...PLAN, ...change } })), /malformed/)
  }
})

t.test('frames may be cut anywhere', async t => {
  const sent = Array.from({ length: 50 }, (_, i) => [1e12 + i, requestOf([rng.bytes(rng.below(90))]).buffer] as const)
  const [writer, reader] = [new FrameWriter(), new FrameReader()]
  for (const [nowMs, effect] of sent) writer.add(nowMs, effect)
  const bytes = writer.take()
  const received = []
  for (let at = 0; at < bytes.length;) {
    reader.feed(bytes.subarray(at, (at += rng.below(rng.pick([4, 200])))))
    for (let frame = reader.next(); frame; frame = reader.next()) received.push([frame.nowMs, frame.effect.buffer])
  }
  t.same(received, sent)
})

t.test('a switch that timed out cannot commit once its outcome is reported', async t => {
  const cases: [string, Change['write'], string][] = [
    ['nothing', {}, '1'],
    ['a change of the in-sync set', { 'shards/1': shard('1') }, '1'],
    ['an election at the source', { 'shards/0': shard('0', 2) }, '0'],
    ['an election at the target', { 'shards/1': shard('1', 2) }, '0'],
    ['a restart of the target', { 'nodes/1': {} }, '0'],
    ['a cancellation', { reshard: { ...PLAN, phase: 'undo' } }, '0'],
  ]
  for (const [what, meanwhile, owner] of cases) {
    const start = written(cluster(2), { reshard: PLAN })
    let etcd = written(start, meanwhile)
    let delayed: (() => boolean) | undefined
    const transact = (basis: Topology, { write, unchanged = [] }: Change): boolean => {
      const holds = [...Object.keys(write), ...unchanged].every(key => etcd.revisionOf(key) === basis.revisionOf(key))
      store.topology = etcd = holds ? written(etcd, write) : etcd
      return holds
    }
    const store = {
      topology: start,
      async commit(basis: Topology, change: Change): Promise<boolean> {
        if (delayed !== undefined) return transact(basis, change)
        delayed = () => transact(basis, change)
        throw new Error('timed out')
      },
    }
    await switchOwner(Object.assign(store, { store }), start, new AbortController().signal)
    t.same([store.topology.shardOfSlot(5)?.id, delayed!()], [owner, false], what)
  }
})
