// A write for which the journal has no room is refused before it changes anything.

import t from 'tap'
import { EFFECTS_BYTES_MAX, EFFECTS_TOO_LARGE, RecordBuffer } from '../../src/storage/wal/journal-record.js'
import { startInProcess } from '../support/in-process.js'
import { tempDir } from '../support/temp-dir.js'

/** HUGE_EFFECTS=1 fills a real record, which needs about 5 GB of memory. */
const ROOM_BYTES = process.env.HUGE_EFFECTS === '1' ? EFFECTS_BYTES_MAX : 1 << 20

t.test('a refused reservation leaves the record intact; a record that overflows is dropped whole', async t => {
  const records = new RecordBuffer()
  for (const overflows of [false, true, false]) {
    records.begin(1, 0)
    records.addArguments(0, ['SET', 'k', 'v'])
    t.throws(() => records.reserve(EFFECTS_BYTES_MAX), { message: EFFECTS_TOO_LARGE })
    if (overflows) t.throws(() => records.add(0, Buffer.alloc(0), 0, 2 ** 31))
    t.equal(records.end(), !overflows)
  }
})

t.test('what a script wrote up to the limit is journaled, and nothing beyond it is visible', async t => {
  const { reserve } = RecordBuffer.prototype
  t.teardown(() => void (RecordBuffer.prototype.reserve = reserve))
  RecordBuffer.prototype.reserve = function (bytes) {
    // The buffer is allocated but never touched, so this takes no memory.
    reserve.call(this, bytes + EFFECTS_BYTES_MAX - ROOM_BYTES)
  }
  const dir = tempDir(t)
  const first = await startInProcess(t, dir, { journalMaxBytes: 2 ** 33, checkpointDirtyBytes: 2 ** 33 })
  const client = await first.connect()
  const script = `local pad = string.rep('x', ARGV[1])
    for i = 1, 60 do redis.pcall('SET', 'k', i .. pad) end
    redis.call('SET', 'never', pad)`
  t.match(await client.text('EVAL', script, 0, Math.ceil(ROOM_BYTES / 50)), EFFECTS_TOO_LARGE)
  t.equal(await client.text('SET', 'after', 1), '+OK\r\n')
  const reads = ['GETRANGE k 0 2', 'EXISTS never', 'EXISTS after']
  const expected = ['$3\r\n49x\r\n', ':0\r\n', ':1\r\n']
  t.same(await client.lines(reads), expected)
  await first.server.close({ save: false })
  const second = await startInProcess(t, dir)
  t.same(await (await second.connect()).lines(reads), expected)
})
