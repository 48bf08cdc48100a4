import t from 'tap'
import { formatId, ID_MAX, ID_MIN, idOf } from '../../../../../src/base/stream-id.js'
import { StreamIdList } from '../../../../../src/base/stream-id-list.js'
import { Stream } from '../../../../../src/types/stream/stream.js'
import { MemoryRows } from '../../../../support/memory-rows.js'
import { Seeded, sized } from '../../../../support/seeded.js'
import { append, reopened } from '../stream-fixture.js'
import { deliver as deliverNext } from '../../../../support/deliver.js'

const NAMES = ['a', 'b', 'c']

function streamOf(rows, entries, groups = ['g']) {
  const stream = Stream.create(rows)
  for (let n = 1; n <= entries; n++) append(stream, idOf(n))
  for (const name of groups) stream.createGroup(name, ID_MIN, 0)
  return stream
}

function listOf(numbers) {
  const ids = new StreamIdList()
  for (const n of numbers) ids.push(idOf(n))
  return ids
}

function deliver(group, name, count, nowMs) {
  const { consumer } = group.ensureConsumer(name, nowMs)
  deliverNext(group, consumer, count, nowMs, false)
  return consumer
}

const textsOf = rows => [...rows].map(row => `${formatId(row.id)} ${row.ownerName} ${row.deliveredMs}`)

t.test('an entry that is acknowledged soon enters no tree', async t => {
  const group = streamOf(new MemoryRows(), 3000).group('g')
  for (let n = 1; n <= 3000; n += 10) {
    const consumer = deliver(group, 'a', 10, n)
    if (consumer.ownedPages().count !== 0) t.fail(`entry ${n} is in a page`)
    group.ackAll(listOf(Array.from({ length: 10 }, (_, i) => n + i)))
  }
  t.equal(group.pendingCount, 0)
})

t.test('deliveries move to the trees when they are many, and before a checkpoint', async t => {
  const rows = new MemoryRows()
  const stream = streamOf(rows, 5000)
  const group = stream.group('g')
  for (let n = 0; n < 499; n++) deliver(group, 'a', 10, 7)
  const consumer = deliver(group, 'a', 10, 7)
  t.ok(consumer.recentCount <= 2048, `${consumer.recentCount} are recent`)
  t.equal(consumer.pendingCount, 5000)
  const stored = reopened(rows, stream).group('g')
  t.equal(consumer.recentCount, 0)
  t.equal([...stored.pendingRange(ID_MIN, ID_MAX, stored.consumer('a'))].length, 5000)
})

t.test('all groups together keep a bounded number of recent deliveries', async t => {
  const names = Array.from({ length: 200 }, (_, i) => `g${i}`)
  const stream = streamOf(new MemoryRows(), 100, names)
  const consumers = names.map(name => deliver(stream.group(name), 'a', 100, 7))
  const recent = consumers.reduce((sum, consumer) => sum + consumer.recentCount, 0)
  t.ok(recent > 0 && recent <= 8192, `${recent} are recent`)
  t.ok(consumers.every(consumer => consumer.pendingCount === 100))
})

t.test('the PEL agrees with a model, wherever its records are', async t => {
  for (let seed = 1; seed <= sized(3, 5); seed++) {
    const [rows, random, model] = [new MemoryRows(), new Seeded(seed), new Map()]
    let stream = streamOf(rows, 6000)
    let last = 0
    for (let step = 1; step <= 600; step++) {
      const group = stream.group('g')
      const kind = random.below(100)
      if (kind < 40 && last < 5600) {
        const [name, count] = [NAMES[random.below(3)], 1 + random.below(kind === 0 ? 400 : 12)]
        deliver(group, name, count, step)
        for (let i = 0; i < count; i++) model.set(++last, `${last}-0 ${name} ${step}`)
      } else if (kind < 96) {
        const from = Math.max(1, last - random.below(kind < 90 ? 25 : 600))
        const numbers = Array.from({ length: 1 + random.below(12) }, (_, i) => from + i + random.below(2))
        const expected = numbers.filter(n => model.delete(n)).length
        if (group.ackAll(listOf(numbers)) !== expected) t.fail(`seed ${seed}, step ${step}: acknowledged`)
      } else if (kind < 98) {
        const name = NAMES[random.below(3)]
        const consumer = group.consumer(name)
        const owned = [...model.values()].filter(text => text.includes(name))
        if (consumer !== undefined) t.same(textsOf(group.pendingRange(ID_MIN, ID_MAX, consumer)), owned)
      } else stream = reopened(rows, stream)
      if (stream.group('g').pendingCount !== model.size) t.fail(`seed ${seed}, step ${step}: count`)
    }
    t.same(textsOf(stream.group('g').pendingRange(ID_MIN, ID_MAX)), [...model.values()], `seed ${seed}`)
  }
})
