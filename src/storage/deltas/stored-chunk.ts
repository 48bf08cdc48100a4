// How a chunk of stream entries is found in the store. A chunk is one record of a shared block, and Table.Deltas lists
// it like the only run of page 0 of a tree. No tree has a page 0, and chunks take their ids from the counter of trees.

import { CorruptionError } from '../../base/errors.js'
import type { RowRef } from '../cache/page-misses.js'
import { numberedKey, Table } from '../row.js'
import { RUN, RUN_KEY_BYTES, runsOf } from './run-list.js'
import { readRun } from './stored-delta.js'
import type { BlockSource } from './stored-delta.js'

export const NO_CHUNK = 0
/** The rows that a check counts for the id of a chunk. */
export const CHUNK_ROWS = Object.freeze({ pages: 0, blocks: 0, deltas: 1 })

export function chunkKey(id: number): Buffer {
  return numberedKey(id, 0)
}

export function isChunkKey(key: Buffer): boolean {
  return key.readInt32BE(RUN_KEY_BYTES - 4) === 0
}

/** Fetching this row also fetches the chunk. */
export function chunkRow(id: number): RowRef {
  return { table: Table.Deltas, key: chunkKey(id), from: undefined, bytes: RUN.BYTES }
}

/** Valid until the next record of any block is read. @throws PageMiss, CorruptionError */
export function readChunk(source: BlockSource, id: number): Buffer {
  const list = source.read(Table.Deltas, chunkKey(id), 'borrowed', RUN.BYTES)
  if (list?.length !== RUN.BYTES) throw new CorruptionError(`chunk ${id} is missing`)
  return readRun(source, runsOf(list)[0])
}
