import t from 'tap'
import { collectGarbage } from '../../../src/runtime/collector.js'
import '../../support/own-process.js'

t.test('a collection frees unreachable objects and buffers, again and again', async t => {
  for (let round = 0; round < 3; round++) {
    const weak = new WeakRef(Buffer.alloc(32 << 20, 1))
    const before = process.memoryUsage().arrayBuffers
    await new Promise(setImmediate)
    await Promise.all([collectGarbage(), collectGarbage()])
    t.equal(weak.deref(), undefined)
    t.ok(process.memoryUsage().arrayBuffers < before - (30 << 20))
  }
})
