// Reads the runs of a delta from the shared blocks.

import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import type { Environment } from '../lmdb/environment.js'
import { blockKey, decodeRecord, indexIn, lostRecord, STORED_RECORD } from '../packed/block-format.js'
import type { BlockTable } from '../packed/block-table.js'
import { Table } from '../row.js'
import { listsDeadRuns, runsOf } from './run-list.js'
import type { StoredRun } from './run-list.js'

export interface BlockSource {
  /** `mode` and `bytes` are hints, as for Rows.read(). */
  read(table: Table, key: Buffer, mode?: 'borrowed', bytes?: number): Buffer | undefined
  /** Without it, a run is taken out of its whole block. */
  readRecord?(stored: StoredRun): Buffer
}

/**
 * The first `bytes` of a delta. Its list may have more runs, which a checkpoint has stored a moment ago.
 * @param what names the page
 * @throws CorruptionError
 */
export function readRuns(source: BlockSource, list: Buffer | undefined, bytes: number, what: string): Buffer {
  const changes = Buffer.allocUnsafe(bytes)
  let length = 0
  for (const run of list === undefined ? [] : runsOf(list)) {
    if (length + run.storedBytes - STORED_RECORD.BODY > bytes) break
    length += readRun(source, run).copy(changes, length)
  }
  if (length === bytes) return changes
  throw new CorruptionError(`the delta of ${what} has ${length} bytes where ${bytes} are expected`)
}

/** Valid until the next record of any block is read. @throws CorruptionError */
export function readRun(source: BlockSource, run: StoredRun): Buffer {
  if (source.readRecord !== undefined) return source.readRecord(run)
  const { block, serial, place, storedBytes } = run
  const record = decodeRecord(source.read(Table.Records, blockKey(block)), serial, place, storedBytes)
  if (record === undefined) throw lostRecord(block, place)
  return record
}

/** All deltas whose lists can be read. `isHeld`: `table` counts all its runs as live. */
export function* storedDeltas(
  environment: Environment,
  table: BlockTable,
): Generator<{ key: Buffer; runs: StoredRun[]; isHeld: boolean }> {
  for (const key of environment.keys(Table.Deltas)) {
    const runs = listsDeadRuns(key) ? [] : unlessCorrupt(() => runsOf(environment.read(Table.Deltas, key)!), [])
    const isHeld = runs.every(({ block, serial, place }) => table.holdsRun(block, serial, indexIn(place)))
    if (runs.length > 0) yield { key, runs, isHeld }
  }
}
