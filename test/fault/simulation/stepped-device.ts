// Stands in for the kernel's cache and the reader threads, over the real file. A fetch reads the file only when the
// simulation completes it, so checkpoints, the cleaner and deletions may have come in between.

import { RowStatus } from '../../../src/native/row-file.js'
import { numberedKey } from '../../../src/storage/row.js'
import type { ReadDone, RowFile, RowQuery, WindowQuery } from '../../../src/native/row-file.js'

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

  readWindow(query: WindowQuery, target: Buffer, mayWait: boolean): number {
    if (!mayWait && !this.isCached()) return RowStatus.NotCached
    const [rows, lists] = query.tables
    const failed = query.pages.findIndex(({ pageNo, chunkId }) => {
      const [table, key] = chunkId === 0 ? [rows, numberedKey(query.treeId, pageNo)] : [lists, numberedKey(chunkId, 0)]
      return this.fails(`${table?.root}:${key.toString('hex')}:0`)
    })
    return Math.min(this.#file.readWindow(query, target, true), failed < 0 ? Infinity : failed)
  }

  submitWindow(query: WindowQuery, target: Buffer, done: ReadDone): void {
    this.fetches.push(() => done(this.readWindow(query, target, true), 1))
  }

  readAhead(_query: RowQuery, _bytes: number, done: () => void): void {
    this.fetches.push(done)
  }

  close(): void {
    this.fetches.length = 0
    this.#file.close()
  }
}
