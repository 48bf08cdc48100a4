// A read transaction with the roots of its tables. While it is open, LMDB reuses none of its pages, so any thread may
// read them from the file. It ends with its last user.

import { assert } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import type { Tree } from '../../native/row-file.js'
import type { Table } from '../row.js'
import type { Environment, ReadTransaction } from './environment.js'
import { referenceTo, TREE } from './page-file.js'
import { TABLE_NAMES } from './table-name.js'

const NO_ROOT = -1n

export class ReadSnapshot {
  /**
   * LMDB's last commit, which is announced a moment before readers get it. So the snapshot is of that commit or of the
   * one before. A commit overwrites no page of its predecessor, so this number and a page's identify its contents.
   */
  readonly #commit: number
  readonly #environment: Environment
  readonly #transaction: ReadTransaction
  /** By table; null for an empty one. */
  readonly #trees: (Tree | null | undefined)[] = []
  #users = 1

  /** @throws StoreError */
  constructor(environment: Environment) {
    this.#environment = environment
    // A transaction does not tell its number, so it is begun again if a commit came at the same moment.
    for (;;) {
      this.#commit = environment.lastCommit
      environment.refresh()
      this.#transaction = environment.beginRead()
      if (environment.lastCommit === this.#commit) break
      this.#transaction.done()
    }
  }

  /** Null for an empty table. @throws CorruptionError, StoreError */
  tree(table: Table): Tree | null {
    assert(this.#users > 0, 'a snapshot is read while it is open')
    const known = this.#trees[table]
    return known === undefined ? (this.#trees[table] = this.#lookUp(table)) : known
  }

  retain(): this {
    assert(this.#users++ > 0, 'a snapshot that has ended gets no users')
    return this
  }

  release(): void {
    assert(this.#users > 0, 'a snapshot is released once by each user')
    if (--this.#users === 0) this.#transaction.done()
  }

  #lookUp(table: Table): Tree | null {
    const record = this.#environment.tableRecord(table, this.#transaction)
    if (record?.length !== TREE.BYTES) {
      throw new CorruptionError(`Table ${TABLE_NAMES[table]} cannot be found: the store is damaged there.`)
    }
    const root = record.readBigInt64LE(TREE.ROOT)
    if (root === NO_ROOT) return null
    return {
      transaction: this.#commit,
      // An impossible number becomes that of a meta page, which no tree has.
      root:
        root > 0 && root <= Number.MAX_SAFE_INTEGER ? referenceTo(Number(root), record.readUInt16LE(TREE.SPARE)) : 0,
      depth: record.readUInt16LE(TREE.DEPTH),
      hasLargeValues: record.readBigInt64LE(TREE.LARGE_VALUE_PAGES) > 0,
    }
  }
}
