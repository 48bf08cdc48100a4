// A write batch: rows on their way from the main thread to the checkpoint thread. It is never stored.
//
// Batches lie in shared memory and are reused. Transferring an ArrayBuffer would detach it, and from then on V8 checks
// every typed array for that at each access. Only a batch whose first row needs more memory is transferred, because V8
// does not count shared memory and would be slow to free it.
//
// offset  size  field
//      0     1  table
//      1     1  0 to put the row, 1 to delete it, 2 to put a page with zstd
//      2     2  key bytes
//      4     4  value bytes, room for the checksum included
//      8     .  key, then value
//
// An empty value in Table.Directory is no row: it asks the thread to renew the separator that its key names.

import type { Compression } from '../../native/row-codec.js'
import { VALUE_CRC_BYTES } from '../lmdb/row-checksum.js'
import { BorrowedImage } from '../row.js'
import type { RowImage, Table } from '../row.js'

const BATCH = { TABLE: 0, ACTION: 1, KEY_BYTES: 2, VALUE_BYTES: 4, BODY: 8 } as const
const ACTION = { PUT: 0, DELETE: 1, PUT_ZSTD: 2 } as const
export const BATCH_BYTES = 1 << 20
const FILLED_BYTES_MIN = 128
const NO_MEMORY = new SharedArrayBuffer(0)

/** Shared memory of BATCH_BYTES, or longer and not shared. */
export type BatchMemory = SharedArrayBuffer | ArrayBuffer

export interface Batch {
  readonly bytes: BatchMemory
  readonly used: number
}

export class BatchBuilder {
  readonly #spare: () => SharedArrayBuffer | undefined
  #bytes: Buffer | undefined
  used = 0

  /** @param spare gives the memory of a written batch, since fresh memory costs a fault for each page */
  constructor(spare: () => SharedArrayBuffer | undefined = () => undefined) {
    this.#spare = spare
  }

  /** True when a row of that size would need a new batch. */
  isFullFor(keyBytes: number, valueBytes: number): boolean {
    return this.used > 0 && this.used + BATCH.BODY + keyBytes + valueBytes + VALUE_CRC_BYTES > BATCH_BYTES
  }

  /** Adds a row; `value` undefined deletes it. The first row of a batch may be of any size. */
  add(table: Table, key: Buffer, value: RowImage | undefined, compression?: Compression): void {
    const valueBytes = value === undefined ? 0 : value.length + VALUE_CRC_BYTES
    this.#bytes ??= this.#memory(BATCH.BODY + key.length + valueBytes)
    const bytes = this.#bytes
    const at = this.used
    bytes[at + BATCH.TABLE] = table
    bytes[at + BATCH.ACTION] =
      value === undefined ? ACTION.DELETE : compression === 'zstd' ? ACTION.PUT_ZSTD : ACTION.PUT
    bytes.writeUInt16LE(key.length, at + BATCH.KEY_BYTES)
    bytes.writeUInt32LE(valueBytes, at + BATCH.VALUE_BYTES)
    const valueAt = put(key, bytes, at + BATCH.BODY)
    if (value instanceof BorrowedImage) put(value.body(), bytes, put(value.head(), bytes, valueAt))
    else put(value, bytes, valueAt)
    this.used = at + BATCH.BODY + key.length + valueBytes
  }

  #memory(firstRowBytes: number): Buffer {
    // Not from the pool: only a whole ArrayBuffer can be handed over.
    if (firstRowBytes > BATCH_BYTES) return Buffer.allocUnsafeSlow(firstRowBytes)
    return Buffer.from(this.#spare() ?? new SharedArrayBuffer(BATCH_BYTES))
  }

  /** The batch; the builder is empty then. */
  take(): Batch {
    const bytes: BatchMemory = this.#bytes?.buffer ?? NO_MEMORY
    const batch = { bytes, used: this.used }
    this.#bytes = undefined
    this.used = 0
    return batch
  }
}

/**
 * Copies a batch out of shared memory, in which lmdb cannot take the address of a value.
 * @param own of BATCH_BYTES; takes the copy, if one is needed
 */
export function unshared(batch: Batch, own: Buffer<ArrayBuffer>): Batch {
  if (batch.bytes instanceof ArrayBuffer) return batch
  return { bytes: own.buffer, used: put(Buffer.from(batch.bytes, 0, batch.used), own, 0) }
}

/** Returns where the copy ends. On shared memory copy() is atomic and slow, while fill() is a memcpy. */
function put(source: Buffer | undefined, target: Buffer, at: number): number {
  if (source === undefined) return at
  const end = at + source.length
  if (source.length < FILLED_BYTES_MIN) target.set(source, at)
  else target.fill(source, at, end)
  return end
}

/**
 * Calls `row` for each row of a batch. The value has room for the checksum in its last bytes; undefined is a deletion.
 */
export function readBatch(
  batch: Batch,
  row: (table: Table, key: Buffer, value: Buffer | undefined, compression: Compression) => void,
): void {
  const bytes = Buffer.from(batch.bytes, 0, batch.used)
  let at = 0
  while (at < batch.used) {
    const keyAt = at + BATCH.BODY
    const valueAt = keyAt + bytes.readUInt16LE(at + BATCH.KEY_BYTES)
    const end = valueAt + bytes.readUInt32LE(at + BATCH.VALUE_BYTES)
    const action = bytes[at + BATCH.ACTION]
    const value = action === ACTION.DELETE ? undefined : bytes.subarray(valueAt, end)
    row(bytes[at + BATCH.TABLE], bytes.subarray(keyAt, valueAt), value, action === ACTION.PUT_ZSTD ? 'zstd' : 'lz4')
    at = end
  }
}
