// Which generation each database has, and which generations are dead: the meta row behind SWAPDB and FLUSHDB.
// Bytes: docs/format/directory.md. Invariant: a generation number is given out once.

import { assert } from '../base/assert.js'
import { CorruptionError } from '../base/errors.js'
import { Row, Table } from '../storage/row.js'
import type { Rows } from '../storage/rows.js'

const DATABASE_MAP_KEY = Buffer.from('databases')
const VERSION = 1
/**
 * Version (1 byte), number of databases, number of dead generations, next generation (4 bytes each), then the
 * generations.
 */
const HEAD_BYTES = 13
const GENERATION_MAX = 0xffffffff

export class DatabaseMap extends Row {
  readonly table = Table.Server
  readonly owner = undefined
  readonly #rows: Rows
  readonly #generations: number[] = []
  readonly #dead = new Set<number>()
  #nextGeneration = 0

  /** Numbers the databases in order, as those of a new data directory are; load() corrects it. */
  constructor(rows: Rows, databases: number) {
    super()
    this.#rows = rows
    this.#number(databases)
  }

  /**
   * Reads what the data directory says. Databases beyond those it knows get new generations, in order, so that it does
   * not matter whether that was written before the next start.
   * @throws CorruptionError when the row contradicts itself
   */
  load(databases: number): void {
    const bytes = this.#rows.read(Table.Server, DATABASE_MAP_KEY)
    if (bytes === undefined) return
    const count = bytes.length < HEAD_BYTES ? 0 : bytes.readUInt32BE(1)
    const dead = bytes.length < HEAD_BYTES ? 0 : bytes.readUInt32BE(5)
    if (bytes[0] !== VERSION || bytes.length !== HEAD_BYTES + (count + dead) * 4) {
      throw new CorruptionError('meta row "databases": its version or length is wrong')
    }
    this.#generations.length = 0
    for (let i = 0; i < count; i++) this.#generations.push(bytes.readUInt32BE(HEAD_BYTES + i * 4))
    for (let i = count; i < count + dead; i++) this.#dead.add(bytes.readUInt32BE(HEAD_BYTES + i * 4))
    this.#nextGeneration = bytes.readUInt32BE(9)
    this.#number(databases)
  }

  /** Maps a generation to its current database; undefined for a dead one. Unassigned numbers follow in order. */
  reverseLookup(): (generation: number) => number | undefined {
    const known = new Map(this.#generations.map((generation, database) => [generation, database]))
    const next = this.#nextGeneration
    return generation => (generation < next ? known.get(generation) : known.size + generation - next)
  }

  /** As generationOf(), without assigning a generation; undefined when the database cannot have one. */
  peekGeneration(database: number): number | undefined {
    const generation = this.#generations[database] ?? this.#nextGeneration + database - this.#generations.length
    return database >= 0 && generation <= GENERATION_MAX ? generation : undefined
  }

  generationOf(database: number): number {
    this.#number(database + 1)
    return this.#generations[database]
  }

  get deadGenerations(): Iterable<number> {
    return this.#dead
  }

  swap(a: number, b: number): void {
    this.#rows.markDirty(this)
    const generation = this.#generations[a]
    this.#generations[a] = this.#generations[b]
    this.#generations[b] = generation
  }

  /** Declares the database's generation dead and returns the new one. */
  renew(database: number): number {
    this.#rows.markDirty(this)
    this.#dead.add(this.#generations[database])
    this.#generations[database] = this.#take()
    return this.#generations[database]
  }

  /** A new generation that is dead from the beginning. */
  grave(): number {
    this.#rows.markDirty(this)
    const generation = this.#take()
    this.#dead.add(generation)
    return generation
  }

  /** No row of this dead generation is left. */
  freedLazily(generation: number): void {
    assert(this.#dead.has(generation), 'only a dead slot is buried')
    this.#rows.markDirty(this)
    this.#dead.delete(generation)
  }

  #number(databases: number): void {
    while (this.#generations.length < databases) this.#generations.push(this.#take())
  }

  #take(): number {
    assert(this.#nextGeneration <= GENERATION_MAX, 'slot numbers are used up')
    return this.#nextGeneration++
  }

  override rowKey(): Buffer {
    return DATABASE_MAP_KEY
  }

  override encodeRow(): Buffer {
    const bytes = Buffer.alloc(this.rowBytes())
    bytes[0] = VERSION
    bytes.writeUInt32BE(this.#generations.length, 1)
    bytes.writeUInt32BE(this.#dead.size, 5)
    bytes.writeUInt32BE(this.#nextGeneration, 9)
    let at = HEAD_BYTES
    for (const generation of this.#generations) at = bytes.writeUInt32BE(generation, at)
    for (const generation of this.#dead) at = bytes.writeUInt32BE(generation, at)
    return bytes
  }

  override rowBytes(): number {
    return HEAD_BYTES + (this.#generations.length + this.#dead.size) * 4
  }
}
