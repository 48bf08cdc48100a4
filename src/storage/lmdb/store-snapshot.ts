// A committed checkpoint, held for a full sync. Its read transaction keeps LMDB from reusing the checkpoint's pages, so
// the file can be copied byte for byte while later checkpoints are written. Only the meta pages change in place.

import { withFile } from '../../base/durable-file.js'
import { unlessCorrupt } from '../../base/errors.js'
import { Table } from '../row.js'
import type { Environment, ReadTransaction } from './environment.js'
import { readMetaPages } from './meta-pages.js'
import { lastMeta } from './page-returner.js'
import type { StoreFile } from './read-store-file.js'
import { decodePosition, POSITION_KEY } from './store-position.js'

const SCAN_BATCH_BYTES = 4096

export class StoreSnapshot {
  readonly environment: Environment
  readonly transaction: ReadTransaction
  /** The first journal record that it does not contain. */
  readonly sequence: number
  readonly file: StoreFile
  /** Approximately how many bytes of the file are in holes. */
  readonly holeBytes: number
  #closed = false

  /** No checkpoint may commit during this call. @throws CorruptionError, or the system's error */
  constructor(environment: Environment, holeBytes: number) {
    this.environment = environment
    this.holeBytes = holeBytes
    const { path } = environment
    environment.refresh()
    this.transaction = environment.beginRead()
    try {
      this.sequence = decodePosition(environment.readAsOf(this.transaction, Table.Server, POSITION_KEY)!).sequence
      this.file = withFile(path, 'r', fd => {
        const { bytes, fileBytes } = readMetaPages(fd)
        const meta = unlessCorrupt(() => lastMeta(environment, fd), undefined)
        return { path, bytes: fileBytes, metaPages: bytes.toString('base64'), meta }
      })
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** As Rows.read(). */
  read(table: Table, key: Buffer): Buffer | undefined {
    if (this.#closed) throw new Error('the snapshot is closed')
    return this.environment.readAsOf(this.transaction, table, key)
  }

  /** As Rows.scan(). No cursor is open while the caller has a row, so it may wait or stop at any point. */
  *scan(table: Table, prefix: Buffer, behind?: Buffer): Generator<{ key: Buffer; value: Buffer }> {
    for (let last = behind; !this.#closed;) {
      const batch = []
      let bytes = 0
      for (const row of this.environment.scan(table, prefix, last, this.transaction)) {
        batch.push(row)
        last = row.key
        if ((bytes += row.key.length + row.value.length) >= SCAN_BATCH_BYTES) break
      }
      yield* batch
      if (bytes < SCAN_BATCH_BYTES) return
    }
    throw new Error('the snapshot is closed')
  }

  close(): void {
    if (!this.#closed) this.transaction.done()
    this.#closed = true
  }
}
