// The checksum that ends every row. It covers the row's table and key as well as its value, so that no row is mistaken
// for another. Before format 12 the checksum covered only the value, and such a row stays valid until it is written
// again.

import { crc32c, jsCrc32c } from '../../native/crc32c.js'
import type { Table } from '../row.js'

export const VALUE_CRC_BYTES = 4

/** What a row's checksum proves. */
export const enum Proof {
  Nothing,
  Value,
  ValueAndPlace,
}

/** Part of the on-disk format, so it must not change. PlaceChecksum() in native/src/storage/row_file.cc must match. */
function placeChecksum(table: Table, key: Buffer, from: number, to: number): number {
  return jsCrc32c(key, from, to) ^ Math.imul(table + 1, 0x9e3779b1)
}

/** Fills in the checksum in the last bytes of a value. */
export function sealValue(table: Table, key: Buffer, value: Buffer): void {
  const length = value.length - VALUE_CRC_BYTES
  value.writeInt32LE(crc32c(value, 0, length) ^ placeChecksum(table, key, 0, key.length), length)
}

/** @param value includes its checksum */
export function proofOf(table: Table, key: Buffer, value: Buffer): Proof {
  const length = value.length - VALUE_CRC_BYTES
  if (length < 0) return Proof.Nothing
  const place = value.readInt32LE(length) ^ crc32c(value, 0, length)
  return place === 0
    ? Proof.Value
    : place === placeChecksum(table, key, 0, key.length)
      ? Proof.ValueAndPlace
      : Proof.Nothing
}

/**
 * Whether the checksum after value[0, length) holds for key[keyFrom, keyTo). For short values, where a call of the
 * addon costs more than the sum.
 */
export function isShortRowIntact(
  table: Table,
  key: Buffer,
  keyFrom: number,
  keyTo: number,
  value: Buffer,
  length: number,
): boolean {
  const stored = value[length] | (value[length + 1] << 8) | (value[length + 2] << 16) | (value[length + 3] << 24)
  const place = stored ^ jsCrc32c(value, 0, length)
  return place === 0 || place === placeChecksum(table, key, keyFrom, keyTo)
}
