// The store's own row in Table.Server: what the last checkpoint represents. Written in the checkpoint's transaction.
// Drawn in docs/format/store.md.

import { CorruptionError, UsageError } from '../../base/errors.js'
import { getU48, putU48 } from '../row.js'
import type { History } from '../wal/history.js'

/** Only a position inside a record has this version, so earlier releases can open every other store. */
export const STORE_VERSION = 3
const BETWEEN_RECORDS_VERSION = 2
export const POSITION_KEY = Buffer.from('store')
/** Offsets in the row; version 1 ends at HISTORY. On disk, so frozen. Big-endian, as all numbers in the store. */
export const POSITION = { VERSION: 0, SEQUENCE: 4, NEXT_ID: 10, CHECKPOINTS: 16, HISTORY: 22, EPOCHS: 42 } as const
export const STORED_EPOCH = { NUMBER: 0, ID: 4, FIRST: 12, BYTES: 18 } as const
/** Version 3 ends with StorePosition.effect. */
const EFFECT_BYTES = 4

export interface StorePosition {
  /** Sequence number of the first journal record that the checkpoint does not contain. */
  readonly sequence: number
  /**
   * Present if replay took the checkpoint inside that record. It contains the effects before this index, and may
   * contain some steps of this one. Only replay may use such a store, since it holds part of an atomic change.
   */
  readonly effect?: number | undefined
  /** The next id for an object or a tree; every id in the store is lower. */
  readonly nextId: number
  /** Checkpoints in the life of the data directory, this one included. */
  readonly checkpoints: number
  /** Absent in a new, repaired or version 1 store. */
  readonly history?: History
}

export type JournalPosition = Pick<StorePosition, 'sequence' | 'effect'>

export const EMPTY_POSITION: StorePosition = { sequence: 1, nextId: 1, checkpoints: 0 }

export function encodePosition(position: StorePosition): Buffer {
  const { history = [], effect } = position
  const epochsEnd = POSITION.EPOCHS + history.length * STORED_EPOCH.BYTES
  const bytes = Buffer.alloc(effect === undefined ? epochsEnd : epochsEnd + EFFECT_BYTES)
  bytes.writeUInt32BE(effect === undefined ? BETWEEN_RECORDS_VERSION : STORE_VERSION, POSITION.VERSION)
  if (effect !== undefined) bytes.writeUInt32BE(effect, epochsEnd)
  putU48(bytes, POSITION.SEQUENCE, position.sequence)
  putU48(bytes, POSITION.NEXT_ID, position.nextId)
  putU48(bytes, POSITION.CHECKPOINTS, position.checkpoints)
  if (history.length > 0) bytes.write(history[0].historyId, POSITION.HISTORY, 'hex')
  for (const [i, { number, id, first }] of history.entries()) {
    const at = POSITION.EPOCHS + i * STORED_EPOCH.BYTES
    bytes.writeUInt32BE(number, at + STORED_EPOCH.NUMBER)
    bytes.write(id, at + STORED_EPOCH.ID, 'hex')
    putU48(bytes, at + STORED_EPOCH.FIRST, first)
  }
  return bytes
}

/** @throws UsageError for a version we do not know; CorruptionError when it makes no sense */
export function decodePosition(bytes: Buffer): StorePosition {
  const version = bytes.length >= 4 ? bytes.readUInt32BE(POSITION.VERSION) : 0
  if (version < 1 || version > STORE_VERSION) {
    throw new UsageError(`The store has format version ${version}; this program reads versions 1 to ${STORE_VERSION}.`)
  }
  const epochsEnd = version > BETWEEN_RECORDS_VERSION ? bytes.length - EFFECT_BYTES : bytes.length
  const epochs = (epochsEnd - POSITION.EPOCHS) / STORED_EPOCH.BYTES
  const complete = version === 1 ? bytes.length === POSITION.HISTORY : epochs >= 0 && Number.isInteger(epochs)
  if (!complete) throw new CorruptionError('The row "store" of table meta is cut short.')
  return {
    sequence: getU48(bytes, POSITION.SEQUENCE),
    nextId: getU48(bytes, POSITION.NEXT_ID),
    checkpoints: getU48(bytes, POSITION.CHECKPOINTS),
    ...(epochsEnd < bytes.length && { effect: bytes.readUInt32BE(epochsEnd) }),
    ...(epochs > 0 && { history: decodeHistory(bytes, epochs) }),
  }
}

function decodeHistory(bytes: Buffer, epochs: number): History {
  const historyId = bytes.toString('hex', POSITION.HISTORY, POSITION.EPOCHS)
  return Array.from({ length: epochs }, (_, i) => {
    const epoch = bytes.subarray(POSITION.EPOCHS + i * STORED_EPOCH.BYTES)
    return {
      historyId,
      number: epoch.readUInt32BE(STORED_EPOCH.NUMBER),
      id: epoch.toString('hex', STORED_EPOCH.ID, STORED_EPOCH.FIRST),
      first: getU48(epoch, STORED_EPOCH.FIRST),
    }
  })
}
