// The groups or producers of a stream, or the consumers of a group: named parts with a row each in Table.Parts. The
// first use scans their rows. Afterwards each part is either loaded or listed in a compact index, and clean ones move
// to the index under memory pressure.
//
// Invariants: (1) no part is changed before the scan has ended, except to drop it; (2) a part that was handed out
// stays loaded until its command ends, and for as long as the stream is pinned. visit() hands nothing out.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import { WorkingMemory } from '../../base/working-memory.js'
import { Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { PartHolder, Rows } from '../../storage/rows.js'
import { LoadedParts } from './loaded-parts.js'
import type { Part } from './loaded-parts.js'
import { PartIndex } from './part-index.js'
import type { VisitFigures } from './part-index.js'
import { PART, partKey, partPrefix } from './part-key.js'
import { prefetchParts } from './part-prefetch.js'

/** Rows read before others get their turn: about half a millisecond. */
const READ_AT_ONCE = 128
const UNLOAD_AT_ONCE = 64
const SURPLUS_BATCHES = 6
/** So few parts are unloaded only with their owner. */
const FEW_PARTS = 8
/** A scan only indexes the parts beyond these. */
const SCAN_LOADS_MAX = 1024
/** Beyond those, one visited part stays loaded for so many bytes of the page cache. */
const CACHE_BYTES_PER_VISITED = 32_768

/** What a part takes that has changed while it was lent, with its trees, about. */
const CHANGED_PART_BYTES = 8192

export interface PartOwner {
  readonly rows: Rows
  readonly object: StoreObject
}

export abstract class PartTable<T extends Part, O extends PartOwner = PartOwner> implements PartHolder {
  readonly #loaded = new LoadedParts<T>()
  /** Undefined while it would be empty. */
  #unloaded: PartIndex | undefined
  readonly size: number
  #state: 'scanning' | 'open' | 'dropping'
  #scannedUpTo: Buffer | undefined
  /** Where loading all of them, and unloading, resume. */
  #toLoad: IterableIterator<number> | undefined
  #toUnload: Iterator<T> | undefined

  /** @param stored the number of rows, as the owner's row gives it */
  constructor(
    readonly parent: O,
    stored: number,
  ) {
    this.size = stored
    this.#state = stored === 0 ? 'open' : 'scanning'
  }

  protected abstract get kind(): keyof typeof PART
  /** @throws CorruptionError */
  protected abstract decode(key: Buffer, value: Buffer): T
  /** What the index keeps of a part that is about to be unloaded: see eachUnloaded(). */
  protected abstract figuresOf(part: T): number[]
  /** Spares the figures of a part that cannot be unloaded. */
  protected isKnownDirty(_part: T): boolean {
    return false
  }

  /** Called once for each stored part, when the scan finds it. */
  protected onScanned(_part: T): void {}

  /** The id that an only part probably has. A point read is cheaper than a scan. */
  protected get likelyId(): number {
    return 1
  }

  protected get dropping(): boolean {
    return this.#state === 'dropping'
  }

  /** Scans the rows, or resumes that. @throws CorruptionError, PageMiss, as do all methods that return parts */
  open(): void {
    if (this.#state === 'scanning') this.openSome(Infinity)
  }

  /** As open(), for background work that cannot miss: reads at most `max` rows. True if the table is open then. */
  openSome(max: number): boolean {
    if (this.#state !== 'scanning') return true
    // Nothing unloads read-only parts, and a group or producer can be large.
    return this.#scan(this.parent.rows.readOnly === true && this.kind !== 'consumer' ? FEW_PARTS : SCAN_LOADS_MAX, max)
  }

  get(name: string): T | undefined {
    this.open()
    return this.#loaded.get(name) ?? this.#loadNamed(name)
  }

  withId(id: number): T | undefined {
    this.open()
    return this.#loaded.withId(id) ?? this.#load(id)
  }

  /** As withId(), but an unloaded part stays so, and only its record's fields may be used. It may be a deleted one. */
  peek(id: number): T | undefined {
    this.open()
    const loaded = this.#loaded.withId(id)
    if (loaded !== undefined) return loaded
    const part = this.#read(id)
    part?.unload()
    return part
  }

  /**
   * Shows a part to `visit`, with blocking reads. Among very many, a part that was unloaded is unloaded again unless it
   * has changed, so `visit` must not keep it. Returns false if it was deleted.
   * @throws PageMiss only to yield
   */
  visit(id: number, visit: (part: T) => void): boolean {
    if (this.dropping) return false
    this.open()
    const { misses } = this.parent.rows
    const loaded = this.#loaded.withId(id)
    const part = loaded ?? misses.blocking(() => this.#load(id))
    if (part === undefined) {
      if (this.#unloaded?.has(id) === true) throw this.#missing()
      return false
    }
    misses.blocking(() => visit(part), misses.armed)
    if (loaded === undefined && this.#hasSurplus) this.#unloadIfClean(part)
    return true
  }

  get #hasSurplus(): boolean {
    return this.#loaded.size > Math.max(SCAN_LOADS_MAX, this.parent.rows.cache.bytesMax / CACHE_BYTES_PER_VISITED)
  }

  /** Of all parts, ascending. */
  numbers(): Float64Array {
    this.open()
    const numbers = new Float64Array(this.size)
    let count = 0
    for (const part of this.#loaded.values()) numbers[count++] = part.number
    numbers.set(this.#unloaded?.ids() ?? [], count)
    return numbers.sort()
  }

  /** Loads all of them. Ascending by the bytes of the name. */
  all(): readonly T[] {
    this.#loadAll()
    return this.#loaded.sorted()
  }

  /**
   * As all(), but among very many each is valid only until the next is taken, and all further reads block.
   * @throws ReplyError OOM if too many of them change, and so stay loaded
   */
  inOrder(): Iterable<T> {
    return this.size <= SCAN_LOADS_MAX ? this.all() : this.#lendInOrder()
  }

  *#lendInOrder(): Generator<T> {
    this.open()
    this.parent.rows.misses.disarm()
    const named: { name: string; number: number }[] = []
    this.inspect(({ name, number }) => named.push({ name, number }))
    const memory = new WorkingMemory()
    for (const { number } of named.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      const loaded = this.#loaded.withId(number)
      const part = loaded ?? this.#load(number)
      if (part === undefined) throw this.#missing()
      yield part
      if (loaded === undefined && this.#hasSurplus && !this.#unloadIfClean(part)) memory.charge(CHANGED_PART_BYTES)
    }
  }

  /** Loads all of them. In no order; those that come meanwhile may be among them. */
  values(): IterableIterator<T> {
    this.#loadAll()
    return this.#loaded.values()
  }

  /** Reads nothing. */
  loaded(): Iterable<T> {
    return this.#loaded.values()
  }

  /** Reads nothing. */
  loadedWithId(id: number): T | undefined {
    return this.#loaded.withId(id)
  }

  /** Visits the figures of the parts that loaded() does not give. */
  protected eachUnloaded(visit: VisitFigures): void {
    this.open()
    this.#unloaded?.each(visit)
  }

  /** Loads these parts, and gives all loaded ones, ascending by the bytes of the name. */
  protected sortedWith(ids: readonly number[]): readonly T[] {
    this.load(ids)
    return this.#loaded.sorted()
  }

  protected load(ids: readonly number[]): void {
    const { misses } = this.parent.rows
    for (const [i, id] of ids.entries()) {
      if (misses.blocking(() => this.withId(id)) === undefined) throw this.#missing()
      if ((i + 1) % READ_AT_ONCE === 0) misses.yield()
    }
  }

  /** Shows an unloaded part to `visit`, which must neither change nor keep it. */
  protected inspectStored(id: number, visit: (part: T) => void): void {
    const part = this.parent.rows.misses.blocking(() => this.#read(id))
    if (part === undefined) throw this.#missing()
    visit(part)
    part.unload()
  }

  /** Visits all of them and leaves the unloaded ones so. `visit` must neither change nor keep a part. */
  inspect(visit: (part: T) => void): void {
    this.open()
    for (const part of this.#loaded.values()) visit(part)
    for (const id of this.#unloaded?.ids() ?? []) this.inspectStored(id, visit)
  }

  /**
   * All parts, for a copy. Writable rows give inOrder(). Read-only rows give them in stored order, and if there are
   * many, each is unloaded when the next is taken.
   */
  toCopy(): Iterable<T> {
    if (this.parent.rows.readOnly !== true) return this.inOrder()
    const fitsInMemory = this.#state === 'open' ? this.#unloaded === undefined : this.size <= FEW_PARTS
    return fitsInMemory ? this.values() : this.#stored()
  }

  /** The stored parts whose rows can be read, for a repair. They do not count as loaded. */
  intact(): T[] {
    const parts: T[] = []
    for (const { key, value } of this.parent.rows.scan(Table.Parts, this.#prefix)) {
      const part = unlessCorrupt(() => this.decode(key, value), undefined)
      if (part !== undefined) parts.push(part)
    }
    return parts
  }

  *#stored(): Generator<T> {
    let found = 0
    for (const { key, value } of this.parent.rows.scan(Table.Parts, this.#prefix)) {
      const part = this.decode(key, value)
      found++
      yield part
      part.unload()
    }
    this.#checkCount(found)
  }

  #checkCount(found: number): void {
    if (found === this.size) return
    throw new CorruptionError(`${this.#ownerName} has ${found} ${this.kind}s instead of ${this.size}`)
  }

  /** Each intact part that exists now, loaded when its turn comes. It may span commands without a pin. */
  lazily(): Iterator<T> {
    this.open()
    return this.#each(
      Array.from(this.#loaded.values(), part => part.number),
      this.#unloaded?.ids() ?? [],
    )
  }

  *#each(...lists: Iterable<number>[]): Generator<T> {
    const { misses } = this.parent.rows
    for (const ids of lists) {
      for (const id of ids) {
        const part = misses.blocking(() => unlessCorrupt(() => this.withId(id), undefined))
        if (part !== undefined) yield part
      }
    }
  }

  /** A new part, whose name get() did not find. */
  protected insert(this: Mutable<PartTable<T, O>>, part: T): void {
    assert(this.#state === 'open', 'a part is added to an open table')
    this.size++
    this.#keep(part)
  }

  /** A loaded part. The caller sees to its row and its memory. */
  protected erase(this: Mutable<PartTable<T, O>>, part: T): void {
    this.size--
    this.#forget(part)
  }

  /**
   * The remaining intact parts, loaded one at a time, for dropping the owner. The caller releases each one before it
   * asks for the next. If it stops earlier, the next call begins with the same part.
   */
  *drain(): Generator<T> {
    const { rows } = this.parent
    if (this.#state === 'scanning') this.#scannedUpTo ??= this.#prefix
    this.#state = 'dropping'
    rows.cache.partHolders.delete(this)
    for (const part of this.#loaded.values()) yield* this.#lend(part)
    for (const part of this.#each((this.#toLoad ??= this.#unloaded?.ids().values()) ?? [])) yield* this.#lend(part)
    this.#dropIndex()
    if (this.#scannedUpTo === undefined) return
    for (const { key, value } of rows.scan(Table.Parts, this.#prefix, this.#scannedUpTo)) {
      this.#scannedUpTo = key
      const part = unlessCorrupt(() => this.decode(key, value), undefined)
      if (part === undefined) continue
      this.#loaded.add(part)
      yield* this.#lend(part)
    }
  }

  *#lend(part: T): Generator<T> {
    yield part
    if (this.#loaded.withId(part.number) === part) this.#forget(part)
  }

  /** After all that drain() gave were deleted: corrupt rows go with the owner. */
  drained(this: Mutable<PartTable<T, O>>): void {
    this.size = 0
  }

  /** The owner is being unloaded, so all parts are clean. */
  unload(): void {
    for (const part of this.#loaded.values()) {
      const unloaded = part.unload()
      assert(unloaded, 'the parts of a clean owner are clean')
    }
    this.close()
  }

  /** Releases the table's own memory. `size` stays, for a running checkpoint. */
  protected close(): void {
    if (this.#loaded.size > FEW_PARTS) this.parent.rows.cache.partHolders.delete(this)
    this.#dropIndex()
  }

  /** For work that goes through very many parts and holds none of them now: unloads some, if too many are loaded. */
  unloadSurplus(): void {
    for (let left = SURPLUS_BATCHES; left > 0 && this.#loaded.size > SCAN_LOADS_MAX; left--) this.unloadSome()
  }

  unloadSome(): boolean {
    if (this.parent.object.pinned) return false
    const parts = (this.#toUnload ??= this.#loaded.values())
    for (let left = UNLOAD_AT_ONCE; left > 0 && this.#toUnload !== undefined; left--) {
      const next = parts.next()
      if (next.done === true) this.#toUnload = undefined
      else this.#unloadIfClean(next.value)
    }
    return this.#toUnload !== undefined
  }

  #unloadIfClean(part: T): boolean {
    if (this.isKnownDirty(part)) return false
    const figures = this.figuresOf(part)
    if (!part.unload()) return false
    this.#loaded.forgetOrder()
    this.#forget(part)
    this.#index(part, figures)
    return true
  }

  #keep(part: T): void {
    const { rows } = this.parent
    this.#loaded.add(part)
    // Read-only tools leave their values to the garbage collector, so the cache must not refer to them.
    if (this.#loaded.size === FEW_PARTS + 1 && rows.readOnly !== true) rows.cache.partHolders.add(this)
  }

  #forget(part: T): void {
    this.#loaded.delete(part)
    if (this.#loaded.size !== FEW_PARTS) return
    this.parent.rows.cache.partHolders.delete(this)
    this.#toUnload = undefined
  }

  #index(part: T, figures: readonly number[]): void {
    const before = this.#unloaded?.memoryBytes ?? 0
    const index = (this.#unloaded ??= new PartIndex(figures.length))
    index.add(part.name, part.number, figures)
    this.parent.rows.cache.heldBytes += index.memoryBytes - before
    this.#toLoad = undefined
  }

  #dropIndex(): void {
    this.parent.rows.cache.heldBytes -= this.#unloaded?.memoryBytes ?? 0
    this.#unloaded = this.#toLoad = undefined
  }

  #scan(loadsMax: number, rowsMax = Infinity): boolean {
    const { rows } = this.parent
    // Tools scan, so that they find surplus rows.
    const guesses = this.size === 1 && this.#scannedUpTo === undefined && rows.readOnly !== true
    const sole = guesses ? this.#read(this.likelyId) : undefined
    if (sole !== undefined) this.#scanned(sole, loadsMax)
    else {
      prefetchParts(this.parent, PART[this.kind], this.#scannedUpTo, Math.min(this.size, READ_AT_ONCE))
      let count = 0
      for (const { key, value } of rows.scan(Table.Parts, this.#prefix, this.#scannedUpTo)) {
        this.#scanned(this.decode(key, value), loadsMax)
        this.#scannedUpTo = key
        if (++count === rowsMax) return false
        if (count % READ_AT_ONCE === 0) rows.misses.yield()
      }
    }
    this.#checkCount(this.#loaded.size + (this.#unloaded?.size ?? 0))
    this.#scannedUpTo = undefined
    this.#state = 'open'
    return true
  }

  #scanned(part: T, loadsMax: number): void {
    this.onScanned(part)
    if (this.#loaded.size < loadsMax) return this.#keep(part)
    const figures = this.figuresOf(part)
    part.unload()
    this.#index(part, figures)
  }

  #loadAll(): void {
    if (this.#state === 'scanning') this.#scan(Infinity)
    if (this.#unloaded === undefined) return
    const { misses } = this.parent.rows
    const ids = this.#toLoad ?? this.#unloaded.ids().values()
    let count = 0
    for (const id of ids) {
      // A read that fails must be repeated by the next attempt.
      this.#toLoad = undefined
      misses.blocking(() => this.withId(id))
      if (this.#unloaded === undefined) return
      this.#toLoad = ids
      if (++count % READ_AT_ONCE === 0) misses.yield()
    }
    this.#toLoad = undefined
    throw this.#missing()
  }

  #loadNamed(name: string): T | undefined {
    if (this.#unloaded === undefined) return undefined
    for (const id of this.#unloaded.candidates(name)) {
      const part = this.#load(id)
      if (part === undefined) throw this.#missing()
      if (part.name === name) return part
    }
    return undefined
  }

  #load(id: number): T | undefined {
    const index = this.#unloaded
    const part = index && this.#read(id)
    if (index === undefined || part === undefined) return undefined
    if (!index.delete(part.name, id)) {
      // Deleted since the last checkpoint.
      part.unload()
      return undefined
    }
    if (index.size === 0) this.#dropIndex()
    this.#keep(part)
    return part
  }

  #read(id: number): T | undefined {
    const { rows, object } = this.parent
    assert(!object.unloaded, 'an unloaded value is not read')
    const key = partKey(object, PART[this.kind], id)
    const value = rows.read(Table.Parts, key, this.kind === 'producer' ? undefined : 'pooled')
    return value && this.decode(key, value)
  }

  get #prefix(): Buffer {
    return partPrefix(this.parent.object, PART[this.kind])
  }

  get #ownerName(): string {
    return `${this.kind === 'consumer' ? 'group' : 'stream'} ${this.parent.object.id}`
  }

  #missing(): CorruptionError {
    return new CorruptionError(`${this.#ownerName} has lost the row of a ${this.kind}`)
  }
}
