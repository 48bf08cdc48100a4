// An owner keeps an interval between its drains only while its log is busy.

import t from 'tap'
import { ServerDrain } from '../../src/mailbox/server-drain.js'

/** An owner whose call has found `records`. `looks` has the times at which it then went on to wait for the log. */
async function drained(records) {
  const looks = []
  const task = {
    progress: { position: 0, isUniform: true, write: (_, send) => send(), passed: () => undefined },
    counts: {},
    options: {},
    batch: 256,
  }
  const connection = { primaryOf: () => void looks.push(performance.now()) }
  const drain = new ServerDrain(task, {}, connection, 'log', async () => [Buffer.from('end'), records, 0, 0, 0, 0])
  const startMs = performance.now()
  await drain.step()
  return { drain, looks, startMs }
}

t.test('after a single record it waits for the next at once', async t => {
  const { drain, looks } = await drained(1)
  const waited = drain.wait()
  t.equal(looks.length, 1)
  await waited
})

t.test('after many it lets more gather', async t => {
  const { drain, looks, startMs } = await drained(1e9)
  await drain.wait()
  t.equal(looks.length, 1)
  t.ok(looks[0] - startMs >= 15, `it went on after ${looks[0] - startMs} ms`)
})

t.test('an owner that is closed meanwhile opens no connection', async t => {
  const { drain, looks } = await drained(1e9)
  const waited = drain.wait()
  drain.close()
  t.equal(await waited, true)
  t.same(looks, [])
})
