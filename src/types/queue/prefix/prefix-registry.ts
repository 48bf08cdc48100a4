// The prefixes of all databases, and the policies that packed streams share: one meta row, which checkpoints write
// together with the streams that it counts. See docs/format/prefixes.md.

import { Packr } from 'msgpackr'
import { CorruptionError } from '../../../base/errors.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { Row, StoreObject, Table } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import { OwnPolicies } from '../policy/own-policies.js'
import type { StoredOwnPolicies } from '../policy/own-policies.js'
import { PrefixSpace } from './prefix-space.js'
import type { SpaceOwner, StoredSpace } from './prefix-space.js'
import type { PrefixTotal, StoredTotal } from './prefix-total.js'
import type { CountedProfile } from './profiles.js'
import type { ReadyQueue } from './ready-queue.js'

const RECORD_KEY = Buffer.from('prefixes')
const VERSION = 1
/** An estimate for each queue, total and profile. */
const ITEM_BYTES = 256

type StoredDatabase = [database: number, space: StoredSpace, totals?: StoredTotal[]]

type Stored = [
  version: number,
  lastNumber: number,
  lastTimer: number,
  spaces: StoredDatabase[],
  own?: StoredOwnPolicies,
]

const packr = new Packr({ useRecords: false, copyBuffers: true })
const registries = new WeakMap<Rows, PrefixRegistry>()

export class PrefixRegistry extends Row implements SpaceOwner {
  readonly table = Table.Server
  readonly owner = undefined
  /** Owns the pages in memory. It is never dropped, so it needs no id. */
  readonly object = new StoreObject(0)
  /** By database. */
  readonly spaces = new Map<number, PrefixSpace>()
  readonly queues = new Map<number, ReadyQueue>()
  readonly totals = new Map<number, PrefixTotal>()
  readonly profiles = new Map<number, CountedProfile>()
  readonly ownPolicies = new OwnPolicies(() => this.rows.misses.blocking(() => this.markDirty()))
  /** The running command has changed the key of a packed stream with FSYNC ALWAYS. */
  needsSync = false
  #lastNumber = 0
  #lastTimer = 0

  constructor(readonly rows: Rows) {
    super()
  }

  /** Creates the book in which the streams of `rows` find their profiles. */
  static attach(rows: Rows): PrefixRegistry {
    const registry = new PrefixRegistry(rows)
    registries.set(rows, registry)
    return registry
  }

  /** Offline tools load it on first use. @throws CorruptionError */
  static of(rows: Rows): PrefixRegistry {
    let registry = registries.get(rows)
    if (registry === undefined) {
      registry = new PrefixRegistry(rows)
      registry.load()
      registries.set(rows, registry)
    }
    return registry
  }

  /** @throws CorruptionError */
  load(): void {
    const bytes = this.rows.read(Table.Server, RECORD_KEY)
    if (bytes === undefined) return
    try {
      const [version, lastNumber, lastTimer, spaces, own] = packr.unpack(bytes) as Stored
      if (version !== VERSION) throw new Error('its version is unknown')
      this.#lastNumber = lastNumber
      this.#lastTimer = lastTimer
      if (own !== undefined) this.ownPolicies.load(own)
      for (const [database, ...stored] of spaces) this.spaces.set(database, new PrefixSpace(this, ...stored))
    } catch (error) {
      throw new CorruptionError(`meta row "prefixes": ${(error as Error).message}`)
    }
  }

  /** Creates it if necessary. */
  spaceOf(database: number): PrefixSpace {
    return this.spaces.getOrInsertComputed(database, () => {
      this.markDirty()
      return new PrefixSpace(this)
    })
  }

  get hasUncounted(): boolean {
    for (const space of this.spaces.values()) if (space.adoption.hasUncounted) return true
    return false
  }

  /** A database without prefixes then pays for none. */
  dropUnused(): void {
    if (this.hasUncounted) return
    for (const [database, space] of this.spaces) {
      if (!space.isUnused) continue
      space.endPass(true)
      this.spaces.delete(database)
    }
  }

  /** SWAPDB. */
  swap(a: number, b: number): void {
    const [first, second] = [this.spaces.get(a), this.spaces.get(b)]
    if (first === second) return
    this.markDirty()
    this.spaces.delete(a)
    this.spaces.delete(b)
    if (first !== undefined) this.spaces.set(b, first)
    if (second !== undefined) this.spaces.set(a, second)
  }

  /** For a queue, a total or a profile. */
  newNumber(): number {
    // A profile is made on demand, also for a command that only reads.
    this.rows.misses.blocking(() => this.markDirty())
    return ++this.#lastNumber
  }

  /** For the timer of a packed stream, or a ticket of a total. */
  newTimer(): number {
    this.markDirty()
    return ++this.#lastTimer
  }

  /** Loads and verifies the stored row. */
  check(inspection: Inspection): void {
    inspection.attempt(() => this.load())
    for (const queue of this.queues.values()) queue.check(inspection)
    for (const total of this.totals.values()) total.check(inspection)
  }

  markDirty(): void {
    this.rows.markDirty(this)
  }

  rowKey(): Buffer {
    return RECORD_KEY
  }

  encodeRow(): Buffer {
    const spaces = Array.from(this.spaces, ([database, space]): StoredDatabase => {
      return [database, space.stored(), space.totals.all.map(total => total.stored())]
    })
    const stored: Stored = [VERSION, this.#lastNumber, this.#lastTimer, spaces, this.ownPolicies.stored()]
    return Buffer.from(packr.pack(stored))
  }

  rowBytes(): number {
    return ITEM_BYTES * (1 + this.queues.size + this.totals.size + this.profiles.size) + this.ownPolicies.sharedBytes
  }
}
