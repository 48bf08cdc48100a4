// Chooses how many bytes of entries a stream puts into a page, so that the compressed page fills whole pages of LMDB.
// See docs/internals/storage.md#filled-pages.

import { compressedBytesMax, compressRow } from '../../native/row-codec.js'
import type { Compression } from '../../native/row-codec.js'
import { INLINE_VALUE_BYTES_MAX, LMDB_PAGE_BYTES } from '../row.js'
import { bodyBytesFilling } from './page-row.js'

/** Four pages of LMDB: large enough for LZ4 to find the repetition, small enough to copy when an entry is deleted. */
export const WIRE_BODY_BYTES_MAX = bodyBytesFilling(4)
/** A page grows from this size until it fills the pages of LMDB that it has begun. zstd gains more from a long one. */
const BASE_BYTES: Readonly<Record<Compression, number>> = { lz4: WIRE_BODY_BYTES_MAX, zstd: bodyBytesFilling(6) }
export const FILLED_BYTES_MAX = 2 * BASE_BYTES.zstd
/** What a row takes in LMDB beside its body. */
const ROW_BYTES = LMDB_PAGE_BYTES - bodyBytesFilling(1)
/** A page that exceeds its last page of LMDB takes another, so it stays below by this share, plus its usual error. */
const MARGIN_MIN = 0.005
const MARGIN_MAX = 0.1
const ERRORS_IN_MARGIN = 2.5
const FIRST_ERROR = 0.01
const FIRST_MARGIN = MARGIN_MIN + ERRORS_IN_MARGIN * FIRST_ERROR
/** The weight of a new sample in the averages. */
const WEIGHT = 1 / 4
/** The first samples are close together, and later ones are this many pages apart. */
const INTERVAL_MAX = 32
/** A shorter page compresses worse than a full one. */
const SAMPLE_BYTES_MIN = BASE_BYTES.lz4 / 2

const scratch = Buffer.allocUnsafeSlow(compressedBytesMax(FILLED_BYTES_MAX))

/** What a body of up to FILLED_BYTES_MAX takes when it is compressed. */
export function compressedBytesOf(body: Buffer, compression: Compression): number {
  return Math.min(compressRow(body, compression, scratch) || Infinity, body.length)
}

/** The largest body for entries that compress to this share of their size. */
export function filledBytes(ratio: number, compression: Compression, margin = FIRST_MARGIN): number {
  const base = BASE_BYTES[compression]
  // A short value shares its page of LMDB.
  if (base * ratio <= INLINE_VALUE_BYTES_MAX) return base
  const pages = Math.ceil((base * ratio + ROW_BYTES) / LMDB_PAGE_BYTES)
  const filled = Math.min(Math.floor((bodyBytesFilling(pages) / ratio) * (1 - margin)), FILLED_BYTES_MAX)
  // A body that fits without compression needs no margin.
  return Math.max(filled, Math.min(bodyBytesFilling(pages), base))
}

interface FillingPage {
  readonly bodyBytes: number
  peekBody(): Buffer
}

/** Of one stream, while that is in memory. */
export class PageFill {
  bodyBytesMax: number
  #ratio = NaN
  #error = FIRST_ERROR
  #sampledBytes = 0
  #interval = 0
  #skipsLeft = 0

  constructor(readonly compression: Compression) {
    this.bodyBytesMax = BASE_BYTES[compression]
  }

  /** Whether `bytes` more belong into the page. A full page may be measured, which can make room in it. */
  takes(page: FillingPage, bytes: number): boolean {
    if (page.bodyBytes + bytes > this.bodyBytesMax) this.#sample(page)
    return page.bodyBytes + bytes <= this.bodyBytesMax
  }

  #sample(page: FillingPage): void {
    const { bodyBytes } = page
    if (bodyBytes < SAMPLE_BYTES_MIN || bodyBytes > FILLED_BYTES_MAX || this.#skipsLeft-- > 0) return
    const ratio = compressedBytesOf(page.peekBody(), this.compression) / bodyBytes
    // The ratio depends on the size, so a page of quite another size starts the average anew.
    if (Math.abs(bodyBytes - this.#sampledBytes) > bodyBytes / 8) this.#ratio = ratio
    else {
      this.#error += (Math.abs(ratio / this.#ratio - 1) - this.#error) * WEIGHT
      this.#ratio += (ratio - this.#ratio) * WEIGHT
    }
    this.#sampledBytes = bodyBytes
    const margin = Math.min(MARGIN_MIN + ERRORS_IN_MARGIN * this.#error, MARGIN_MAX)
    this.bodyBytesMax = filledBytes(this.#ratio, this.compression, margin)
    this.#skipsLeft = this.#interval = Math.min(this.#interval + 1, INTERVAL_MAX)
  }
}
