// Gathers records and their keys into one shared block after another.

import { assert } from '../../base/assert.js'
import { copyIntoView, viewOf } from '../../base/copy-bytes.js'
import { CODE_BYTES, ENCODING_SLACK_BYTES, huffmanEncode } from '../../native/huffman.js'
import { BorrowedImage, LMDB_OVERFLOW_HEADER_BYTES, LMDB_PAGE_BYTES } from '../row.js'
import { BlockCode } from './block-code.js'
import {
  BLOCK_RECORDS_MAX,
  KEY_LIST,
  KEY_LIST_VERSION,
  LISTED_CHUNKS,
  LISTED_FLAG,
  LISTED_KEY,
  LISTED_KEY_BYTES_MAX,
  placeOf,
  recordChecksum,
  STORED_RECORD,
  StoredWork,
  weightOf,
  WORK_FLAGS,
} from './block-format.js'
import { CELL_BYTES_MAX } from './cell-arena.js'

/** The checksum that the store adds to every row. */
const ROW_CRC_BYTES = 4
const ENCODED_BYTES_MIN = 32
export const NO_ROOM = -1

/** The longest row that takes so many pages of LMDB. */
export function bytesFilling(pages: number): number {
  return pages * LMDB_PAGE_BYTES - LMDB_OVERFLOW_HEADER_BYTES - ROW_CRC_BYTES
}

/** A key as the directory has it; one object is filled again and again. The name is bytes[nameAt, …). */
export class ListedKey {
  generation = 0
  typeCode = 0
  work = StoredWork.Unknown
  hasChunks = false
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
  /** Of the last record. */
  storedBytes = 0
  readonly #code = new BlockCode()
  readonly #compresses: boolean
  /** A record is encoded before it is known to fit. */
  readonly #records = Buffer.allocUnsafeSlow(2 * CELL_BYTES_MAX + CODE_BYTES + ENCODING_SLACK_BYTES)
  readonly #recordsView = viewOf(this.#records)
  #recordsEnd = 0
  readonly #list = Buffer.allocUnsafeSlow(CELL_BYTES_MAX)
  readonly #listView = viewOf(this.#list)
  #listEnd = 0
  #generation = 0

  constructor(compresses = true) {
    this.#compresses = compresses
  }

  begin(block: number, serial: number): void {
    assert(this.block === 0, 'one block is built at a time')
    this.block = block
    this.serial = serial
    this.count = this.weight = this.#generation = 0
    this.#code.writeTo(this.#records)
    this.#recordsEnd = CODE_BYTES
    this.#listEnd = KEY_LIST.KEYS
  }

  /**
   * Returns the record's place, or NO_ROOM. The first record always has room.
   * @param bytesMax of either row
   */
  add(key: ListedKey, source: Buffer, from: number, length: number, bytesMax: number): number {
    const offset = this.#recordsEnd
    const bodyAt = offset + STORED_RECORD.BODY
    const isWorthIt = this.#code.isUseful && length >= ENCODED_BYTES_MIN
    const encoded = isWorthIt ? huffmanEncode(source, from, from + length, this.#records, bodyAt) : 0
    const end = bodyAt + (encoded > 0 ? encoded : length)
    const isFull = end > bytesMax || this.count === BLOCK_RECORDS_MAX || this.#listEnd + LISTED_KEY_BYTES_MAX > bytesMax
    if (isFull && this.count > 0) return NO_ROOM
    const view = this.#recordsView
    if (encoded <= 0) copyIntoView(source, from, from + length, this.#records, view, bodyAt)
    const place = placeOf(this.count++, offset)
    view.setInt32(offset + STORED_RECORD.CHECKSUM, recordChecksum(source, from, length, this.serial, place))
    view.setUint16(offset + STORED_RECORD.LENGTH, length)
    if (this.#compresses) this.#code.sample(source, from, from + length)
    this.#recordsEnd = end
    this.storedBytes = end - offset
    this.weight += weightOf(this.storedBytes, key.nameBytes)
    this.#addKey(key)
    return place
  }

  /** Fills the block with zeros, to one page or else to `bytesMax`. Returns their number. */
  pad(bytesMax: number): number {
    const end = this.#recordsEnd
    const bytes = end <= bytesFilling(1) ? Math.min(bytesFilling(1), bytesMax) : bytesMax
    if (end >= bytes) return 0
    this.#records.fill(0, end, bytes)
    this.#recordsEnd = bytes
    return bytes - end
  }

  /** Ends the block. The rows are valid until the next one begins. */
  end(): { records: BorrowedImage; list: BorrowedImage } {
    assert(this.count > 0, 'a block has records')
    this.#list[KEY_LIST.VERSION] = KEY_LIST_VERSION
    this.#listView.setInt32(KEY_LIST.SERIAL, this.serial)
    this.#listView.setUint16(KEY_LIST.COUNT, this.count)
    this.block = 0
    return {
      records: new BorrowedImage(this.#records, 0, this.#recordsEnd),
      list: new BorrowedImage(this.#list, 0, this.#listEnd),
    }
  }

  #addKey(key: ListedKey): void {
    const view = this.#listView
    const start = this.#listEnd
    let flags = key.typeCode | WORK_FLAGS[key.work]
    let at = start + LISTED_KEY.REST
    if (key.generation !== this.#generation) {
      flags |= LISTED_FLAG.GENERATION
      view.setUint32(at, (this.#generation = key.generation))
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
    view.setUint16(start + LISTED_KEY.STORED_BYTES, this.storedBytes)
    view.setUint16(start + LISTED_KEY.NAME_BYTES, key.hasChunks ? key.nameBytes | LISTED_CHUNKS : key.nameBytes)
    this.#listEnd = copyIntoView(key.bytes, key.nameAt, key.nameAt + key.nameBytes, this.#list, view, at)
  }
}
