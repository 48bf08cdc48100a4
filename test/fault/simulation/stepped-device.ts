// Stands in for the kernel's cache and the reader threads, over the real file. A fetch reads the file only when the
// simulation completes it, so checkpoints, the cleaner and deletions may have come in between.

import { RowStatus } from '../../../src/native/row-file.js'
import type { ReadDone, RowFile, RowQuery } from '../../../src/native/row-file.js'

export class SteppedDevice implements RowFile {
  /** Cold reads in flight; calling one completes it. */
  readonly fetches: (() => void)[] = []
  /** Whether the kernel has the next row. */
  isCached = (): boolean => false
  /** Whether the device fails to give this row. */
  fails = (_row: string): boolean => false
  readonly #file: RowFile

  constructor(file: RowFile) {
    this.#file = file
  }

  read(query: RowQuery, target: Buffer, mayWait: boolean): number {
    if (!mayWait && !this.isCached()) return RowStatus.NotCached
    if (this.fails(`${query.tree.root}:${query.key.toString('hex')}:${query.from}`)) return RowStatus.Unreadable
    return this.#file.read(query, target, true)
  }

  submit(query: RowQuery, target: Buffer, done: ReadDone): void {
    this.fetches.push(() => done(this.read(query, target, true), 1))
  }

  readAhead(_query: RowQuery, _bytes: number, done: () => void): void {
    this.fetches.push(done)
  }

  close(): void {
    this.fetches.length = 0
    this.#file.close()
  }
}
