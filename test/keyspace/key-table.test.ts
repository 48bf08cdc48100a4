import t from 'tap'
import { FakeClock } from '../../src/base/clock.js'
import { KeyEntry } from '../../src/keyspace/key-entry.js'
import { hashName, KeyTable } from '../../src/keyspace/key-table.js'
import { Slot, SlotContext } from '../../src/keyspace/slot.js'
import { stringType } from '../../src/types/string/string-value.js'
import { MemoryRows } from '../support/memory-rows.js'
import { seeded } from '../support/seeded.js'

const slot = new Slot(0, new SlotContext(new MemoryRows(), new FakeClock(0)))
const entryOf = (name: string) => new KeyEntry(slot, name, hashName(name), stringType, 1)

t.test('agrees with a Map through growing and shrinking', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const table = new KeyTable(() => undefined)
  const model = new Map<string, KeyEntry>()
  for (const growth of [0.9, 0.5, 0.1, 0.8]) {
    for (let step = 0; step < 3000; step++) {
      const name = `k${random.below(4000)}`
      const present = model.get(name)
      if (random.chance(growth) && present === undefined) {
        const entry = entryOf(name)
        table.insert(entry)
        model.set(name, entry)
      } else if (!random.chance(growth) && present !== undefined) {
        table.remove(present)
        model.delete(name)
      }
    }
    t.equal(table.size, model.size)
    let wrong = 0
    for (let i = 0; i < 4000; i++) if (table.find(`k${i}`) !== model.get(`k${i}`)) wrong++
    t.equal(wrong, 0, 'every name is found, or is not there')
  }
})

t.test('names are found by their bytes, those in an overflow too, and not once their key is gone', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const table = new KeyTable(() => undefined)
  const entries = new Map<string, KeyEntry>()
  for (let i = 0; i < 5000; i++) {
    const name = random.bytes(random.between(0, 6)).latin1Slice()
    if (entries.has(name)) continue
    const entry = entryOf(name)
    entries.set(name, entry)
    table.insert(entry)
  }
  const nameOf = (name: string) => table.nameOf(Buffer.from(`<${name}>`, 'latin1'), 1, name.length)
  let wrong = 0
  for (const [name, entry] of entries) if (nameOf(name) !== entry.name || table.find(name) !== entry) wrong++
  t.equal(wrong, 0)
  t.equal(nameOf('not there'), undefined)
  for (const [name, entry] of entries) {
    nameOf(name)
    table.remove(entry)
    if (nameOf(name) !== undefined || table.find(name) !== undefined) wrong++
  }
  t.equal(wrong, 0)
  t.equal(table.size, 0)
})

t.test('a kept name follows its key as that comes and goes, in any table', async t => {
  const [table, other] = [new KeyTable(() => undefined), new KeyTable(() => undefined)]
  const name = { text: 'kept', keyHash: 0 }
  t.equal(table.find(table.expect(name)), undefined)
  const entry = entryOf('kept')
  table.insert(entry)
  t.equal(table.find('else'), undefined)
  t.equal(table.find('kept'), entry, 'it was put where its name belongs')
  t.equal(table.find(table.expect(name)), entry)
  t.equal(other.find(other.expect(name)), undefined)
  table.remove(entry)
  t.equal(table.find(table.expect(name)), undefined)
  t.equal(name.keyHash, hashName('kept'))
})

t.test('what was looked for last, or expected, is never given in place of what is there now', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const table = new KeyTable(() => undefined)
  const model = new Map<string, KeyEntry>()
  const names = Array.from({ length: 300 }, (_, i) => ({ text: `${'k'.repeat(i < 3 ? 2000 : 1)}${i}`, keyHash: 0 }))
  let name = names[0]
  let wrong = 0
  for (let step = 0; step < 50_000; step++) {
    if (random.below(3) === 0) name = random.pick(names)
    const { text } = name
    const known = model.get(text)
    const action = random.below(4)
    if (action === 0 && table.find(table.expect(name)) !== known) wrong++
    if (action === 1 && table.nameOf(Buffer.from(text), 0, text.length) !== known?.name) wrong++
    if (action === 2 && table.find(text) !== known) wrong++
    if (action < 3) continue
    if (known === undefined) table.insert(model.set(text, entryOf(text)).get(text)!)
    else if (model.delete(text)) table.remove(known)
  }
  t.equal(wrong, 0)
})
