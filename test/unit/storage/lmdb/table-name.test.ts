import t from 'tap'
import { Table, TABLE_COUNT } from '../../../../src/storage/row.js'
import { rowName, TABLE_NAMES } from '../../../../src/storage/lmdb/table-name.js'

t.test('every table has its own name, and messages use it', async t => {
  t.equal(new Set(TABLE_NAMES).size, TABLE_COUNT)
  t.equal(rowName(Table.PendingDeletions, Buffer.from([0, 255])), 'row 00ff of table retired')
  t.equal(rowName(Table.Server, Buffer.alloc(0)), 'row  of table meta')
})
