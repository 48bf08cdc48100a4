// A run on its way to a shared block. Its row does not replace what its key has: a checkpoint hands it to DeltaBlocks.

import { BorrowedImage, Row, Table } from '../row.js'
import { MOVED } from './run-index.js'
import type { StoredRun } from './run-list.js'

/** What a run takes in memory beside its changes. */
export const RUN_OBJECT_BYTES = 220

export class RunImage extends BorrowedImage {
  /** @param offset where it begins in its delta; MOVED if it takes the place of `old` */
  constructor(
    bytes: Buffer,
    length: number,
    readonly offset: number,
    readonly old?: StoredRun,
  ) {
    super(bytes, 0, length)
  }
}

export abstract class RunRow extends Row {
  get table(): Table {
    return Table.Deltas
  }

  encodeRow(): Buffer {
    return this.imageRow().whole()
  }

  abstract override imageRow(): RunImage
}

/** The cleaner's copy of a run. It dies on arrival if its original has died. */
export class MovedRun extends RunRow {
  readonly owner = undefined
  readonly #key: Buffer
  readonly #image: RunImage

  constructor(key: Buffer, changes: Buffer, old: StoredRun) {
    super()
    this.#key = Buffer.from(key)
    this.#image = new RunImage(Buffer.from(changes), changes.length, MOVED, old)
  }

  rowKey(): Buffer {
    return this.#key
  }

  override imageRow(): RunImage {
    return this.#image
  }

  rowBytes(): number {
    return this.#image.length
  }
}
