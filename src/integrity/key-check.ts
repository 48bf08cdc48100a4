// Verifies the contents of one snapshot of a store: the server's records, and each key with its value, by the types'
// own code. store-walk.ts drives it.

import { CorruptionError } from '../base/errors.js'
import { DatabaseMap } from '../keyspace/database-map.js'
import { decodeDirectoryRow, DIRECTORY_KEY, encodeDirectoryKey } from '../keyspace/directory-row.js'
import type { DirectoryRow } from '../keyspace/directory-row.js'
import { PACKED, QUARANTINED } from '../keyspace/key-entry.js'
import { Libraries } from '../keyspace/libraries.js'
import { packedValueOf } from '../keyspace/stored-keys.js'
import { Inspection } from '../storage/btree/inspection.js'
import { decodePosition, EMPTY_POSITION, POSITION_KEY } from '../storage/lmdb/store-position.js'
import type { StorePosition } from '../storage/lmdb/store-position.js'
import { weightOf } from '../storage/packed/block-format.js'
import type { KeyListReader } from '../storage/packed/block-format.js'
import { GROUP_BITS, GROUP_BLOCKS } from '../storage/packed/block-group.js'
import type { BlockGroup } from '../storage/packed/block-group.js'
import { GROUP_COPIES, readGroup, readGroupCopy, readSummary } from '../storage/packed/block-table.js'
import { blocksOf } from '../storage/packed/stored-blocks.js'
import type { StoredBlock } from '../storage/packed/stored-blocks.js'
import type { ReadRows } from '../storage/read-rows.js'
import { Table } from '../storage/row.js'
import { TimerIndex } from '../types/queue/policy/timer-index.js'
import { PrefixRegistry } from '../types/queue/prefix/prefix-registry.js'
import { typeByCode } from '../types/types.js'

export interface Finding {
  /** Undefined when it concerns no database, or one that was flushed. */
  readonly database: number | undefined
  /** latin1; undefined when it concerns no key. */
  readonly key: string | undefined
  readonly what: string
  /** A server copes with it: it needs no repair, and does not prevent a restore. */
  readonly recoverable?: boolean
  /** Of its row in the directory. */
  readonly directoryKey: Buffer | undefined
  /** Of a packed key. */
  readonly record?: { readonly block: number; readonly index: number }
}

interface KeyCheckOptions {
  /** Whether the values of flushed and unlinked keys are read too. */
  readonly readsDropped: boolean
  onFinding(finding: Finding): void
  /** Called after each page that was read. */
  onPage(): void
}

type Place = Pick<Finding, 'database' | 'key' | 'directoryKey' | 'record'>

const NOWHERE: Place = { database: undefined, key: undefined, directoryKey: undefined }

export class KeyCheck {
  readonly inspection: Inspection
  readonly #readsDropped: boolean
  readonly #rows: ReadRows
  #databaseOf: (generation: number) => number | undefined = generation => generation
  #deadGenerations = new Set<number>()
  #place = NOWHERE

  constructor(rows: ReadRows, { readsDropped, onFinding, onPage }: KeyCheckOptions) {
    this.#readsDropped = readsDropped
    this.#rows = rows
    this.inspection = new Inspection(
      (what, recoverable) => onFinding({ ...this.#place, what, recoverable }),
      () => {
        rows.cache.advance()
        onPage()
      },
    )
  }

  /** Call before key(). False when the database map is corrupt. */
  databases(): boolean {
    return this.inspection.attempt(() => {
      const map = new DatabaseMap(this.#rows, 0)
      map.load(0)
      this.#databaseOf = map.reverseLookup()
      this.#deadGenerations = new Set(map.deadGenerations)
    })
  }

  position(): StorePosition {
    let position = EMPTY_POSITION
    this.inspection.attempt(() => {
      const row = this.#rows.read(Table.Server, POSITION_KEY)
      if (row !== undefined) position = decodePosition(row)
    })
    return position
  }

  librariesAndTimers(): void {
    this.inspection.attempt(() => new Libraries(this.#rows).load())
    new TimerIndex(this.#rows).check(this.inspection)
    new PrefixRegistry(this.#rows).check(this.inspection)
  }

  /** @param key one that the directory lists */
  key(key: Buffer): void {
    const { inspection } = this
    const generation = key.length >= DIRECTORY_KEY.NAME ? key.readUInt32BE(DIRECTORY_KEY.GENERATION) : -1
    const database = this.#databaseOf(generation)
    this.#place = { database, key: nameIn(key), directoryKey: key }
    inspection.attempt(() => {
      const value = this.#rows.read(Table.Directory, key)
      if (value === undefined) throw new CorruptionError('the directory lists it, and a search does not find it')
      const row = decodeDirectoryRow(key, value)
      this.#place = { database, key: row.name, directoryKey: key }
      if (!encodeDirectoryKey(generation, row.name).equals(key)) inspection.found('the directory row has another name')
      if (database === undefined && !this.#deadGenerations.has(generation)) {
        inspection.found(`the directory row is of slot ${generation}, which no database has`)
      }
      if (row.quarantined && database !== undefined) inspection.found(QUARANTINED)
      inspection.beingDropped = this.#deadGenerations.has(generation)
      if (row.objectId === PACKED && !row.quarantined) inspection.found('the directory row names no object')
      if (row.objectId !== PACKED && (this.#readsDropped || !inspection.beingDropped)) this.#value(row)
    }, '; the key is lost')
    this.#place = NOWHERE
    this.#rows.cache.advance()
  }

  /** Verifies the packed blocks from number `first` on, one in each step. @throws CorruptionError */
  *blocksFrom(first: number): Generator<{ number: number; liveKeys: number }> {
    const rows = this.#rows
    for (let number = first >>> GROUP_BITS, { groups } = readSummary(rows); number < groups; number++) {
      const group = first > number * GROUP_BLOCKS ? readGroup(rows, number) : this.#blockGroup(number)
      for (const block of group === undefined ? [] : blocksOf(rows, number, group)) {
        if (block.number >= first) yield { number: block.number, liveKeys: this.#block(block) }
      }
    }
  }

  /** Undefined when no copy can be read. */
  #blockGroup(number: number): BlockGroup | undefined {
    const copies: BlockGroup[] = []
    for (let copy = 0; copy < GROUP_COPIES; copy++) {
      this.inspection.attempt(() => void copies.push(readGroupCopy(this.#rows, number, copy)))
    }
    if (copies.some(copy => !copy.encode().equals(copies[0].encode()))) {
      this.inspection.found(`the copies of block group ${number} differ`)
    }
    return copies.at(0)
  }

  /** Returns the number of its live keys. */
  #block(block: StoredBlock): number {
    let count = 0
    const consequence = block.hasRuns ? '; its space cannot be reclaimed' : '; its keys are lost'
    this.inspection.attempt(() => {
      let weight = 0
      for (const keys = block.keys(); block.nextLive(keys);) {
        weight += weightOf(keys.storedBytes, keys.nameBytes)
        // A run is verified with its page.
        if (block.hasRuns) continue
        this.#packedKey(block, keys)
        count++
      }
      if (weight !== block.liveWeight) this.inspection.found(`block ${block.number} counts its live bytes wrongly`)
    }, consequence)
    return count
  }

  #packedKey(block: StoredBlock, keys: KeyListReader): void {
    const { inspection } = this
    const { generation, index } = keys
    const database = this.#databaseOf(generation)
    inspection.beingDropped = this.#deadGenerations.has(generation)
    if (inspection.beingDropped && !this.#readsDropped) return
    this.#place = { database, key: keys.name, directoryKey: undefined, record: { block: block.number, index } }
    if (database === undefined && !inspection.beingDropped)
      inspection.found(`it is of slot ${generation}, which no database has`)
    inspection.attempt(() => packedValueOf(this.#rows, block, keys)().check(inspection), '; the key is lost')
    this.#place = NOWHERE
  }

  #value(row: DirectoryRow): void {
    const spec = typeByCode(row.typeCode)
    if (spec === undefined) throw new CorruptionError(`the directory row names type ${row.typeCode}, which is unknown`)
    spec.load(this.#rows, row.objectId).check(this.inspection)
  }
}

/** A long name is stored as its digest, which then stands for it. */
function nameIn(key: Buffer): string {
  const digested = key[DIRECTORY_KEY.FORM] === 1
  return digested ? `(SHA-256 ${key.toString('hex', DIRECTORY_KEY.NAME)})` : key.latin1Slice(DIRECTORY_KEY.NAME)
}
