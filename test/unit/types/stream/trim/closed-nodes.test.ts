import t from 'tap'
import { idOf } from '../../../../../src/base/stream-id.js'
import { MemoryRows } from '../../../../support/memory-rows.js'
import { Table } from '../../../../../src/storage/row.js'
import { CLOSED_NODE, ClosedNodes, LATEST_NODES_MAX } from '../../../../../src/types/stream/trim/closed-nodes.js'
import { seeded } from '../../../../support/seeded.js'
import { SLOW } from '../../../../support/slow.js'
import { headIn } from '../stream-fixture.js'

/** First ID in milliseconds, and live entries. */
type Node = [number, number]

function add(nodes: ClosedNodes, [ms, live]: Node): void {
  nodes.add(idOf(ms), (page, index) => page.bytes.writeUInt32BE(live, page.payloadAt(index) + CLOSED_NODE.LIVE))
}

function shown(nodes: ClosedNodes): Node[] {
  const all: Node[] = []
  for (const page of nodes.pages()) {
    for (let i = 0; i < page.count; i++) {
      all.push([page.keyAt(i).msLo, page.bytes.readUInt32BE(page.payloadAt(i) + CLOSED_NODE.LIVE)])
    }
  }
  return all
}

t.test('they are one list, wherever the tree ends and the latest begin', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const rows = new MemoryRows()
  const head = headIn(rows)
  let nodes = new ClosedNodes(head)
  const model: Node[] = []
  const steps: (() => void)[] = [
    () => {
      const index = random.between(0, model.length - 1)
      nodes.changeAt(idOf(model[index][0] + random.between(0, 1)), (page, at) => page.removeRange(at, at + 1))
      model.splice(index, 1)
    },
    () => {
      const live = ++model[0][1]
      nodes.changeFirst((page, at) => page.bytes.writeUInt32BE(live, page.payloadAt(at) + CLOSED_NODE.LIVE))
    },
    () => {
      const page = nodes.lastPage()
      t.same(page?.keyAt(page.count - 1), idOf(model.pop()![0]))
      nodes.removeLast()
    },
    () => nodes.dropFirst(model.splice(0, random.between(1, random.chance(0.1) ? model.length : 3)).length),
    () => {
      rows.flushAndEvict()
      nodes = new ClosedNodes(head, nodes.encodeRoot(), nodes.encodeLatest())
    },
  ]
  for (let ms = 2; ms < 3000 && t.passing(); ms += 2) {
    if (model.length > 0 && random.chance(0.35)) random.pick(steps)()
    else add(nodes, model[model.push([ms, ms % 7]) - 1])
    t.equal(`${nodes.count}: ${shown(nodes).join(' ')}`, `${model.length}: ${model.join(' ')}`)
  }
})

t.test('the latest need no row and no read, and go into the tree together', async t => {
  const rows = new MemoryRows()
  const nodes = new ClosedNodes(headIn(rows))
  const [read, written]: number[][] = [[], []]
  for (let ms = 1; ms <= 3 * LATEST_NODES_MAX + 1; ms++) {
    nodes.prepareAdd()
    if (rows.cache.bytesUsed > 0) read.push(ms)
    add(nodes, [ms, 1])
    if (rows.flushAndEvict() > 0) written.push(ms)
  }
  t.same({ read, written }, { read: [17, 25], written: [9, 17, 25] })
  t.equal(rows.rowCount(Table.Pages), 1)
})

t.test('each change of the latest touches the head first', async t => {
  const countsAtTouch: number[] = []
  const nodes: ClosedNodes = new ClosedNodes({
    ...headIn(new MemoryRows()),
    markDirty: () => countsAtTouch.push(nodes.count),
  })
  for (const ms of [1, 2, 3]) add(nodes, [ms, 1])
  nodes.changeFirst(page => page.removeRange(0, 1))
  nodes.removeLast()
  nodes.dropFirst(1)
  t.same(countsAtTouch, [0, 1, 2, 3, 2, 1])
})

t.test('latest nodes that are cut off or out of order are refused by name', async t => {
  const head = headIn(new MemoryRows())
  const nodes = new ClosedNodes(head)
  add(nodes, [1, 1])
  const record = nodes.encodeLatest()!
  for (const bytes of [record.subarray(1), Buffer.concat([record, record])]) {
    const refused = { name: 'CorruptionError', message: /^latest macro nodes of stream \d+: / }
    t.throws(() => new ClosedNodes(head, undefined, bytes), refused)
  }
})

t.test('their memory is counted until they are released', async t => {
  const rows = new MemoryRows()
  const nodes = new ClosedNodes(headIn(rows))
  t.ok(rows.cache.heldBytes > 0)
  nodes.release()
  t.equal(rows.cache.heldBytes, 0)
})
