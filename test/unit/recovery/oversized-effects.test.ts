// A write for which the journal has no room is refused before it changes anything.

import t, { type Test } from 'tap'
import { EncodedArguments } from '../../../src/base/bulk.js'
import { Flag } from '../../../src/commands/table/spec.js'
import type { CommandEntry } from '../../../src/commands/table/table.js'
import { TransactionQueue } from '../../../src/exec/multi.js'
import { requestOf } from '../../../src/resp/request.js'
import { EFFECTS_BYTES_MAX, EFFECTS_TOO_LARGE, RecordBuffer } from '../../../src/storage/wal/journal-record.js'
import { startInProcess } from '../../support/in-process.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

/** HUGE_EFFECTS=1 fills a real record, which needs about 5 GB of memory. */
const ROOM_BYTES = process.env.HUGE_EFFECTS === '1' ? EFFECTS_BYTES_MAX : 1 << 20

function limitRecords(t: Test, roomBytes: number): void {
  const { reserve } = RecordBuffer.prototype
  t.teardown(() => void (RecordBuffer.prototype.reserve = reserve))
  RecordBuffer.prototype.reserve = function (bytes) {
    // The buffer is allocated but never touched, so this takes no memory.
    reserve.call(this, bytes + EFFECTS_BYTES_MAX - roomBytes)
  }
}

t.test('a refused reservation leaves the record intact; a record that overflows is dropped whole', async t => {
  const records = new RecordBuffer()
  for (const overflows of [false, true, false]) {
    records.begin(1, 0)
    records.add(0, ['SET', 'k', 'v'])
    t.throws(() => records.reserve(EFFECTS_BYTES_MAX), { message: EFFECTS_TOO_LARGE })
    if (overflows) t.throws(() => records.add(0, [new EncodedArguments(Buffer.alloc(0), 0, 2 ** 31, 1)]))
    t.equal(records.end(), !overflows)
  }
})

t.test('what a script wrote up to the limit is journaled, and nothing beyond it is visible', SLOW, async t => {
  limitRecords(t, ROOM_BYTES)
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

t.test('short commands with large effects are refused whole', async t => {
  const client = await (await startInProcess(t, tempDir(t))).connect()
  for (const letter of 'abc') await client.text('SADD', 's', letter.repeat(20_000))
  await client.text('SET', 'to', 'kept')
  limitRecords(t, 10_000)
  for (const line of ['SPOP s', 'SPOP s 2', 'SORT s ALPHA STORE to']) {
    t.same(
      await client.lines([line, 'SCARD s', 'GET to']),
      [`-${EFFECTS_TOO_LARGE}\r\n`, ':3\r\n', '$4\r\nkept\r\n'],
      line,
    )
  }
})

t.test('a transaction queues no more writes than one record holds', async t => {
  const request = requestOf(['SET', 'k', 'v'])
  request.to = EFFECTS_BYTES_MAX * 0.4
  const queue = new TransactionQueue()
  const refusals = [Flag.Write, Flag.ReadOnly, Flag.Write, Flag.Write].map(flags =>
    queue.add({ flags } as CommandEntry, request),
  )
  t.strictSame(refusals, [undefined, undefined, undefined, EFFECTS_TOO_LARGE])
})
