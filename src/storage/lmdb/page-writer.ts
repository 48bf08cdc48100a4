// Writes the table of pages, and stops compressing while that saves no space, as with encrypted or compressed payloads.
// Readers need not know: lmdb tells the two forms apart by the first byte.

import type { Database } from 'lmdb'
import { LMDB_OVERFLOW_HEADER_BYTES, Table } from '../row.js'
import type { Environment } from './environment.js'
import { TABLE_NAMES } from './table-name.js'

/** A value that begins with this byte or a higher one is taken for a compressed one. */
export const COMPRESSED_MARK = 250
/** Values of one LMDB page up to this many save space only by whole pages. Others are always compressed. */
const PAGES_MAX = 4
/** Failures in a row before pages are skipped, and how many are skipped between two further attempts. */
const FAILURES_MIN = 8
const SKIPPED_PAGES = 12

export class PageWriter {
  readonly #compressed: Database<Buffer, Buffer>
  readonly #plain: Database<Buffer, Buffer>
  readonly #pageBytes: number
  #failures = 0
  #skipsLeft = 0

  constructor({ root, tables, pageBytes }: Environment) {
    this.#pageBytes = pageBytes
    this.#compressed = tables[Table.Pages]
    this.#plain = root.openDB(TABLE_NAMES[Table.Pages], { encoding: 'binary', keyEncoding: 'binary' })
  }

  /** Call inside a write transaction. */
  put(key: Buffer, value: Buffer): void {
    const pages = value.length / this.#pageBytes
    const maySkip = pages >= 1 && pages < PAGES_MAX && value[0] < COMPRESSED_MARK
    if (maySkip && this.#skipsLeft > 0) {
      this.#skipsLeft--
      this.#plain.putSync(key, value)
      return
    }
    this.#compressed.putSync(key, value)
    if (!maySkip) return
    const storedBytes = this.#plain.getBinaryFast(key)?.length ?? 0
    this.#failures = this.#pagesFor(storedBytes) < this.#pagesFor(value.length) ? 0 : this.#failures + 1
    if (this.#failures >= FAILURES_MIN) this.#skipsLeft = SKIPPED_PAGES
  }

  #pagesFor(bytes: number): number {
    return Math.ceil((bytes + LMDB_OVERFLOW_HEADER_BYTES) / this.#pageBytes)
  }
}
