// The timers of all streams and groups, ordered by due time, and the key of each stream that has a policy. Both are
// paged trees that checkpoints write together with the streams. See docs/internals/delivery.md#timers.
//
// A timer that is due soon stays in memory until the next checkpoint, so a timer removed before then touches no page.
//
// Invariants: (1) a timer may be early or stale but never late; (2) no timer is only in memory at the snapshot point of
// a checkpoint, and replay sets the timers that came later. The index is derived, so a corrupt index is emptied and
// rebuilt.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../../../base/errors.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { verifiesCheckpoints } from '../../../storage/checkpoint/snapshot-verifier.js'
import { getU48, idKey, putU48, Row, StoreObject, Table } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import { checkVersion, joinSections, splitSections } from '../../stream/row-sections.js'
import { ItemTree } from './item-tree.js'
import { compareTimers, NearTimers } from './near-timers.js'
import type { Timer, TimerTarget } from './near-timers.js'

const RECORD_KEY = Buffer.from('timers')
const WHAT = 'the timer index'
const VERSION = 2
const LATEST_MS_AT = 2
/** In version 1, the fixed part of the record ends at LATEST_MS_AT. */
const FIXED_BYTES = 8
const RECORD_BYTES = 256
const TIMER = { DUE_MS: 0, STREAM: 6, GROUP: 12, BYTES: 18 } as const
const GENERATION_BYTES = 4
/** A timer that is further away is stored at once: such timers may span many cold pages and delay a checkpoint. */
const NEAR_MS = 3_600_000
/** The number of timers that move to the tree together when too many are in memory. */
const SPILLED_AT_ONCE = 64
const PURGED_AT_ONCE = 256
const IS_VERIFYING = verifiesCheckpoints()

/** The latest time that a timer can have, in the year 10889. */
export const TIME_MS_MAX = 2 ** 48 - 1

export type { Timer, TimerTarget }

export interface StreamLocation {
  /** Of the key directory; it follows SWAPDB and FLUSHDB. */
  readonly generation: number
  readonly key: string
}

/** A packed stream has no object id, so its one timer has a number and holds the location itself. */
export function packedTimer(number: number, { generation, key }: StreamLocation): TimerTarget {
  const generationText = String.fromCharCode(
    generation >>> 24,
    (generation >>> 16) & 255,
    (generation >>> 8) & 255,
    generation & 255,
  )
  return { streamId: 0, groupId: number, groupName: generationText + key }
}

export interface WriteObserver {
  /** Called once the command that wrote has ended. True when its reply must wait for a journal sync. */
  afterWrite(nowMs: number): boolean
}

const indexes = new WeakMap<Rows, TimerIndex>()
const scratch = Buffer.alloc(TIMER.BYTES)

export class TimerIndex extends Row {
  readonly table = Table.Server
  readonly owner = undefined
  /** Owns the pages in memory. It is never dropped, so it needs no id. */
  readonly object = new StoreObject(0)
  /** The policies of the streams that the running command has changed. */
  readonly written: WriteObserver[] = []
  /** No timer is due before this. */
  soonestMs = Infinity
  /** Called when `soonestMs` falls. */
  onSooner: (() => void) | undefined
  /** How often it was emptied. */
  resets = 0
  /** Timers are missing until every stream has registered again. */
  readonly incomplete: boolean = false
  /** While it is incomplete: the ids of the streams that have registered without the timers of their many groups. */
  readonly crowdedStreams = new Set<number>()
  /** The latest Unix ms at which a deadline may have been set. A clock that shows less has stepped back. */
  readonly latestMs: number = 0
  #timers = new ItemTree(this)
  #locations = new ItemTree(this)
  #near = new NearTimers()
  /** Gives the Unix ms of the running command. Undefined where every timer is stored at once. */
  #nowMs: (() => number) | undefined

  constructor(readonly rows: Rows) {
    super()
  }

  /** Creates the index in which the streams of `rows` keep their timers. */
  static attach(rows: Rows, nowMs: () => number): TimerIndex {
    const index = new TimerIndex(rows)
    indexes.set(rows, index)
    if (rows.beforeSnapshot === undefined) return index
    rows.beforeSnapshot(() => rows.misses.blocking(() => index.#spill(Infinity)))
    index.#nowMs = nowMs
    return index
  }

  /** Undefined in offline tools. */
  static of(rows: Rows): TimerIndex | undefined {
    return indexes.get(rows)
  }

  /** False when none is stored. */
  load(this: Mutable<TimerIndex>): boolean {
    const isStored = unlessCorrupt(() => this.#read(), undefined)
    if (isStored === undefined) this.incomplete = true
    return isStored ?? true
  }

  #read(this: Mutable<TimerIndex>): boolean {
    const bytes = this.rows.read(Table.Server, RECORD_KEY)
    if (bytes === undefined) return false
    const [version, fixedBytes] = bytes[0] === 1 ? [1, LATEST_MS_AT] : [VERSION, FIXED_BYTES]
    checkVersion(bytes, fixedBytes, version, WHAT)
    const [timers, locations] = splitSections(bytes, fixedBytes, 2, WHAT)
    this.latestMs = version === 1 ? 0 : getU48(bytes, LATEST_MS_AT)
    this.incomplete = bytes[1] === 1
    this.#timers = new ItemTree(this, timers)
    this.#locations = new ItemTree(this, locations)
    this.soonestMs = 0
    return true
  }

  get timerCount(): number {
    return this.#timers.count + this.#near.count
  }

  /** The number of timers that are not in the paged tree. */
  get nearCount(): number {
    return this.#near.count
  }

  get streamCount(): number {
    return this.#locations.count
  }

  /** Notes that a deadline may have been set at `nowMs`. */
  noteTime(nowMs: number): void {
    if (nowMs > this.latestMs) this.#setLatest(nowMs)
  }

  /** Lowers `latestMs`. Call once no deadline's wait begins after `nowMs`. */
  resetTime(nowMs: number): void {
    if (nowMs < this.latestMs) this.#setLatest(nowMs)
  }

  #setLatest(this: Mutable<TimerIndex>, unixMs: number): void {
    this.markDirty()
    this.latestMs = Math.min(unixMs, TIME_MS_MAX)
  }

  markComplete(this: Mutable<TimerIndex>): void {
    this.markDirty()
    this.incomplete = false
  }

  /** Empties it and asks for a rebuild. */
  reset(this: Mutable<TimerIndex>): void {
    this.markDirty()
    this.#timers.clear()
    this.#locations.clear()
    this.#near = new NearTimers()
    this.incomplete = true
    this.resets++
  }

  /** Moves a timer. Infinity for either time means no timer. False if no timer was found at `fromMs`. */
  move(target: TimerTarget, fromMs: number, toMs: number): boolean {
    assert(toMs >= 0, 'a timer has a time')
    this.markDirty()
    const wasSet = fromMs === Infinity || this.#remove(target, fromMs)
    if (toMs === Infinity) return wasSet
    if (!this.#isNear(toMs) || !this.#near.add(target, toMs)) this.ensure(target, toMs)
    while (this.#near.isOverfull) this.#spill(SPILLED_AT_ONCE)
    this.#noteDue(toMs)
    return wasSet
  }

  /** As move(), for a timer's owner, whose stored state says that the timer is set for `fromMs`. */
  reschedule(target: TimerTarget, fromMs: number, toMs: number): void {
    const wasSet = this.move(target, fromMs, toMs)
    // A run that fails or has to wait moves a due timer without updating the timer's owner.
    if (!IS_VERIFYING || wasSet || fromMs <= this.latestMs || this.incomplete) return
    // A flush removes a stream's timers and location before the stream is freed.
    assert(this.locationOf(target) === undefined, 'the index loses no timer')
  }

  /** Sets a timer that may be set already. */
  ensure(target: TimerTarget, dueMs: number): void {
    if (!this.#near.has(target, dueMs)) this.#store(target, dueMs)
    this.#noteDue(dueMs)
  }

  #isNear(dueMs: number): boolean {
    // On a disk that is nearly full, the cost of the next checkpoint must be known beforehand.
    return this.#nowMs !== undefined && dueMs <= this.#nowMs() + NEAR_MS && this.rows.takesDeltas === true
  }

  #noteDue(dueMs: number): void {
    if (dueMs >= this.soonestMs) return
    this.soonestMs = dueMs
    this.onSooner?.()
  }

  #remove(target: TimerTarget, dueMs: number): boolean {
    if (this.#near.delete(target, dueMs)) return true
    return this.#resetIfCorrupt(() => this.#timers.delete(timerKey(target, dueMs))) === true
  }

  #store(target: TimerTarget, dueMs: number): void {
    this.markDirty()
    this.#resetIfCorrupt(() => this.#timers.set(timerKey(target, dueMs), target.groupName))
  }

  /** Moves up to `max` timers from memory into the tree. */
  #spill(max: number): void {
    for (const timer of this.#near.takeLatest(max)) this.#store(timer, timer.dueMs)
  }

  /** The first `max` timers that are due at `fromMs` or later, and the time of the one after them. */
  due(nowMs: number, max: number, fromMs = 0): { timers: Timer[]; nextMs: number } {
    const stored = this.#resetIfCorrupt(() => this.#firstStored(nowMs, max + 1, fromMs)) ?? []
    const first = stored.concat(this.#near.first(nowMs, max + 1, fromMs)).sort(compareTimers)
    const timers = first.slice(0, max).filter(({ dueMs }) => dueMs <= nowMs)
    if (fromMs === 0) this.soonestMs = first.at(0)?.dueMs ?? Infinity
    return { timers, nextMs: first.at(timers.length)?.dueMs ?? Infinity }
  }

  /** As NearTimers.first(), in the tree. */
  #firstStored(nowMs: number, max: number, fromMs: number): Timer[] {
    const timers: Timer[] = []
    const from = Buffer.allocUnsafe(TIMER.STREAM)
    putU48(from, TIMER.DUE_MS, fromMs)
    for (const { key, value } of this.#timers.from(from)) {
      const dueMs = getU48(key, TIMER.DUE_MS)
      const [streamId, groupId] = [getU48(key, TIMER.STREAM), getU48(key, TIMER.GROUP)]
      if (timers.push({ dueMs, streamId, groupId, groupName: value.latin1Slice() }) === max || dueMs > nowMs) break
    }
    return timers
  }

  locationOf({ streamId, groupName }: TimerTarget): StreamLocation | undefined {
    const value =
      streamId === 0
        ? Buffer.from(groupName, 'latin1')
        : this.#resetIfCorrupt(() => this.#locations.get(idKey(streamId)))
    return value && decodeLocation(value)
  }

  /** The paged stream with a policy that has the next higher object id. It may have lost its key. */
  streamAfter(after: number): (StreamLocation & { readonly streamId: number }) | undefined {
    const [next] = this.#locations.from(idKey(after + 1))
    return next && { ...decodeLocation(next.value), streamId: getU48(next.key, 0) }
  }

  setLocation(streamId: number, { generation, key }: StreamLocation): void {
    const value = Buffer.allocUnsafe(GENERATION_BYTES + key.length)
    value.writeUInt32BE(generation)
    value.latin1Write(key, GENERATION_BYTES)
    this.markDirty()
    this.#resetIfCorrupt(() => this.#locations.set(idKey(streamId), value))
  }

  deleteLocation(streamId: number): void {
    this.markDirty()
    this.#resetIfCorrupt(() => this.#locations.delete(idKey(streamId)))
  }

  /** Empties `written`. True when one of those streams has FSYNC ALWAYS. */
  settleWrites(nowMs: number): boolean {
    let needsSync = false
    if (this.written.length > 0) this.noteTime(nowMs)
    while (this.written.length > 0) if (this.written.pop()!.afterWrite(nowMs)) needsSync = true
    return needsSync
  }

  /** Callers are in the middle of a change, which a corrupt index must not interrupt. */
  #resetIfCorrupt<T>(work: () => T): T | undefined {
    try {
      return work()
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      this.reset()
      return undefined
    }
  }

  /** As KeyValue.purge(). It first deletes the timers of packed streams that were flushed, which hold their names. */
  *purge(exists: (location: StreamLocation) => boolean): Steps {
    const deleteSome = (from: Buffer): Buffer | undefined => {
      const items = [...this.#timers.from(from).take(PURGED_AT_ONCE + 1)]
      const keys = items.map(({ key }) => Buffer.from(key))
      const isGone = items.map(({ key, value }) => getU48(key, TIMER.STREAM) === 0 && !exists(decodeLocation(value)))
      for (const [i, key] of keys.entries()) if (isGone[i]) this.#timers.delete(key)
      return keys.at(PURGED_AT_ONCE)
    }
    this.#spill(Infinity)
    for (let from: Buffer | undefined = Buffer.alloc(0); from !== undefined;) {
      from = yield* step((): Buffer | undefined => deleteSome(from!))
    }
    for (const tree of [this.#timers, this.#locations]) yield* tree.purge()
  }

  /** Loads and verifies the stored index. */
  check(inspection: Inspection): void {
    if (unlessCorrupt(() => this.#read(), undefined) === undefined) {
      inspection.foundRecoverable(`${WHAT} is corrupt; the server rebuilds it`)
    }
    for (const tree of [this.#timers, this.#locations]) tree.check(inspection, 'rebuildable items of the timer index')
  }

  markDirty(): void {
    this.rows.markDirty(this)
  }

  rowKey(): Buffer {
    return RECORD_KEY
  }

  encodeRow(): Buffer {
    const fixed = Buffer.alloc(FIXED_BYTES)
    fixed.set([VERSION, this.incomplete ? 1 : 0])
    putU48(fixed, LATEST_MS_AT, this.latestMs)
    assert(this.#near.count === 0, 'a checkpoint stores every timer')
    return joinSections(fixed, [this.#timers.encodeRoot(), this.#locations.encodeRoot()])
  }

  rowBytes(): number {
    return RECORD_BYTES
  }
}

function decodeLocation(value: Buffer): StreamLocation {
  return { generation: value.readUInt32BE(0), key: value.latin1Slice(GENERATION_BYTES) }
}

/** Valid until the next call. */
function timerKey({ streamId, groupId }: TimerTarget, dueMs: number): Buffer {
  putU48(scratch, TIMER.DUE_MS, dueMs)
  putU48(scratch, TIMER.STREAM, streamId)
  putU48(scratch, TIMER.GROUP, groupId)
  return scratch
}
