// Gathers records and their keys into one shared block after another.

import { copyIntoView, viewOf } from '../../base/copy-bytes.js'
import { LentImage, LMDB_OVERFLOW_HEADER_BYTES, LMDB_PAGE_BYTES } from '../row.js'
import {
  BLOCK_RECORDS_MAX,
  KEY_LIST,
  KEY_LIST_VERSION,
  LISTED_FLAG,
  LISTED_KEY,
  LISTED_KEY_BYTES_MAX,
  placeOf,
  RECORD_CRC_BYTES,
  recordChecksum,
  weightOf,
} from './block-format.js'
import { CELL_BYTES_MAX } from './cell-arena.js'

/** The checksum that the store adds to every row. */
const ROW_CRC_BYTES = 4

/** The longest row that takes so many pages of LMDB. */
export function bytesFilling(pages: number): number {
  return pages * LMDB_PAGE_BYTES - LMDB_OVERFLOW_HEADER_BYTES - ROW_CRC_BYTES
}

/** A key as the directory has it; one object is filled again and again. The name is bytes[nameAt, …). */
export class ListedKey {
  slot = 0
  typeCode = 0
  expireAtMs = 0
  fieldsExpireAtMs = 0
  bytes: Buffer = Buffer.alloc(0)
  nameAt = 0
  nameBytes = 0
}

export class BlockBuilder {
  /** Of the block being built; 0 while there is none. */
  block = 0
  serial = 0
  count = 0
  /** Of its keys together. */
  weight = 0
  readonly #records = Buffer.allocUnsafeSlow(CELL_BYTES_MAX)
  readonly #recordsView = viewOf(this.#records)
  #recordsEnd = 0
  readonly #list = Buffer.allocUnsafeSlow(CELL_BYTES_MAX)
  readonly #listView = viewOf(this.#list)
  #listEnd = 0
  #slot = 0

  begin(block: number, serial: number): void {
    this.block = block
    this.serial = serial
    this.count = this.weight = this.#recordsEnd = this.#slot = 0
    this.#listEnd = KEY_LIST.KEYS
  }

  /** @param bytesMax of either row */
  hasRoom(recordBytes: number, bytesMax: number): boolean {
    if (this.#recordsEnd + recordBytes + RECORD_CRC_BYTES > bytesMax || this.count === BLOCK_RECORDS_MAX) return false
    return this.#listEnd + LISTED_KEY_BYTES_MAX <= bytesMax
  }

  /** Returns the record's place. */
  add(key: ListedKey, source: Buffer, from: number, length: number): number {
    const offset = this.#recordsEnd
    const place = placeOf(this.count++, offset)
    copyIntoView(source, from, from + length, this.#records, this.#recordsView, offset)
    this.#recordsView.setInt32(offset + length, recordChecksum(this.#records, offset, length, this.serial, place), true)
    this.#recordsEnd = offset + length + RECORD_CRC_BYTES
    this.weight += weightOf(length, key.nameBytes)
    this.#addKey(key, length)
    return place
  }

  /** Ends the block. The rows are valid until the next one begins. */
  end(): { records: LentImage; list: LentImage } {
    this.#list[KEY_LIST.VERSION] = KEY_LIST_VERSION
    this.#listView.setInt32(KEY_LIST.SERIAL, this.serial)
    this.#listView.setUint16(KEY_LIST.COUNT, this.count)
    this.block = 0
    return {
      records: new LentImage(this.#records, 0, this.#recordsEnd),
      list: new LentImage(this.#list, 0, this.#listEnd),
    }
  }

  #addKey(key: ListedKey, recordBytes: number): void {
    const view = this.#listView
    const start = this.#listEnd
    let flags = key.typeCode
    let at = start + LISTED_KEY.REST
    if (key.slot !== this.#slot) {
      flags |= LISTED_FLAG.SLOT
      view.setUint32(at, (this.#slot = key.slot))
      at += 4
    }
    if (key.expireAtMs !== 0) {
      flags |= LISTED_FLAG.EXPIRES
      view.setFloat64(at, key.expireAtMs)
      at += 8
    }
    if (key.fieldsExpireAtMs !== 0) {
      flags |= LISTED_FLAG.FIELDS_EXPIRE
      view.setFloat64(at, key.fieldsExpireAtMs)
      at += 8
    }
    view.setUint8(start + LISTED_KEY.FLAGS, flags)
    view.setUint16(start + LISTED_KEY.RECORD_BYTES, recordBytes)
    view.setUint16(start + LISTED_KEY.NAME_BYTES, key.nameBytes)
    this.#listEnd = copyIntoView(key.bytes, key.nameAt, key.nameAt + key.nameBytes, this.#list, view, at)
  }
}
