// The rows of Table.Deltas: where in the shared blocks the runs of each delta lie, and which runs have died. Frozen;
// see docs/format/pages.md.

import { CorruptionError } from '../../base/errors.js'
import { STORED_RECORD } from '../packed/block-format.js'
import { getU48, idKey } from '../row.js'

/** A row is a list of these. */
export const RUN = { BLOCK: 0, SERIAL: 4, PLACE: 8, STORED_BYTES: 12, BYTES: 14 } as const
/** Tree id and page number, in the table and in the key list of a block. */
export const RUN_KEY_BYTES = 10
/** No tree has this id. */
export const DEAD_RUNS_ID = 0
export const DEAD_RUNS_PREFIX = idKey(DEAD_RUNS_ID)

export interface StoredRun {
  readonly block: number
  readonly serial: number
  readonly place: number
  readonly storedBytes: number
  /** It is the record of a key rather than a run or a chunk. */
  readonly isKey?: boolean
}

export function listsDeadRuns(key: Buffer): boolean {
  return getU48(key, 0) === DEAD_RUNS_ID
}

/** The changes in the run at `at` of a list. Runs are not compressed. */
export function runBytesAt(list: Buffer, at: number): number {
  return list.readUInt16BE(at + RUN.STORED_BYTES) - STORED_RECORD.BODY
}

/** @throws CorruptionError */
export function runsOf(list: Buffer): StoredRun[] {
  if (list.length % RUN.BYTES !== 0) throw new CorruptionError('A list of runs is malformed.')
  const runs: StoredRun[] = []
  for (let at = 0; at < list.length; at += RUN.BYTES) {
    runs.push({
      block: list.readInt32BE(at + RUN.BLOCK),
      serial: list.readInt32BE(at + RUN.SERIAL),
      place: list.readInt32BE(at + RUN.PLACE),
      storedBytes: list.readUInt16BE(at + RUN.STORED_BYTES),
    })
  }
  return runs
}
