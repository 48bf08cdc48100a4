import { readFileSync } from 'node:fs'
import t from 'tap'
import { CLAIMED, CLAIMED_ENTRY, DELIVERED } from '../../../src/commands/stream/groups/outcomes.js'
import { RECORD } from '../../../src/native/journal-write.js'
import { EFFECT, recordBytesAt } from '../../../src/storage/wal/journal-record.js'
import { RecordReader } from '../../../src/storage/wal/record-reader.js'
import { SEGMENT, SEGMENT_MAGIC, SEGMENT_VERSION } from '../../../src/storage/wal/journal-segment.js'
import { RUN } from '../../../src/storage/deltas/run-list.js'
import { DeletionKind } from '../../../src/storage/lmdb/pending-deletions.js'
import { decodePosition, encodePosition, POSITION, STORED_EPOCH } from '../../../src/storage/lmdb/store-position.js'
import { SYNC_MARK, SYNC_MARK_MAGIC, SYNC_MARK_VERSION } from '../../../src/storage/wal/sync-mark.js'
import { KEY_LIST, LISTED_KEY, STORED_RECORD } from '../../../src/storage/packed/block-format.js'
import { BLOCK_ENTRY } from '../../../src/storage/packed/block-group.js'
import { SUMMARY } from '../../../src/storage/packed/block-table.js'
import { SECTION } from '../../../src/types/queue/packed/section.js'
import {
  CONSUMER,
  GROUP,
  HEADER,
  INDEX,
  NODE,
  PACKED_PRODUCER,
  SEALED,
  WINDOW,
} from '../../../src/types/stream/packed/layout.js'
import { COLUMN } from '../../../src/types/stream/packed/number-table.js'
import { MARK, MEMBERSHIP } from '../../../src/types/queue/prefix/membership.js'
import { TABLE_NAMES } from '../../../src/storage/lmdb/table-name.js'

/** The rows of the table under a heading, as arrays of cells. */
function tableUnder(page: string, heading: string): string[][] {
  const text = readFileSync(new URL(`../../../docs/format/${page}`, import.meta.url), 'utf8')
  const section = text.split(/^## /m).find(part => part.startsWith(`${heading}\n`)) ?? ''
  const rows = section.split('\n').filter(line => line.startsWith('|'))
  return rows.slice(2).map(line =>
    line
      .split('|')
      .slice(1, -1)
      .map(cell => cell.trim()),
  )
}

/** The bytes of the example under a heading: hexadecimal pairs on each line, up to two spaces. */
function exampleUnder(page: string, heading: string): Buffer {
  const text = readFileSync(new URL(`../../../docs/format/${page}`, import.meta.url), 'utf8')
  const section = text.split(/^## /m).find(part => part.startsWith(`${heading}\n`)) ?? ''
  const lines = (section.split('```')[1] ?? '').split('\n')
  return Buffer.from(lines.map(line => line.split('  ')[0].replaceAll(' ', '')).join(''), 'hex')
}

function offsets(page: string, heading: string): Record<string, number> {
  const rows = tableUnder(page, heading)
  for (const [i, [offset, size, name]] of rows.entries()) {
    if (i + 1 < rows.length)
      t.equal(Number(offset) + Number(size), Number(rows[i + 1][0]), `${heading}: ${name} is followed`)
  }
  return Object.fromEntries(rows.map(([offset, , name]) => [name, Number(offset)]))
}

t.test('the drawings of the journal are those the code uses', async t => {
  t.same(offsets('journal.md', 'Segment'), SEGMENT)
  t.same(offsets('journal.md', 'Record'), RECORD)
  t.same(offsets('journal.md', 'Effect'), EFFECT)
  t.same(offsets('journal.md', 'XDELIVERED'), DELIVERED)
  t.same(offsets('journal.md', 'XCLAIMED'), CLAIMED)
  t.same(offsets('journal.md', 'Claimed entry'), CLAIMED_ENTRY)
  const [magic, version] = tableUnder('journal.md', 'Segment')
  t.equal(magic[3], `\`${SEGMENT_MAGIC}\``)
  t.equal(Number(version[3]), SEGMENT_VERSION)
  t.same(offsets('journal.md', 'The file SYNCED'), SYNC_MARK)
  const [markMagic, markVersion] = tableUnder('journal.md', 'The file SYNCED')
  t.equal(markMagic[3], `\`${SYNC_MARK_MAGIC}\``)
  t.equal(Number(markVersion[3]), SYNC_MARK_VERSION)
})

t.test('the drawings of packed records are those the code uses', async t => {
  const drawings = {
    'Stored record': STORED_RECORD,
    'Key list': KEY_LIST,
    'Listed key': LISTED_KEY,
    'Block group': BLOCK_ENTRY,
    Summary: SUMMARY,
    Stream: HEADER,
    'Sealed section': SEALED,
    Column: COLUMN,
    'Index item': INDEX,
    'Logical node': NODE,
    'Idempotence window': WINDOW,
    Producer: PACKED_PRODUCER,
    Group: GROUP,
    Consumer: CONSUMER,
  }
  for (const [heading, layout] of Object.entries(drawings)) t.strictSame(offsets('packed.md', heading), layout, heading)
  t.strictSame(offsets('pages.md', 'Runs'), RUN)
})

t.test('the drawings of prefixes are those the code uses', async t => {
  for (const [heading, layout] of Object.entries({ Membership: MEMBERSHIP, Mark: MARK, 'Policy section': SECTION })) {
    t.strictSame(offsets('prefixes.md', heading), layout, heading)
  }
})

t.test('the example of a record is one', async t => {
  const bytes = exampleUnder('journal.md', 'Worked example')
  t.equal(recordBytesAt(bytes, 0), bytes.length)
  const reader = new RecordReader(bytes)
  t.same(reader.nextRecord() && reader.record(), {
    version: 2,
    sequence: 1,
    nowMs: 1_700_000_000_000,
    effects: [{ database: 2, bytes: Buffer.from('*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n') }],
  })
})

t.test('the tables of the store are those the code uses', async t => {
  t.same(
    tableUnder('store.md', 'Tables').map(([number, name]) => [Number(number), name]),
    [...TABLE_NAMES.entries()],
  )
  t.same(offsets('store.md', 'The record `store` of meta'), POSITION)
  t.same(offsets('store.md', 'Epoch'), STORED_EPOCH)
  t.same(
    tableUnder('store.md', 'Retired records').map(([value, name]) => [Number(value), name]),
    [
      [DeletionKind.Object, 'Object'],
      [DeletionKind.Tree, 'Tree'],
    ],
  )
})

t.test('the example of the row store is one', async t => {
  const bytes = exampleUnder('store.md', 'The record `store` of meta')
  const history = [{ historyId: 'ab'.repeat(20), number: 1, id: 'cd'.repeat(8), first: 1 }]
  const position = { sequence: 1001, nextId: 42, checkpoints: 3, history }
  t.same(decodePosition(bytes), position)
  t.same(encodePosition(position), bytes)
  t.throws(() => decodePosition(Buffer.from([0, 0, 0, 9])), /has format version 9; this program reads versions 1 to 3/)
})
