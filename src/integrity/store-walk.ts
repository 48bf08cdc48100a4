// The walk that verifies a store, for the scrub, a full sync and `millrace check`. It works in short steps and bounded
// memory, while a server may be writing. Each step reads one snapshot and keeps only a position for the next, so every
// finding is true of a committed checkpoint. An audit instead reads one snapshot throughout.

import { CorruptionError } from '../base/errors.js'
import type { Environment } from '../storage/lmdb/environment.js'
import { rowName, TABLE_NAMES } from '../storage/lmdb/table-name.js'
import type { RowSource } from '../storage/packed/block-table.js'
import { ReadRows } from '../storage/read-rows.js'
import { Table } from '../storage/row.js'
import { KeyCheck } from './key-check.js'
import type { Finding } from './key-check.js'
import { StoreAudit } from './store-audit.js'
import type { StoreReport } from './store-audit.js'
import { ValueProgress } from './value-progress.js'

export interface WalkHost {
  /** May be replaced between two steps, except in an audit. */
  readonly environment: Environment
  found(finding: Finding): void
  /** A record of so many bytes was read. */
  read?(bytes: number): void
}

export interface WalkOptions {
  /** A server may write between two steps. A large value is then checked in portions, without comparing its trees. */
  readonly isLive?: boolean
  /** Is told all that the walk meets. The walk then also reads dropped values, and goes on past a corrupt map. */
  readonly audit?: StoreAudit
  /** A key counts as a page. */
  readonly pagesPerStep?: number
}

/** Returns true when its phase has finished. @throws CorruptionError, which also ends the phase */
type Step = (check: KeyCheck) => boolean

const PAGES_PER_STEP = 512
const LISTED_KEYS_PER_PAGE = 64
const PAGES_PER_BLOCK = 64
const CACHE_BYTES = 8 << 20

/** Audits the environment's present snapshot. @param onPage called after each page that was read */
export function checkStore(environment: Environment, onPage: () => void): StoreReport {
  const audit = new StoreAudit(environment, onPage)
  Array.from(new StoreWalk(audit, { audit }).steps())
  return audit.report()
}

export class StoreWalk {
  readonly #host: WalkHost
  readonly #isLive: boolean
  readonly #audit: StoreAudit | undefined
  readonly #pagesPerStep: number
  #pages = 0
  #pagesInAll = 1
  #stepEndPages = 0
  #stepHasFinding = false

  constructor(host: WalkHost, { isLive = false, audit, pagesPerStep = PAGES_PER_STEP }: WalkOptions) {
    this.#host = host
    this.#isLive = isLive
    this.#audit = audit
    this.#pagesPerStep = pagesPerStep
  }

  /** An estimate, from 0 to 1. */
  get fraction(): number {
    return Math.min(this.#pages / this.#pagesInAll, 1)
  }

  /** Only an audit keeps a read transaction between two steps. @throws an error other than CorruptionError */
  *steps(): Generator<void, void, undefined> {
    const audit = this.#audit
    const rows = TABLE_NAMES.map((_, table) => this.#host.environment.countOf(table))
    const listed = rows.reduce((sum, count) => sum + count) / LISTED_KEYS_PER_PAGE
    this.#pagesInAll += listed + rows[Table.Directory] + rows[Table.Pages] + rows[Table.Records] * PAGES_PER_BLOCK
    // An audit lists the tables at the end, when it knows the owners of their rows.
    const listings = audit === undefined ? TABLE_NAMES.map((_, table) => this.#listing(table)) : []
    const kept = audit && this.#newCheck()
    for (const step of [...listings, this.#serverRecords(), this.#keys(), this.#blocks()]) {
      for (let isDone = false; !isDone; yield) isDone = kept ? this.#run(step, kept) : this.#runOnNewSnapshot(step)
    }
    audit?.compare(kept!.inspection)
  }

  #runOnNewSnapshot(step: Step): boolean {
    this.#host.environment.refresh()
    const isDone = this.#run(step, this.#newCheck())
    this.#host.environment.refresh()
    return isDone
  }

  #run(step: Step, check: KeyCheck): boolean {
    this.#stepEndPages = this.#pages + this.#pagesPerStep
    this.#stepHasFinding = false
    let isDone = true
    check.inspection.attempt(() => void (isDone = step(check)))
    return isDone
  }

  /** A finding ends a step, since LMDB may answer nothing more in a transaction that has met a corrupt page. */
  #endsStep(pagesDone: number): boolean {
    this.#pages += pagesDone
    return this.#audit === undefined && (this.#pages >= this.#stepEndPages || this.#stepHasFinding)
  }

  /** Lists the keys through LMDB's own tree, so that LMDB verifies each page of the tree. */
  #listing(table: Table): Step {
    let last: Buffer | undefined
    let count = 0
    return () => {
      const { environment } = this.#host
      const resumed = last
      for (const key of this.#keysFrom(table, resumed)) {
        if (resumed?.equals(key) === true) continue
        if (table === Table.Server && environment.read(table, key) === undefined) {
          throw new CorruptionError(`The ${rowName(table, key)} is listed, and a search does not find it.`)
        }
        last = key
        count++
        if (this.#endsStep(1 / LISTED_KEYS_PER_PAGE)) return false
      }
      const expected = environment.countOf(table)
      if (count === expected || (this.#isLive && resumed !== undefined)) return true
      throw new CorruptionError(`Table ${TABLE_NAMES[table]} lists ${count} rows and counts ${expected}.`)
    }
  }

  #serverRecords(): Step {
    const progress = new ValueProgress()
    return check => {
      const position = check.position()
      if (this.#audit !== undefined) this.#audit.position = position
      if (this.#isLive) check.inspection.portion = progress.begin(this.#pagesPerStep)
      check.librariesAndTimers()
      return progress.isComplete
    }
  }

  /** A key that is added before the one in progress waits for the next pass. */
  #keys(): Step {
    let last: Buffer | undefined
    let progress = new ValueProgress()
    return check => {
      if (!check.databases() && this.#audit === undefined) return true
      const resumed = last
      for (const key of this.#keysFrom(Table.Directory, resumed)) {
        const isResumed = resumed?.equals(key) === true
        if (isResumed && progress.isComplete) continue
        if (this.#isLive) {
          if (!isResumed) progress = new ValueProgress()
          check.inspection.portion = progress.begin(this.#pagesPerStep)
        }
        check.key((last = key))
        if (this.#audit !== undefined) this.#audit.directoryKeys++
        if (!progress.isComplete || this.#endsStep(1)) return false
      }
      return true
    }
  }

  /** A record that moves meanwhile may be met twice, or wait for the next pass. */
  #blocks(): Step {
    let next = 0
    return check => {
      if (this.#audit === undefined && !check.databases()) return true
      for (const { number, liveKeys } of check.blocksFrom(next)) {
        next = number + 1
        this.#audit?.noteBlock(number, liveKeys)
        if (this.#endsStep(PAGES_PER_BLOCK)) return false
      }
      this.#audit?.compareBlocks(check.inspection, !this.#stepHasFinding)
      return true
    }
  }

  #newCheck(): KeyCheck {
    const audit = this.#audit
    const rows = new ReadRows(this.#source())
    if (audit === undefined) rows.cache.bytesMax = CACHE_BYTES
    const onFinding = (finding: Finding): void => {
      this.#stepHasFinding = true
      this.#host.found(finding)
    }
    const onPage = (): void => {
      this.#pages++
      audit?.notePage()
    }
    return new KeyCheck(rows, { readsDropped: audit !== undefined, onFinding, onPage })
  }

  #source(): RowSource {
    const host = this.#host
    const { environment } = host
    if (host.read === undefined) return environment
    return {
      read(table: Table, key: Buffer): Buffer | undefined {
        const value = environment.read(table, key)
        host.read!(value?.length ?? 0)
        return value
      },
      *scan(table: Table, prefix: Buffer, behind?: Buffer): Iterable<{ key: Buffer; value: Buffer }> {
        for (const row of environment.scan(table, prefix, behind)) {
          host.read!(row.value.length)
          yield row
        }
      },
    }
  }

  /**
   * A step resumes at a key, which is only possible among keys that ascend. An audit never resumes, and goes on, so
   * that a repair learns of every key.
   * @throws CorruptionError
   */
  *#keysFrom(table: Table, from: Buffer | undefined): Generator<Buffer> {
    let previous: Buffer | undefined
    for (const key of this.#host.environment.keys(table, undefined, from)) {
      const ascends = previous === undefined ? from === undefined || key.compare(from) >= 0 : key.compare(previous) > 0
      if (!ascends && this.#audit === undefined) {
        throw new CorruptionError(`The ${rowName(table, key)} is out of order.`)
      }
      yield (previous = key)
    }
  }
}
