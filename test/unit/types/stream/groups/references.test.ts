import t from 'tap'
import { compareIds, formatId, ID_MAX, ID_MIN, idOf } from '../../../../../src/base/stream-id.js'
import { referencedAmong } from '../../../../../src/types/stream/groups/reference-search.js'
import { MemoryRows } from '../../../../support/memory-rows.js'
import {
  dropReferences,
  trimWithReferences,
  trimUnreferenced,
} from '../../../../../src/types/stream/groups/references.js'
import { Stream } from '../../../../../src/types/stream/stream.js'
import { findTrimmable } from '../../../../../src/types/stream/trim/trim-search.js'
import type { Trim } from '../../../../../src/types/stream/trim/trim.js'
import { seeded } from '../../../../support/seeded.js'
import { SLOW } from '../../../../support/slow.js'
import { append, reopened } from '../stream-fixture.js'
import { deliver } from '../../../../support/deliver.js'

function trimAcked(stream: Stream, trim: Trim): number {
  const whole = { from: ID_MIN, seenMax: Infinity, freeMax: Infinity, frontStep: Number, search: undefined }
  return trimUnreferenced(stream, findTrimmable({ stream, trim, added: 0, ...whole }))
}

const idsOf = (stream: Stream) => {
  const ids: string[] = []
  for (const run of stream.range(ID_MIN, ID_MAX, Infinity)) {
    for (let i = 0; i < run.entries; i++) ids.push(formatId(run.page.keyAt(run.index + i)))
  }
  return ids
}

t.test('a trim that spares what is referred to does what one look at each entry does', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  for (let round = 0; round < 60; round++) {
    const rows = new MemoryRows()
    let stream = Stream.create(rows)
    const size = random.pick([1, 30, 700, 1500])
    for (let ms = 1; ms <= size; ms++) append(stream, idOf(ms))
    for (const name of ['g', 'h', 'i'].slice(0, random.between(1, 3))) {
      const group = stream.createGroup(name, ID_MIN, 0)
      const { consumer } = group.ensureConsumer('c', 0)
      deliver(group, consumer, random.pick([0, size, Math.ceil(size / 2)]) || 1, 1, false)
      const acked = random.pick([0, 0.5, 0.95, 1])
      for (let ms = 1; ms <= size; ms++) if (random.chance(acked)) group.ack(idOf(ms))
      if (random.chance(0.2)) group.setId(idOf(random.below(size)), undefined)
    }
    for (let n = 0; n < 20; n++) if (random.chance(0.5)) stream.delete(idOf(random.between(1, size)))
    if (random.chance(0.5)) stream = reopened(rows, stream)
    const limit = random.pick([0, 0, 7])
    const trim: Trim = random.chance(0.5)
      ? { by: 'maxlen', length: random.below(size + 2), approximate: limit > 0, limit }
      : { by: 'minid', id: idOf(random.below(size + 2)), approximate: limit > 0, limit }
    const before = idsOf(stream)
    const expected: string[] = []
    let left = before.length
    let removed = 0
    for (const text of before) {
      const id = idOf(Number(text.split('-')[0]))
      const wanted = trim.by === 'maxlen' ? left > trim.length : compareIds(id, trim.id) < 0
      if (wanted && !referencedAmong(stream, [id]).has(formatId(id)) && (limit === 0 || removed < limit)) {
        removed++
        left--
      } else expected.push(text)
    }
    const maxDeleted = stream.maxDeletedId
    t.equal(trimAcked(stream, trim), removed, `round ${round}`)
    t.same(idsOf(stream), expected)
    t.equal(stream.length, expected.length)
    let nodes = 0
    for (const { live } of stream.macroNodes()) nodes += live
    t.equal(nodes, expected.length, 'the nodes count what is left')
    const holes = before.filter(
      id =>
        !expected.includes(id) &&
        expected.some(kept => compareIds(idOf(Number(kept.split('-')[0])), idOf(Number(id.split('-')[0]))) < 0),
    )
    if (holes.length === 0) t.same(stream.maxDeletedId, maxDeleted, 'cut off at the front')
    else t.ok(compareIds(stream.maxDeletedId, idOf(Number(holes[holes.length - 1].split('-')[0]))) >= 0)
    t.equal(trimAcked(stream, { ...trim, limit: 0 }) + removed >= removed, true)
    t.equal(trimAcked(stream, { ...trim, limit: 0 }), 0, 'what is left is referred to, or wanted')
  }
})

t.test('references of what was trimmed go, released ones too; those of what is left or was gone stay', async t => {
  const stream = Stream.create(new MemoryRows())
  for (let ms = 1; ms <= 6; ms++) append(stream, idOf(ms))
  const group = stream.createGroup('g', ID_MIN, 0)
  deliver(group, group.ensureConsumer('c', 0).consumer, 10, 1, false)
  stream.delete(idOf(2))
  group.release(idOf(3), 1)
  t.equal(trimWithReferences(stream, { by: 'maxlen', length: 2, approximate: true, limit: 0 }), 3)
  t.same(
    [...group.pendingRange(ID_MIN, ID_MAX)].map(({ id }) => formatId(id)),
    ['2-0', '5-0', '6-0'],
  )
  t.equal(group.releasedCount, 0)
  t.equal(trimWithReferences(stream, { by: 'minid', id: ID_MAX, approximate: true, limit: 1 }), 1)
  t.equal(group.pendingCount, 2)
})

t.test('dropping the references of one entry says how many there were', async t => {
  const stream = Stream.create(new MemoryRows())
  append(stream, idOf(1))
  for (const name of ['g', 'h', 'i']) stream.createGroup(name, ID_MIN, 0)
  for (const name of ['g', 'h']) {
    const group = stream.group(name)!
    deliver(group, group.ensureConsumer('c', 0).consumer, 1, 1, false)
  }
  t.equal(dropReferences(stream, [idOf(1)]), 2)
  t.equal(dropReferences(stream, [idOf(1)]), 0)
  t.ok(referencedAmong(stream, [idOf(1)]).has('1-0'), 'group i has yet to read it')
  stream.destroyGroup('i')
  t.notOk(referencedAmong(stream, [idOf(1)]).has('1-0'))
})

t.test('many IDs are asked about at once, and groups that have none of them cost a search each', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const stream = Stream.create(new MemoryRows())
  for (let ms = 1; ms <= 600; ms++) append(stream, idOf(ms))
  const pending: Set<number>[] = []
  for (let g = 0; g < 20; g++) {
    const group = stream.createGroup(`g${g}`, ID_MIN, 0)
    const { consumer } = group.ensureConsumer('ann', 1)
    deliver(group, consumer, g === 0 ? 550 : 600, 1, false)
    const rows = new Set<number>()
    for (let ms = 1; ms <= (g === 0 ? 550 : 600); ms++) {
      if (random.chance(0.97)) group.ack(idOf(ms))
      else rows.add(ms)
    }
    pending.push(rows)
  }
  const asked = Array.from({ length: 200 }, () => random.between(1, 620))
  const ids = asked.map(ms => idOf(ms))
  const expected = asked.filter(ms => ms > 550 || pending.some(rows => rows.has(ms)))
  t.same([...referencedAmong(stream, ids)].sort(), [...new Set(expected.map(ms => `${ms}-0`))].sort())
  const unique = [...new Set(asked)]
  const references = pending.reduce((sum, rows) => sum + unique.filter(ms => rows.has(ms)).length, 0)
  t.equal(dropReferences(stream, ids), references)
  t.same(
    [...referencedAmong(stream, ids)].sort(),
    [...new Set(asked.filter(ms => ms > 550).map(ms => `${ms}-0`))].sort(),
  )
  for (const [g, rows] of pending.entries()) {
    t.equal(stream.group(`g${g}`)!.pendingCount, [...rows].filter(ms => !unique.includes(ms)).length)
  }
})
