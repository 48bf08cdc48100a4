import { getHeapSpaceStatistics } from 'node:v8'
import t from 'tap'
import { collectGarbage, collectYoung } from '../../src/runtime/collector.js'

const youngBytes = () => getHeapSpaceStatistics().find(space => space.space_name === 'new_space')!.space_used_size

t.test('a collection of new objects empties their space and leaves old garbage, one of all takes that too', async t => {
  const held: { old?: object } = { old: {} }
  const weak = new WeakRef(held.old!)
  collectGarbage()
  collectGarbage()
  delete held.old
  await new Promise(setImmediate)
  collectYoung()
  collectYoung()
  t.ok(youngBytes() < 100_000)
  t.ok(weak.deref())
  await new Promise(setImmediate)
  collectGarbage()
  t.equal(weak.deref(), undefined)
})
