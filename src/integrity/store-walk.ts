// Verifies a store in short steps and bounded memory, while a server may be writing it. Each step reads one snapshot,
// and keeps only a position for the next, so every finding is true of a committed checkpoint.

import { CorruptionError } from '../base/errors.js'
import type { Environment } from '../storage/lmdb/environment.js'
import { rowName, TABLE_NAMES } from '../storage/lmdb/table-name.js'
import type { RowSource } from '../storage/packed/block-table.js'
import { ReadRows } from '../storage/read-rows.js'
import { Table } from '../storage/row.js'
import { findingText } from './finding-text.js'
import { KeyCheck } from './key-check.js'
import type { Finding } from './key-check.js'
import { ValueProgress } from './value-progress.js'

export interface WalkHost {
  /** May be replaced between two steps. */
  readonly environment: Environment
  /** Nothing writes the store, so a value is checked in one step, with the comparisons between its trees. */
  readonly isStatic: boolean
  found(what: string): void
  /** A record of so many bytes was read. */
  read(bytes: number): void
}

/** A key counts as a page. */
const PAGES_PER_STEP = 512
const LISTED_KEYS_PER_PAGE = 64
const PAGES_PER_BLOCK = 64
const CACHE_BYTES = 8 << 20

export class StoreWalk {
  readonly #host: WalkHost
  readonly #pagesPerStep: number
  #pages = 0
  #pagesInAll = 1
  #findings = 0

  constructor(host: WalkHost, pagesPerStep = PAGES_PER_STEP) {
    this.#host = host
    this.#pagesPerStep = pagesPerStep
  }

  /** An estimate, from 0 to 1. */
  get fraction(): number {
    return Math.min(this.#pages / this.#pagesInAll, 1)
  }

  /** No read transaction is open between two steps. @throws an error other than CorruptionError if it cannot go on */
  *steps(): Generator<void, void, undefined> {
    const rows = TABLE_NAMES.map((_, table) => this.#host.environment.countOf(table))
    const listed = rows.reduce((sum, count) => sum + count) / LISTED_KEYS_PER_PAGE
    this.#pagesInAll += listed + rows[Table.Directory] + rows[Table.Pages] + rows[Table.Records] * PAGES_PER_BLOCK
    for (let table = 0; table < TABLE_NAMES.length; table++) yield* this.#repeat(this.#listing(table))
    yield* this.#repeat(this.#metaRecords())
    yield* this.#repeat(this.#keys())
    yield* this.#repeat(this.#blocks())
  }

  /** @param step returns true when it has finished */
  *#repeat(step: () => boolean): Generator<void, void, undefined> {
    for (let isDone = false; !isDone;) {
      const { environment } = this.#host
      environment.refresh()
      try {
        isDone = step()
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error
        this.#host.found(error.message)
        isDone = true
      }
      environment.refresh()
      yield
    }
  }

  /** Follows LMDB's own tree, whose pages and keys have no checksums. */
  #listing(table: Table): () => boolean {
    const max = this.#pagesPerStep * LISTED_KEYS_PER_PAGE
    let last: Buffer | undefined
    let count = 0
    return () => {
      const isOneSnapshot = last === undefined || this.#host.isStatic
      const keys = this.#keysAfter(table, last, max)
      last = keys.at(-1)
      count += keys.length
      this.#pages += keys.length / LISTED_KEYS_PER_PAGE
      if (keys.length === max) return false
      const expected = this.#host.environment.countOf(table)
      if (!isOneSnapshot || count === expected) return true
      throw new CorruptionError(`Table ${TABLE_NAMES[table]} lists ${count} rows and counts ${expected}.`)
    }
  }

  #metaRecords(): () => boolean {
    const progress = new ValueProgress()
    return () => {
      const check = this.#newCheck()
      for (const key of this.#keysAfter(Table.Server, undefined, Infinity)) {
        if (this.#host.environment.read(Table.Server, key) !== undefined) continue
        throw new CorruptionError(`The ${rowName(Table.Server, key)} is listed, and a search does not find it.`)
      }
      check.position()
      check.inspection.portion = progress.begin(this.#host.isStatic ? Infinity : this.#pagesPerStep)
      check.librariesAndTimers()
      return progress.isComplete
    }
  }

  #keys(): () => boolean {
    let last: Buffer | undefined
    let begun: { readonly key: Buffer; readonly progress: ValueProgress } | undefined
    return () => {
      const check = this.#newCheck()
      if (!check.databases()) return true
      const [until, findings] = [this.#pages + this.#pagesPerStep, this.#findings]
      const keys = this.#keysAfter(Table.Directory, last, this.#pagesPerStep)
      for (const key of keys) {
        // A key that was added before the one in progress waits for the next pass.
        if (begun !== undefined && key.compare(begun.key) < 0) last = key
        else {
          const progress = begun?.key.equals(key) === true ? begun.progress : new ValueProgress()
          check.inspection.portion = progress.begin(this.#host.isStatic ? Infinity : this.#pagesPerStep)
          check.key(key)
          begun = progress.isComplete ? undefined : { key, progress }
          if (begun !== undefined) return false
          last = key
          // LMDB may answer nothing more in a transaction that has met a corrupt page.
          if (++this.#pages >= until || this.#findings > findings) return false
        }
      }
      return keys.length < this.#pagesPerStep
    }
  }

  /** A record that moves meanwhile may be met twice, or wait for the next pass. */
  #blocks(): () => boolean {
    let next = 0
    return () => {
      const check = this.#newCheck()
      if (!check.databases()) return true
      const [until, findings] = [this.#pages + this.#pagesPerStep, this.#findings]
      for (const { number } of check.blocksFrom(next)) {
        next = number + 1
        if ((this.#pages += PAGES_PER_BLOCK) >= until || this.#findings > findings) return false
      }
      return true
    }
  }

  #source(): RowSource {
    const host = this.#host
    const { environment } = host
    return {
      read(table: Table, key: Buffer): Buffer | undefined {
        const value = environment.read(table, key)
        host.read(value?.length ?? 0)
        return value
      },
      *scan(table: Table, prefix: Buffer, behind?: Buffer): Iterable<{ key: Buffer; value: Buffer }> {
        for (const row of environment.scan(table, prefix, behind)) {
          host.read(row.value.length)
          yield row
        }
      },
    }
  }

  #newCheck(): KeyCheck {
    const host = this.#host
    const rows = new ReadRows(this.#source())
    rows.cache.bytesMax = CACHE_BYTES
    const onFinding = (finding: Finding): void => {
      this.#findings++
      if (finding.recoverable !== true) host.found(findingText(finding))
    }
    const check = new KeyCheck(rows, onFinding, () => void this.#pages++)
    check.readsDropped = false
    return check
  }

  /** @throws CorruptionError */
  #keysAfter(table: Table, after: Buffer | undefined, max: number): Buffer[] {
    const keys: Buffer[] = []
    let previous = after
    for (const key of this.#host.environment.keys(table, undefined, after)) {
      if (keys.length === 0 && after?.equals(key) === true) continue
      if (previous !== undefined && key.compare(previous) <= 0) {
        throw new CorruptionError(`The ${rowName(table, key)} is out of order.`)
      }
      previous = key
      if (keys.push(key) === max) break
    }
    return keys
  }
}
