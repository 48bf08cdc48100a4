// RecordReader accepts and refuses the same bytes as the native verifier, which recovery uses in bulk.

import t from 'tap'
import { crc32c } from '../../../../src/native/crc32c.js'
import { requestOf } from '../../../../src/resp/request.js'
import { RECORD } from '../../../../src/native/journal-write.js'
import { RecordBuffer } from '../../../../src/storage/wal/journal-record.js'
import { RecordReader } from '../../../../src/storage/wal/record-reader.js'
import { addon } from '../../../../src/native/addon.js'

function sealed(bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeUInt32LE(crc32c(copy, RECORD.SEQUENCE, copy.length), RECORD.CRC)
  return copy
}

const SEQUENCE = 2 ** 40 + 1

const buffer = new RecordBuffer()
buffer.begin(SEQUENCE, 1_800_000_000_000)
buffer.add(70_000, ['SET', 'k', 'v'])
buffer.add(0, ['DEL', 'k'])
buffer.end()
const record = sealed(buffer.bytes.subarray(0, buffer.used))

t.test('reads consecutive records', async t => {
  const reader = new RecordReader(Buffer.concat([record, record]))
  const effects = [
    { database: 70_000, bytes: requestOf(['SET', 'k', 'v']).buffer },
    { database: 0, bytes: requestOf(['DEL', 'k']).buffer },
  ]
  for (let i = 0; i < 2; i++) {
    t.ok(reader.nextRecord())
    t.same(reader.record(), { version: 2, sequence: SEQUENCE, nowMs: 1_800_000_000_000, effects })
  }
  t.notOk(reader.nextRecord())
})

t.test('agrees on every truncation and flipped bit, even under a matching checksum', async t => {
  const inputs = Array.from(record, (_, length) => record.subarray(0, length))
  for (let bit = 0; bit < 8 * record.length; bit++) {
    const changed = Buffer.from(record)
    changed[bit >> 3] ^= 1 << (bit & 7)
    inputs.push(changed, sealed(changed))
  }
  const disagrees = (bytes: Buffer): boolean => {
    const reader = new RecordReader(bytes)
    const length = reader.nextRecord() && reader.sequence === SEQUENCE ? reader.at : 0
    return length !== addon.intactRecordBytes(bytes, 0, SEQUENCE, 1)
  }
  t.same(inputs.filter(disagrees), [])
})
