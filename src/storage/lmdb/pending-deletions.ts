// Deletes the rows that dropped objects have left in the store. A row of Table.PendingDeletions names an id. The rows
// under that id are deleted a bounded number at a time, and that row last, so the work survives a restart.
// Rows in or behind a corrupt page stay until a repair, so that a deletion never stops the checkpoints.

import { RunIndex } from '../deltas/run-index.js'
import { firstAfter } from './environment.js'
import type { Environment } from './environment.js'
import { unlessPageIsCorrupt } from './lmdb-errors.js'
import { Table } from '../row.js'

/** The value of a row of Table.PendingDeletions. On disk, so frozen. */
export const enum DeletionKind {
  /** Rows in Metadata and Parts. */
  Object = 1,
  /** Rows in Blocks, Pages and Deltas. */
  Tree = 2,
}

export interface Reclaimed {
  /** Rows deleted, apart from those of Table.PendingDeletions. */
  readonly rows: number
  /** Ids that are gone altogether. */
  readonly ids: number
}

/** Deletes up to `rowsMax` rows of dropped objects. Call inside a write transaction of `environment`. */
export function reclaimSome(environment: Environment, rowsMax: number): Reclaimed {
  const retired = environment.tables[Table.PendingDeletions]
  let rowsLeft = rowsMax
  let ids = 0
  const runs = new RunIndex(environment)
  // An id without rows costs one step as well, so that a slice stays bounded.
  for (const key of Array.from(retired.getKeys({ limit: rowsMax }))) {
    const kind = retired.getBinary(key)?.[0]
    const tables =
      kind === DeletionKind.Object ? [Table.Parts, Table.Metadata] : [Table.Deltas, Table.Pages, Table.Blocks]
    for (const table of tables) rowsLeft -= deleteUnder(environment, runs, table, key, rowsLeft)
    if (rowsLeft <= 0) break
    retired.removeSync(key)
    ids++
  }
  runs.finish()
  return { rows: rowsMax - rowsLeft, ids }
}

function deleteUnder(environment: Environment, runs: RunIndex, table: Table, prefix: Buffer, rowsMax: number): number {
  if (rowsMax <= 0) return 0
  const rows = environment.tables[table]
  const keys: Buffer[] = []
  unlessPageIsCorrupt(() => {
    for (const key of rows.getKeys({ start: prefix, end: firstAfter(prefix), limit: rowsMax })) keys.push(key)
  })
  const remove = (key: Buffer): unknown => (table === Table.Deltas ? runs.write(key, undefined) : rows.removeSync(key))
  return keys.filter(key => unlessPageIsCorrupt(() => remove(key))).length
}
