// What only a walk over one snapshot can verify: that the counts agree, that names are unique, and that every record
// has exactly one owner. It needs memory for every key.

import { hashName } from '../keyspace/key-hash.js'
import { StoredKeys } from '../keyspace/stored-keys.js'
import type { Inspection } from '../storage/btree/inspection.js'
import { DEAD_RUNS_ID } from '../storage/deltas/run-list.js'
import { storedDeltas } from '../storage/deltas/stored-delta.js'
import type { Environment } from '../storage/lmdb/environment.js'
import { firstFreeId } from '../storage/lmdb/first-free-id.js'
import { EMPTY_POSITION } from '../storage/lmdb/store-position.js'
import type { StorePosition } from '../storage/lmdb/store-position.js'
import { rowName } from '../storage/lmdb/table-name.js'
import { BlockTable, readSummary } from '../storage/packed/block-table.js'
import { ReadRows } from '../storage/read-rows.js'
import { getU48, Table } from '../storage/row.js'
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

export class StoreAudit {
  /** The walk sets these two. */
  position = EMPTY_POSITION
  directoryKeys = 0
  readonly #onPage: () => void
  readonly #findings: Finding[] = []
  readonly #waste: string[] = []
  /** These three ascend. They are not Sets, which hold at most 2^24 ids. */
  readonly #blocks: number[] = []
  readonly #pendingDeletions: number[] = []
  #objects = new Float64Array()
  #trees: Inspection['trees'] | undefined
  #packedKeys = 0
  #pages = 0

  /** @param onPage called after each page that was read */
  constructor(
    readonly environment: Environment,
    onPage: () => void,
  ) {
    this.#onPage = onPage
  }

  found(finding: Finding): void {
    this.#findings.push(finding)
  }

  notePage(): void {
    this.#pages++
    this.#onPage()
  }

  noteBlock(number: number, liveKeys: number): void {
    this.#blocks.push(number)
    this.#packedKeys += liveKeys
    this.notePage()
  }

  /** The walk has ended. */
  compare(inspection: Inspection): void {
    if (this.#findings.length === 0) inspection.attempt(() => this.#runs(inspection))
    if (this.#findings.length === 0) this.#names()
    this.#objects = new Float64Array(inspection.objects).sort()
    this.#trees = inspection.trees
    inspection.attempt(() => this.#ownership(inspection))
  }

  report(): StoreReport {
    const isDeleted = (id: number): boolean => has(this.#pendingDeletions, id)
    return {
      findings: this.#findings,
      waste: this.#waste,
      owned: { has: id => has(this.#objects, id) || isDeleted(id) },
      trees: { has: id => this.#trees?.get(id) !== undefined || isDeleted(id) },
      position: this.position,
      keys: this.directoryKeys + this.#packedKeys,
      pages: this.#pages,
    }
  }

  /** The walk has met all blocks. @param areIntact none of them had a finding */
  compareBlocks(inspection: Inspection, areIntact: boolean): void {
    const { environment } = this
    const { keys } = readSummary(environment)
    if (areIntact && this.#packedKeys !== keys) {
      inspection.found(`the blocks hold ${this.#packedKeys} keys, and their summary counts ${keys}`)
    }
    for (const table of [Table.Records, Table.KeyLists]) {
      for (const key of environment.keys(table)) {
        if (key.length !== 4 || !has(this.#blocks, key.readUInt32BE()))
          this.#waste.push(`the ${rowName(table, key)}, of no block`)
      }
    }
  }

  /** A block is deleted once the block table has no live run in it. */
  #runs(inspection: Inspection): void {
    const table = new BlockTable()
    table.load(this.environment)
    for (const { key, isHeld } of storedDeltas(this.environment, table)) {
      if (!isHeld) inspection.found(`the ${rowName(Table.Deltas, key)} names a run that no block counts as live`)
    }
  }

  /** LMDB keeps the names in the directory table unique, but not those in blocks. */
  #names(): void {
    if (this.environment.countOf(Table.KeyLists) === 0) return
    const keys = new StoredKeys(new ReadRows(this.environment))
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
  #ownership(inspection: Inspection): void {
    const objects = this.#objects
    const { nextId } = this.position
    for (let i = 1; i < objects.length; i++) {
      if (objects[i] === objects[i - 1]) inspection.found(`object ${objects[i]} belongs to two keys`)
    }
    const deleted = this.#pendingDeletions
    for (const key of this.environment.keys(Table.PendingDeletions)) deleted.push(getU48(key, 0))
    const unallocated = new Set<number>()
    for (const ids of [objects, inspection.trees.keys(), deleted]) {
      for (const id of ids) if (id >= nextId) unallocated.add(id)
    }
    const known = (id: number): boolean => has(objects, id) || has(deleted, id)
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
        const size = inspection.trees.get(id)
        const more = rows - (size?.[what] ?? 0)
        if (more > 0 && !has(deleted, id)) this.#waste.push(`${more} ${what} of tree ${id}, which nothing refers to`)
      }
    }
    for (const id of Float64Array.from(unallocated).sort()) {
      const what = `id ${id} is in use before it was given out (the saved next id is ${nextId})`
      if (id >= firstFreeId(this.environment)) inspection.found(what)
      else inspection.foundRecoverable(`${what}; starting a server and running SAVE corrects this`)
    }
  }

  /** Ids in a table, ascending, with the number of rows under each. */
  *#rowsById(table: Table): Iterable<readonly [id: number, rows: number]> {
    let id = -1
    let rows = 0
    for (const key of this.environment.keys(table)) {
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
