import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { hashSlot, hashSlotOfBytes } from 'millrace-shared/hash-slot'
import { DirectoryMemory } from '../../../src/keyspace/directory-memory.js'
import { KeyDirectory } from '../../../src/keyspace/key-directory.js'
import { hashName } from '../../../src/keyspace/key-hash.js'
import { seeded } from '../../support/seeded.js'

const random = seeded()
t.comment(`SEED=${random.seed}`)

t.test('strings and bytes hash to the same slot', async t => {
  t.equal(hashSlot('123456789'), 0x31c3, 'the check value of CRC-16/XMODEM')
  const letter = () => random.pick([...'{}a\xff\0'])
  const keys = Array.from({ length: 5000 }, () => Array.from({ length: random.below(9) }, letter).join(''))
  const differs = (key: string) => hashSlot(key) !== hashSlotOfBytes(Buffer.from(`{${key}}`, 'latin1'), 1, key.length)
  t.same(keys.filter(differs), [])
})

t.test('an iteration visits each surviving key once, while records come, go and move', async t => {
  const memory = new DirectoryMemory(new FakeClock(0))
  const directory = new KeyDirectory(memory, true)
  const tags = ['a', 'b', 'c']
  const names = Array.from({ length: 6000 }, (_, i) => `{${random.pick(tags)}}${i}`.padEnd(random.below(16)))
  const model = new Set(names.slice(0, 3000))
  for (const name of model) directory.records.add(hashName(name), name)
  Array.from(directory.indexing())
  for (const slot of [...tags, ...tags].map(hashSlot)) {
    const due = new Set([...model].filter(name => hashSlot(name) === slot))
    t.equal(directory.hashSlots!.count(slot), due.size)
    let unexpected = 0
    for (const ref of directory.hashSlots!.records(slot)) {
      if (!due.delete(directory.records.name(ref))) unexpected++
      for (let change = 0; change < 30; change++) {
        const name = random.pick(names)
        due.delete(name)
        if (model.delete(name)) directory.remove(directory.find(hashName(name), name))
        else if (model.add(name)) directory.insert(hashName(name), name)
      }
    }
    t.same([unexpected, due.size], [0, 0])
  }
  directory.dispose()
  t.equal(memory.allocatedBytes, 0)
})
