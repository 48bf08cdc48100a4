// The rows of a store for those who only read, with a cache of their own: the types' own code runs on it as in a
// server.

import { assert } from '../base/assert.js'
import { CommandBuffers } from './cache/command-buffers.js'
import { PageArena } from './cache/page-arena.js'
import { ClockCache } from './cache/page-cache.js'
import { Attempt } from './cache/attempt.js'
import { ColdAccess } from './cache/cold-access.js'
import type { Table } from './row.js'
import type { BorrowedRow, Rows, RowsView } from './rows.js'
import { RowChanges } from './row-changes.js'

const CACHE_BYTES_MAX = 64 * 1024 * 1024

export class ReadRows implements Rows {
  readonly readOnly = true
  readonly cache = new ClockCache(CACHE_BYTES_MAX)
  readonly arena = new PageArena(this.cache)
  readonly buffers = new CommandBuffers()
  readonly attempt = new Attempt()
  readonly misses = new ColdAccess(this.attempt)
  readonly newId = refuse
  readonly markDirty = refuse
  readonly markNew = refuse
  readonly withdraw = refuse
  readonly drop = refuse
  readonly #source: Pick<Rows, 'read' | 'scan'>

  /** @param source an environment, or a store */
  constructor(source: Pick<Rows, 'read' | 'scan'>) {
    this.#source = source
  }

  read(table: Table, key: Buffer): Buffer | undefined {
    return this.#source.read(table, key)
  }

  scan(table: Table, prefix: Buffer, behind?: Buffer): Iterable<{ key: Buffer; value: Buffer }> {
    return this.#source.scan(table, prefix, behind)
  }

  *scanBorrowed(table: Table, prefix: Buffer): Iterable<BorrowedRow> {
    for (const { key, value } of this.scan(table, prefix)) {
      yield { key, keyFrom: 0, keyTo: key.length, value, valueTo: value.length }
    }
  }

  request(): boolean {
    return true
  }

  fetch(): Promise<void> {
    return Promise.resolve()
  }

  view(id: number): RowsView {
    return {
      keptBytes: 0,
      isOutdated: false,
      changes: new RowChanges().watch(id),
      read: (table, key) => this.read(table, key),
      fetch: () => Promise.resolve(),
      isUnchanged: () => true,
      close: () => undefined,
    }
  }
}

function refuse(): never {
  assert(false, 'nothing is changed where one only reads')
}
