// Puts the delta of a page together: its stored runs, then those in memory. In directory versions 5 and 6 a delta is a
// "leaf delta": one row behind the key of the page. It is read as it is, and deleted at its page's next change.

import { CorruptionError } from '../../base/errors.js'
import type { RowRef } from '../cache/page-misses.js'
import { readRuns } from '../deltas/stored-delta.js'
import type { BlockSource } from '../deltas/stored-delta.js'
import { decodePageRow } from '../pages/page-row.js'
import { PAGE_KIND } from '../pages/page.js'
import { numberedKey, Table } from '../row.js'
import type { DeltaHolder } from './page-delta.js'

/** A delta at one moment. */
export interface DeltaState {
  readonly deltaBytes: number
  /** 0 for a leaf delta. */
  readonly deltaRuns: number
  readonly unstored: Buffer | undefined
}

const KEY_SUFFIX = Buffer.from([1])

export function hasLeafDelta(node: Omit<DeltaState, 'unstored'>): boolean {
  return node.deltaRuns === 0 && node.deltaBytes > 0
}

export function leafDeltaKey(treeId: number, pageNo: number): Buffer {
  return Buffer.concat([numberedKey(treeId, pageNo), KEY_SUFFIX])
}

/** The row to fetch for the stored part, if there is one. The runs of a list are fetched with it. */
export function deltaRow(
  treeId: number,
  pageNo: number,
  { deltaBytes, deltaRuns }: Omit<DeltaState, 'unstored'>,
  unstored: Buffer | undefined,
): RowRef | undefined {
  if (deltaBytes === (unstored?.length ?? 0)) return undefined
  if (deltaRuns === 0) return { table: Table.Pages, key: leafDeltaKey(treeId, pageNo) }
  return { table: Table.Deltas, key: numberedKey(treeId, pageNo) }
}

/** Undefined without a delta. @throws what Rows.read() does */
export function readDelta(node: DeltaHolder, state: DeltaState, source: BlockSource): Buffer | undefined {
  const { deltaBytes, unstored } = state
  const row = deltaRow(node.tree.id, node.pageNo, state, unstored)
  if (row === undefined) return unstored
  const value = source.read(row.table, row.key)
  if (row.table === Table.Pages) {
    const what = `the delta of ${node.what}`
    const changes = decodePageRow(value, PAGE_KIND.delta, 0, what)
    if (changes.length === deltaBytes) return changes
    throw new CorruptionError(`${what} has ${changes.length} bytes where ${deltaBytes} are expected`)
  }
  const stored = readRuns(source, value, deltaBytes - (unstored?.length ?? 0), node.what)
  return unstored === undefined ? stored : Buffer.concat([stored, unstored])
}
