import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { collectGarbage } from '../../src/runtime/collector.js'
import { startInProcess } from '../support/in-process.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'

t.test('a reload lets go of the keyspace that it replaces', SLOW, async t => {
  const { server, connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  const first = new WeakRef(server.keyspace)
  await client.text('DEBUG', 'RELOAD')
  // Background work holds on to it until its next poll.
  for (let tries = 0; tries < 50 && first.deref() !== undefined; tries++) {
    await nextTurn()
    await collectGarbage()
  }
  t.ok(first.deref() === undefined)
})
