// An expiry that does not fit in the journal record is put off, so memory and journal stay in agreement.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { EFFECTS_BYTES_MAX, RecordBuffer } from '../../../src/storage/wal/journal-record.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('keys and fields expire once there is room', async t => {
  const dir = tempDir(t)
  const first = await startInProcess(t, dir)
  const client = await first.connect()
  const name = 'n'.repeat(20_000)
  const { reserve } = RecordBuffer.prototype
  const restore = () => void (RecordBuffer.prototype.reserve = reserve)
  t.teardown(restore)
  RecordBuffer.prototype.reserve = function (bytes) {
    // Only the removals: a request is longer by its framing.
    reserve.call(this, bytes >= name.length && bytes < name.length + 40 ? EFFECTS_BYTES_MAX : bytes)
  }
  await client.lines([`SET ${name} v PX 1`, `HSET h ${name} v kept v`, `HPEXPIRE h 1 FIELDS 1 ${name}`])
  await sleep(5)
  const reads = [`EXISTS ${name}`, 'HLEN h']
  t.same(await client.lines(reads), [':1\r\n', ':2\r\n'])
  restore()
  t.same(await client.lines(reads), [':0\r\n', ':1\r\n'])
  await first.server.close({ save: false })
  t.same(await (await (await startInProcess(t, dir)).connect()).lines(reads), [':0\r\n', ':1\r\n'])
})
