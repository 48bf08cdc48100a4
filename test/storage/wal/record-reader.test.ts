// RecordReader accepts and refuses the same bytes as the reader that recovery uses.

import t from 'tap'
import { crc32c } from '../../../src/native/crc32c.js'
import { RECORD } from '../../../src/native/journal-write.js'
import { readRecord, RecordBuffer, recordBytesAt } from '../../../src/storage/wal/journal-record.js'
import { RecordReader } from '../../../src/storage/wal/record-reader.js'

function sealed(bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeUInt32LE(crc32c(copy, RECORD.SEQUENCE, copy.length), RECORD.CRC)
  return copy
}

function next(reader: RecordReader) {
  if (!reader.nextRecord()) return undefined
  const effects = []
  while (reader.nextEffect())
    effects.push({ database: reader.database, bytes: reader.bytes.subarray(reader.from, reader.to) })
  return [reader.sequence, reader.nowMs, effects]
}

function reference(bytes: Buffer) {
  const length = recordBytesAt(bytes, 0)
  const record = length === 0 ? undefined : readRecord(bytes, 0, length)
  return record && [record.sequence, record.nowMs, record.effects]
}

const buffer = new RecordBuffer()
buffer.begin(2 ** 40 + 1, 1_800_000_000_000)
buffer.add(70_000, ['SET', 'k', 'v'])
buffer.add(0, ['DEL', 'k'])
buffer.end()
const record = sealed(buffer.bytes.subarray(0, buffer.used))

t.test('reads consecutive records', async t => {
  const reader = new RecordReader(Buffer.concat([record, record]))
  t.match(next(reader), [2 ** 40 + 1, 1_800_000_000_000, [{ database: 70_000 }, { database: 0 }]])
  t.same([next(reader), next(reader)], [reference(record), undefined])
})

t.test('agrees on every truncation and flipped bit, even under a matching checksum', async t => {
  const inputs = Array.from(record, (_, length) => record.subarray(0, length))
  for (let bit = 0; bit < 8 * record.length; bit++) {
    const changed = Buffer.from(record)
    changed[bit >> 3] ^= 1 << (bit & 7)
    inputs.push(changed, sealed(changed))
  }
  t.same(
    inputs.filter(bytes => JSON.stringify(next(new RecordReader(bytes))) !== JSON.stringify(reference(bytes))),
    [],
  )
})
