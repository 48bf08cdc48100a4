import { readFileSync } from 'node:fs'
import t from 'tap'
import { INDEXED, indexRecords } from '../../src/native/journal-index.js'
import { listSegments, SEGMENT, segmentEnd } from '../../src/storage/wal/journal-segment.js'
import { committed, openJournal, temporaryFolder } from '../storage/wal/journal-fixture.js'

const column = (index: Uint32Array, word: number) => [...index].filter((_, i) => i % INDEXED.WORDS === word)

t.test('subjects are told apart, and the index ends before the first record that is not sound', async t => {
  const folder = temporaryFolder(t)
  const journal = openJournal(folder)
  const records = ['0 XADD a 1', '0 XADD ab', '0 XADD a 2 3', '1 XADD a', '0 XTRIM a', '0 FLUSHALL', '0 XADD a;0 DEL a']
  for (const record of records) {
    journal.begin(1000)
    for (const [db, ...words] of record.split(';').map(effect => effect.split(' ')))
      journal.addArguments(Number(db), words)
    journal.end()
  }
  await committed(journal)
  await journal.close()
  const bytes = readFileSync(listSegments(folder)[0].path)
  const index = indexRecords(bytes, SEGMENT.BODY, 1)
  t.same(column(index, INDEXED.SUBJECT), [1, 2, 1, 3, 4, 0, 0])
  t.equal(indexRecords(bytes, SEGMENT.BODY, 2).length, 0, 'another sequence number')
  t.equal(indexRecords(bytes, bytes.length + 1, 1).length, 0)
  let at: number = SEGMENT.BODY
  for (const [sound, length] of column(index, INDEXED.BYTES).entries()) {
    const counts = new Set<number>()
    for (const end = at + length; at < end; at++) {
      counts.add(indexRecords(bytes.subarray(0, at), SEGMENT.BODY, 1).length)
      bytes[at] ^= 1
      counts.add(indexRecords(bytes, SEGMENT.BODY, 1).length)
      bytes[at] ^= 1
    }
    t.same([...counts], [sound * INDEXED.WORDS], `record ${sound} cut or changed at any byte`)
  }
  t.equal(at, segmentEnd(bytes))
})
