// How far `read --follow` has read each stream. A prefix may have millions, so they are in a temporary SQLite database,
// which goes to a file without a name once it outgrows its cache of 2 MB.

import { DatabaseSync } from 'node:sqlite'
import { orExplain } from '../../base/failures.js'
import { bytesOf } from './server.js'
import type { StreamInfo } from './server.js'

export type Seen = Pick<StreamInfo, 'head' | 'added'>

export class Positions implements Disposable {
  readonly #database = new DatabaseSync('')
  readonly #sql = this.#database.createTagStore()

  constructor() {
    // Nothing is ever rolled back, and one endless transaction saves a commit for each change.
    this.#database.exec(`
      PRAGMA journal_mode = OFF;
      CREATE TABLE streams (key BLOB PRIMARY KEY, head TEXT, added REAL) WITHOUT ROWID;
      BEGIN`)
  }

  /** Undefined until some of the stream has been read. */
  get(key: string): Seen | undefined {
    const row = explained(
      () => this.#sql.get`SELECT head, added FROM streams WHERE key = ${bytesOf(key)} AND head NOT NULL`,
    )
    return row && { head: BigInt(row.head as string), added: row.added as number }
  }

  set(key: string, { head, added }: Seen): void {
    explained(() => this.#sql.run`REPLACE INTO streams VALUES (${bytesOf(key)}, ${String(head)}, ${added})`)
  }

  /** A stream that is known keeps its position. */
  add(key: string): void {
    explained(() => this.#sql.run`INSERT OR IGNORE INTO streams (key) VALUES (${bytesOf(key)})`)
  }

  delete(key: string): void {
    explained(() => this.#sql.run`DELETE FROM streams WHERE key = ${bytesOf(key)}`)
  }

  /** All keys, in lists of up to `size`. The positions may change between two lists. */
  *lists(size: number): Generator<string[]> {
    for (let from = ''; ;) {
      const rows = explained(
        () => this.#sql.all`SELECT key FROM streams WHERE key >= ${bytesOf(from)} ORDER BY key LIMIT ${size}`,
      )
      if (rows.length === 0) return
      const keys = rows.map(row => Buffer.from(row.key as Uint8Array).toString('latin1'))
      yield keys
      from = `${keys.at(-1)}\0`
    }
  }

  [Symbol.dispose](): void {
    this.#database.close()
  }
}

/** @throws UsageError */
function explained<Result>(query: () => Result): Result {
  return orExplain(
    query,
    why => `The streams' positions are in a temporary file: ${why}. Set TMPDIR to a directory with room.`,
  )
}
