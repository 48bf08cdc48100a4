import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { Generation, GenerationContext } from '../../../src/keyspace/generation.js'
import { StringValue } from '../../../src/types/string/string-value.js'
import { MemoryRows } from '../../support/memory-rows.js'
import { seeded } from '../../support/seeded.js'

t.test('every way to find a key agrees with a Map, while keys come, go and are closed', async t => {
  const rng = seeded()
  const rows = new MemoryRows()
  const context = new GenerationContext(rows, new FakeClock(0))
  const slot = new Generation(0, context)
  const names = Array.from({ length: 300 }, () => ({
    text: rng.bytes(rng.pick([0, 1, 5, 1500])).latin1Slice(),
    keyHash: 0,
  }))
  const model = new Map<string, number>()
  let name = names[0]
  let wrong = 0
  for (let step = 0; step < 20_000; step++) {
    if (rng.chance(0.5)) name = rng.pick(names)
    const inBytes = () => slot.keys.nameOf(Buffer.from(`<${name.text}>`, 'latin1'), 1, name.text.length)
    const text = rng.pick([() => name.text, inBytes, () => slot.keys.expect(name)])()
    const entry = slot.keys.find(text)
    if (text !== name.text || entry?.objectId !== model.get(text) || entry?.isOpen === false) wrong++
    if (rng.chance(0.01)) {
      rows.flush()
      context.openKeys.closeAll()
    } else if (entry === undefined) model.set(text, slot.create(text, StringValue.create(rows, 'v')).objectId)
    else if (rng.chance(0.3)) {
      slot.vacate(entry)
      slot.remove(entry)
      model.delete(text)
    }
  }
  t.same([wrong, slot.directory.size], [0, model.size])
})
