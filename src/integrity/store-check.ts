// The full check of one snapshot of a store: all that key-check.ts verifies, and that every record has exactly one
// owner. It needs memory for every key, which store-walk.ts does not.

import { hashName } from '../keyspace/key-hash.js'
import { StoredKeys } from '../keyspace/stored-keys.js'
import type { Inspection } from '../storage/btree/inspection.js'
import { DEAD_RUNS_ID } from '../storage/deltas/run-list.js'
import { storedDeltas } from '../storage/deltas/stored-delta.js'
import type { Environment } from '../storage/lmdb/environment.js'
import { firstFreeId } from '../storage/lmdb/first-free-id.js'
import type { StorePosition } from '../storage/lmdb/store-position.js'
import { rowName } from '../storage/lmdb/table-name.js'
import { BlockTable, readSummary } from '../storage/packed/block-table.js'
import { ReadRows } from '../storage/read-rows.js'
import { getU48, Table } from '../storage/row.js'
import { KeyCheck } from './key-check.js'
import type { Finding } from './key-check.js'

const TREE_TABLES = [
  [Table.Pages, 'pages'],
  [Table.Blocks, 'blocks'],
  [Table.Deltas, 'deltas'],
] as const

export interface StoreReport {
  readonly findings: readonly Finding[]
  /** Unreferenced records, which only waste space. */
  readonly waste: readonly string[]
  /** Ids of objects, and of trees, that belong to a key or are pending deletion. */
  readonly owned: Pick<ReadonlySet<number>, 'has'>
  readonly trees: Pick<ReadonlySet<number>, 'has'>
  readonly position: StorePosition
  readonly keys: number
  readonly pages: number
}

/** @param onPage called after each page that was read */
export function checkStore(environment: Environment, onPage: () => void): StoreReport {
  return new StoreCheck(environment, onPage).run()
}

class StoreCheck {
  readonly #environment: Environment
  readonly #check: KeyCheck
  readonly #onPage: () => void
  readonly #inspection: Inspection
  readonly #findings: Finding[] = []
  readonly #waste: string[] = []
  /** Ascending. Not a Set, which holds at most 2^24 ids. */
  readonly #pendingDeletions: number[] = []
  #keys = 0
  #pages = 0

  constructor(environment: Environment, onPage: () => void) {
    this.#environment = environment
    this.#onPage = () => {
      this.#pages++
      onPage()
    }
    this.#check = new KeyCheck(new ReadRows(environment), finding => void this.#findings.push(finding), this.#onPage)
    this.#inspection = this.#check.inspection
  }

  run(): StoreReport {
    const inspection = this.#inspection
    const position = this.#check.position()
    this.#check.databases()
    this.#check.librariesAndTimers()
    inspection.attempt(() => {
      for (const key of this.#environment.keys(Table.Directory)) {
        this.#keys++
        this.#check.key(key)
      }
    })
    inspection.attempt(() => this.#blocks())
    if (this.#findings.length === 0) inspection.attempt(() => this.#runs())
    if (this.#findings.length === 0) this.#names()
    const objects = new Float64Array(inspection.objects).sort()
    inspection.attempt(() => this.#ownership(objects, position.nextId))
    const owned = { has: (id: number) => has(objects, id) || has(this.#pendingDeletions, id) }
    const trees = { has: (id: number) => inspection.trees.get(id) !== undefined || has(this.#pendingDeletions, id) }
    const [keys, pages] = [this.#keys, this.#pages]
    return { findings: this.#findings, waste: this.#waste, owned, trees, position, keys, pages }
  }

  #blocks(): void {
    const environment = this.#environment
    const { keys } = readSummary(environment)
    const [keysBefore, findingsBefore] = [this.#keys, this.#findings.length]
    const blocks: number[] = []
    for (const { number, liveKeys } of this.#check.blocksFrom(0)) {
      blocks.push(number)
      this.#keys += liveKeys
      this.#onPage()
    }
    const live = this.#keys - keysBefore
    if (this.#findings.length === findingsBefore && live !== keys) {
      this.#inspection.found(`the blocks hold ${live} keys, and their summary counts ${keys}`)
    }
    for (const table of [Table.Records, Table.KeyLists]) {
      for (const key of environment.keys(table)) {
        if (key.length !== 4 || !has(blocks, key.readUInt32BE()))
          this.#waste.push(`the ${rowName(table, key)}, of no block`)
      }
    }
  }

  /** A block is deleted once the block table has no live run in it. */
  #runs(): void {
    const table = new BlockTable()
    table.load(this.#environment)
    for (const { key, isHeld } of storedDeltas(this.#environment, table)) {
      if (!isHeld) this.#inspection.found(`the ${rowName(Table.Deltas, key)} names a run that no block counts as live`)
    }
  }

  /** LMDB keeps the names in the directory table unique, but not those in blocks. */
  #names(): void {
    if (this.#environment.countOf(Table.KeyLists) === 0) return
    const keys = new StoredKeys(new ReadRows(this.#environment))
    const hashes = Int32Array.from(Array.from(keys.all(), ({ name }) => hashName(name))).sort()
    const shared = new Set(hashes.filter((hash, i) => hash === hashes[i - 1]))
    const seen = new Set<string>()
    for (const { database, name } of shared.size === 0 ? [] : keys.all()) {
      if (!shared.has(hashName(name))) continue
      const id = `${database}:${name}`
      if (seen.has(id))
        this.#findings.push({ database, key: name, what: 'it is stored twice', directoryKey: undefined })
      seen.add(id)
    }
  }

  /** Every record of an object or a tree must belong to a value that was checked, or be pending deletion. */
  #ownership(objects: Float64Array, nextId: number): void {
    for (let i = 1; i < objects.length; i++) {
      if (objects[i] === objects[i - 1]) this.#inspection.found(`object ${objects[i]} belongs to two keys`)
    }
    const deleted = this.#pendingDeletions
    for (const key of this.#environment.keys(Table.PendingDeletions)) deleted.push(getU48(key, 0))
    const unallocated = new Set<number>()
    for (const ids of [objects, this.#inspection.trees.keys(), deleted]) {
      for (const id of ids) if (id >= nextId) unallocated.add(id)
    }
    const known = (id: number) => has(objects, id) || has(deleted, id)
    for (const table of [Table.Metadata, Table.Parts]) {
      for (const [id, rows] of this.#rowsById(table)) {
        if (id >= nextId) unallocated.add(id)
        if (!known(id)) this.#waste.push(`${rows} rows of object ${id}, which belongs to no key`)
      }
    }
    for (const [table, what] of TREE_TABLES) {
      for (const [id, rows] of this.#rowsById(table)) {
        if (table === Table.Deltas && id === DEAD_RUNS_ID) continue
        if (id >= nextId) unallocated.add(id)
        const size = this.#inspection.trees.get(id)
        const more = rows - (size?.[what] ?? 0)
        if (more > 0 && !has(deleted, id)) this.#waste.push(`${more} ${what} of tree ${id}, which nothing refers to`)
      }
    }
    for (const id of Float64Array.from(unallocated).sort()) {
      const what = `id ${id} is in use before it was given out (the saved next id is ${nextId})`
      if (id >= firstFreeId(this.#environment)) this.#inspection.found(what)
      else this.#inspection.foundRecoverable(`${what}; starting a server and running SAVE corrects this`)
    }
  }

  /** Ids in a table, ascending, with the number of rows under each. */
  *#rowsById(table: Table): Iterable<readonly [id: number, rows: number]> {
    let id = -1
    let rows = 0
    for (const key of this.#environment.keys(table)) {
      const next = getU48(key, 0)
      if (next !== id && rows > 0) yield [id, rows]
      rows = next === id ? rows + 1 : 1
      id = next
    }
    if (rows > 0) yield [id, rows]
  }
}

function has(sorted: ArrayLike<number>, id: number): boolean {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle] < id) low = middle + 1
    else high = middle
  }
  return sorted[low] === id
}
