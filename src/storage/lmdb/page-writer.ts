// Writes the table of pages, and stops trying LZ4 while that saves no space, as with encrypted or compressed payloads.
// Readers need not know: the first byte of a row tells the forms apart.

import type { Database } from 'lmdb'
import { discardMemory } from '../../native/memory-room.js'
import { compressedBytesMax, compressionOf, compressRow } from '../../native/row-codec.js'
import type { Compression } from '../../native/row-codec.js'
import { occupiedBytes, Table } from '../row.js'
import type { Environment } from './environment.js'

/** A shorter row gains too little. */
const COMPRESSED_BYTES_MIN = 1000
/** Values of one LMDB page up to this many save space only by whole pages. Longer ones are always tried. */
const PAGES_MAX = 4
/** Failures in a row before pages are skipped, and how many are skipped between two further attempts. */
const FAILURES_MIN = 8
const SKIPPED_PAGES = 12
/** A longer row is compressed into memory of its own. */
const KEPT_BYTES = 2 << 20

export class PageWriter {
  readonly #table: Database<Buffer, Buffer>
  readonly #pageBytes: number
  #kept: Buffer | undefined
  #failures = 0
  #skipsLeft = 0

  constructor({ tables, pageBytes }: Environment) {
    this.#pageBytes = pageBytes
    this.#table = tables[Table.Pages]
  }

  /** Call inside a write transaction. @param value includes its checksum */
  put(key: Buffer, value: Buffer, compression: Compression = 'lz4'): void {
    const mayStayPlain = compressionOf(value) === undefined
    const pages = value.length / this.#pageBytes
    const maySkip = mayStayPlain && compression === 'lz4' && pages >= 1 && pages < PAGES_MAX
    if ((mayStayPlain && value.length < COMPRESSED_BYTES_MIN) || (maySkip && this.#takeSkip())) {
      return void this.#table.putSync(key, value)
    }
    const roomBytes = compressedBytesMax(value.length)
    const target =
      roomBytes > KEPT_BYTES ? Buffer.allocUnsafeSlow(roomBytes) : (this.#kept ??= Buffer.allocUnsafeSlow(KEPT_BYTES))
    const storedBytes = compressRow(value, compression, target)
    if (storedBytes === 0) throw new Error('there is no memory to compress a page')
    const saves = occupiedBytes(storedBytes, this.#pageBytes) < occupiedBytes(value.length, this.#pageBytes)
    this.#table.putSync(key, saves || !mayStayPlain ? target.subarray(0, storedBytes) : value)
    if (target !== this.#kept) discardMemory(target)
    if (!maySkip) return
    this.#failures = saves ? 0 : this.#failures + 1
    if (this.#failures >= FAILURES_MIN) this.#skipsLeft = SKIPPED_PAGES
  }

  #takeSkip(): boolean {
    if (this.#skipsLeft === 0) return false
    this.#skipsLeft--
    return true
  }
}
