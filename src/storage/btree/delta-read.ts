// Puts the delta of a page together: its stored runs, then those in memory.

import type { RowRef } from '../cache/page-misses.js'
import { readRuns } from '../deltas/stored-delta.js'
import type { BlockSource } from '../deltas/stored-delta.js'
import { numberedKey, Table } from '../row.js'
import { decodeLeafDelta, leafDeltaKey } from './leaf-delta.js'
import type { DeltaHolder } from './page-delta.js'

/** A delta at one moment. */
export interface DeltaState {
  readonly deltaBytes: number
  /** 0 for a leaf delta. */
  readonly deltaRuns: number
  readonly unstored: Buffer | undefined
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
  if (row.table === Table.Pages) return decodeLeafDelta(node, value, deltaBytes)
  const stored = readRuns(source, value, deltaBytes - (unstored?.length ?? 0), node.what)
  return unstored === undefined ? stored : Buffer.concat([stored, unstored])
}
