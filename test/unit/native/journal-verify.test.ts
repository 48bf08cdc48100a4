import { readFileSync } from 'node:fs'
import t from 'tap'
import { crc32c } from '../../../src/native/crc32c.js'
import { RECORD } from '../../../src/native/journal-write.js'
import { listSegments, SEGMENT, segmentEnd } from '../../../src/storage/wal/journal-segment.js'
import { committed, openJournal, temporaryFolder } from '../storage/wal/journal-fixture.js'
import { addon } from '../../../src/native/addon.js'

t.test('the verified run ends before the first record that is not intact', async t => {
  const folder = temporaryFolder(t)
  const journal = openJournal(folder)
  for (const record of ['XADD a 1', 'FLUSHALL', 'XADD a;DEL a']) {
    journal.begin(1000)
    for (const effect of record.split(';')) journal.records.add(0, effect.split(' '))
    journal.end()
  }
  await committed(journal)
  await journal.close()
  const bytes = readFileSync(listSegments(folder)[0].path)
  const endOf = (some: Buffer, wanted = 1e6) => SEGMENT.BODY + addon.intactRecordBytes(some, SEGMENT.BODY, 1, wanted)
  t.equal(endOf(bytes), segmentEnd(bytes))
  t.equal(addon.intactRecordBytes(bytes, SEGMENT.BODY, 2, 1e6), 0, 'another sequence number')
  t.equal(addon.intactRecordBytes(bytes, bytes.length + 1, 1, 1e6), 0)
  for (let at: number = SEGMENT.BODY; at < segmentEnd(bytes);) {
    const [start, end] = [at, at + bytes.readUInt32LE(at)]
    const ends = new Set<number>()
    for (; at < end; at++) {
      ends.add(endOf(bytes.subarray(0, at)))
      bytes[at] ^= 1
      ends.add(endOf(bytes))
      bytes[at] ^= 1
    }
    const miscounted = Buffer.from(bytes)
    miscounted[start + RECORD.EFFECTS]++
    miscounted.writeUInt32LE(crc32c(miscounted, start + RECORD.SEQUENCE, end), start + RECORD.CRC)
    t.same([...ends, endOf(miscounted)], [start, start], 'cut, changed at any byte, or with a wrong count')
    t.equal(endOf(bytes, start - SEGMENT.BODY + 1), end)
  }
})
