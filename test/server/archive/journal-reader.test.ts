// The archive finds runs of records in a segment, whatever their sizes are beside its window of 1 MiB.

import { closeSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { JournalReader } from '../../../src/archive/journal-reader.js'
import { writeRecords } from '../../../src/native/journal-write.js'
import { newEpoch } from '../../../src/storage/wal/history.js'
import { RecordBuffer } from '../../../src/storage/wal/journal-record.js'
import { encodeSegmentHeader, segmentName } from '../../../src/storage/wal/journal-segment.js'
import { tempDir } from '../../support/temp-dir.js'

const SIZES = [10, 700_000, 700_000, 1_500_000, 10, 10]
const epoch = newEpoch()
const header = encodeSegmentHeader(1, epoch)
const records = new RecordBuffer()
/** Of record n at index n - 1. */
const offsets = [header.length]
for (const [i, size] of SIZES.entries()) {
  records.begin(i + 1, 1000 + i)
  records.add(0, ['SET', 'k', Buffer.alloc(size, 'v')])
  records.end()
  offsets.push(header.length + records.used)
}
// The write fails, but only after it has filled in the checksums.
writeRecords(-1, records.bytes, records.used, 0)
const segment = Buffer.concat([header, records.bytes.subarray(0, records.used), Buffer.alloc(4096)])

function finderOf(bytes: Buffer) {
  const dir = tempDir(t)
  writeFileSync(join(dir, segmentName(1)), bytes)
  const reader = new JournalReader()
  return (first: number, end: number) => {
    const run = reader.find([dir], [{ ...epoch, first: 1 }], first, end)
    if (run !== undefined) closeSync(run.fd)
    return run && [run.from, run.to, run.end, run.minMs, run.maxMs]
  }
}

t.test('every range of records is found, by a search or where the last run ended', async t => {
  const find = finderOf(segment)
  const check = (first: number, end: number) =>
    t.same(find(first, end), [offsets[first - 1], offsets[end - 1], end, 999 + first, 998 + end], `${first} to ${end}`)
  for (let first = 1; first <= 6; first++) for (let end = first + 1; end <= 7; end++) check(first, end)
  for (let first = 1; first <= 6; first++) check(first, first + 1)
  t.equal(find(7, 8), undefined)
})

t.test('a run ends before a record that is corrupt or incomplete', async t => {
  const corrupt = Buffer.from(segment)
  corrupt[offsets[2] + 1000] ^= 1
  t.same(finderOf(corrupt)(1, 7), [offsets[0], offsets[2], 3, 1000, 1001])
  t.equal(finderOf(corrupt)(3, 7), undefined)
  t.same(finderOf(segment.subarray(0, offsets[4] - 1))(2, 7), [offsets[1], offsets[3], 4, 1001, 1002])
})
