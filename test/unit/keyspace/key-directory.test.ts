import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { CHUNK_BYTES, DirectoryMemory } from '../../../src/keyspace/directory-memory.js'
import { KeyDirectory } from '../../../src/keyspace/key-directory.js'
import { NO_RECORD } from '../../../src/keyspace/key-records.js'
import { hashName } from '../../../src/keyspace/key-hash.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'

const random = seeded()
t.comment(`SEED=${random.seed}`)

function setUp(hashOf = hashName) {
  const memory = new DirectoryMemory(new FakeClock(0))
  const directory = new KeyDirectory(memory)
  const find = (name: string) => directory.find(hashOf(name), name)
  const insert = (name: string) => directory.insert(hashOf(name), name)
  return { memory, directory, find, insert, remove: (name: string) => directory.remove(find(name)) }
}

for (const [hashes, mask] of [
  ['distinct', -1],
  ['colliding', 0xfff],
] as const) {
  t.test(`agrees with a Map through growth and shrinking, with ${hashes} hashes`, SLOW, async t => {
    const { memory, directory, find, insert, remove } = setUp(name => hashName(name) & mask)
    const { records, expiries, fieldExpiries } = directory
    const lengthOf = (i: number) => (i % 5000 === 1 ? 70_000 : i % 20 === 0 ? random.below(600) : 0)
    const names = Array.from({ length: 20_000 }, (_, i) => (i === 0 ? '' : `\xff${i}`.padEnd(lengthOf(i), '\0')))
    const deadline = () => (random.chance(0.3) ? 0 : 2 ** 41 + random.below(1e5))
    const describe = (ref: number) =>
      ref === NO_RECORD
        ? undefined
        : [records.typeCode(ref), records.objectId(ref), expiries.get(ref), fieldExpiries.get(ref)].join()
    const model = new Map<string, string>()
    for (const growth of [0.95, 0.02, 0.7]) {
      for (let step = 0; step < 50_000; step++) {
        const name = random.pick(names)
        if (random.chance(growth)) {
          const ref = model.has(name) ? find(name) : insert(name)
          const state = [random.between(1, 7), random.below(2 ** 24) ** 2, deadline(), deadline()]
          records.setObject(ref, state[0], state[1])
          expiries.set(ref, state[2])
          fieldExpiries.set(ref, state[3])
          model.set(name, state.join())
        } else if (model.delete(name)) remove(name)
      }
      t.equal(names.filter(name => describe(find(name)) !== model.get(name)).length, 0)
      const ranked = Array.from({ length: directory.size }, (_, rank) => records.name(records.at(rank)))
      t.ok(ranked.sort().join() === [...model.keys()].sort().join(), 'each key has one rank, so samples are uniform')
    }
    for (const heap of [expiries, fieldExpiries]) {
      const times: number[] = []
      for (; heap.size > 0; directory.remove(heap.at(0))) times.push(heap.get(heap.at(0)))
      t.ok(times.length > 1000 && times.every((ms, i) => ms >= (times[i - 1] ?? 1)), 'keys expire in order')
    }
    t.equal(memory.promisedBytes, 24 * directory.size)
    directory.dispose()
    t.same([memory.allocatedBytes, memory.usedBytes], [0, 0])
  })
}

t.test('a key takes at most 64 bytes plus its name, while growing and after scattered deletes', SLOW, async t => {
  const { memory, directory, insert, remove } = setUp()
  const nameOf = (i: number) => String(i).padStart(13, 'k')
  let [mostPerKey, largestStep] = [0, 0]
  const measured = (change: () => void): void => {
    const before = memory.allocatedBytes
    change()
    largestStep = Math.max(largestStep, memory.allocatedBytes - before)
    // Each of the four arrays may end with a chunk that is nearly unused.
    const bytes = memory.allocatedBytes - 5 * CHUNK_BYTES
    if (directory.size > 75_000) mostPerKey = Math.max(mostPerKey, bytes / directory.size - 13)
  }
  for (let i = 0; i < 200_000; i++) {
    measured(() => {
      const ref = insert(nameOf(i))
      directory.expiries.set(ref, i + 1)
      directory.fieldExpiries.set(ref, i + 1)
    })
  }
  for (let i = 0; i < 200_000; i++) if (i % 100 !== 0) measured(() => remove(nameOf(i)))
  t.ok(mostPerKey <= 64, `${mostPerKey} bytes`)
  t.ok(largestStep <= 4 * CHUNK_BYTES)
  t.ok(memory.allocatedBytes <= 5 * CHUNK_BYTES)
})

t.test('a scan returns every key that stays exactly once, however the table is resized', async t => {
  for (let round = 0; round < 20; round++) {
    const { directory, insert, remove } = setUp()
    const staying = Array.from({ length: random.between(1, 200) }, (_, i) => `s${i}`)
    for (const name of staying) insert(name)
    const met: string[] = []
    let [cursor, others, longest] = [0, 0, 0]
    do {
      const refs: number[] = []
      cursor = directory.scan(cursor, 10, refs)
      longest = Math.max(longest, refs.length)
      met.push(...refs.map(ref => directory.records.name(ref)))
      const wanted = random.pick([0, 100, 1000])
      while (others < wanted) insert(`o${others++}`)
      while (others > wanted) remove(`o${--others}`)
    } while (cursor !== 0)
    t.same(met.filter(name => name[0] === 's').sort(), staying.sort())
    t.ok(longest < 40)
  }
})

t.test('the mean time to live counts past deadlines as zero', async t => {
  const { directory, insert } = setUp()
  t.equal(directory.expiries.meanTtlMs(1000), 0)
  for (const atMs of [500, 1100, 1500]) directory.expiries.set(insert(`k${atMs}`), atMs)
  t.equal(directory.expiries.meanTtlMs(1000), 200)
})
