// Where id allocation resumes when a store is opened.
//
// A store of version 1 may refer to ids at or above its saved counter: those allocated while its last checkpoint was
// being encoded. They can occur inside any record, so they are skipped wholesale rather than searched for.

import { Table } from '../row.js'
import type { Rows } from '../rows.js'
import { decodePosition, EMPTY_POSITION, POSITION, POSITION_KEY } from './store-position.js'

/** Far more than can be allocated during one checkpoint, and a negligible part of the 2^48 ids. */
const VERSION_1_GAP = 2 ** 30

/** An id above every id that the store holds or refers to. */
export function firstFreeId(store: Pick<Rows, 'read'>): number {
  const record = store.read(Table.Server, POSITION_KEY)
  if (record === undefined) return EMPTY_POSITION.nextId
  const { nextId } = decodePosition(record)
  return record.readUInt32BE(POSITION.VERSION) === 1 ? nextId + VERSION_1_GAP : nextId
}
