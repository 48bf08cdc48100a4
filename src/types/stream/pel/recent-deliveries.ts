// The latest first deliveries of a group, in one array in front of the trees of its PEL. Most entries are acknowledged
// within milliseconds, and then touch no page. The others move to the trees when the array is full, when a command
// needs the trees complete, and before each checkpoint.
//
// Invariants: (1) the IDs ascend, and are above all in the trees; (2) the array is empty at a snapshot point, so what
// is stored knows nothing of it; (3) the group and each owner are dirty, and so stay in memory.

import { assert } from '../../../base/assert.js'
import { copyBytes } from '../../../base/copy-bytes.js'
import type { StreamIdList } from '../../../base/stream-id-list.js'
import { STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Rows } from '../../../storage/rows.js'
import type { EntryRun } from '../entries/entry-run.js'
import { compareWith, rankAmong, readId, writeCount } from '../packed/layout.js'
import { deliveredMsAt, PEL_RECORD, PEL_RECORD_BYTES } from './pel-record.js'

const RECORDS_MIN = 16
const RECORDS_MAX = 1024
/** A larger delivery fills pages of the trees, which costs little for each entry. */
const DELIVERY_MAX = 128
/** For all groups together. These bound the memory, and the pause before a checkpoint. */
const TOTAL_RECORDS_MAX = 8192
const TOTAL_CAPACITY_MAX = 65_536
/** A record and the reference to its owner. */
const SLOT_BYTES = PEL_RECORD_BYTES + 8
const NO_BYTES = Buffer.alloc(0)
const NO_VIEW = new DataView(new ArrayBuffer(0))

export interface RecentOwner {
  readonly number: number
  /** How many of its pending entries are recent deliveries. */
  recentCount: number
}

/** What the arrays of one store share. */
interface Budget {
  readonly users: Set<{ expire(): void }>
  records: number
  capacity: number
}

const budgets = new WeakMap<Rows, Budget>()

/** Undefined for a store without checkpoints. */
function budgetOf(rows: Rows): Budget | undefined {
  const known = budgets.get(rows)
  if (known !== undefined || rows.beforeSnapshot === undefined) return known
  const budget: Budget = { users: new Set(), records: 0, capacity: 0 }
  budgets.set(rows, budget)
  rows.beforeSnapshot(() => {
    for (const user of budget.users) user.expire()
    assert(budget.records === 0 && budget.capacity === 0, 'no delivery is recent at a snapshot point')
  })
  return budget
}

export class RecentDeliveries<Owner extends RecentOwner> {
  count = 0
  /** Records as in a page of the PEL. Those in [#from, #to) that have an owner are pending, as both ends are. */
  bytes = NO_BYTES
  #view: DataView = NO_VIEW
  #owners: (Owner | undefined)[] = []
  #from = 0
  #to = 0
  readonly #budget: Budget | undefined

  /** @param writeBack moves the records to the trees, by drain() */
  constructor(
    private readonly rows: Rows,
    private readonly writeBack: () => void,
  ) {
    this.#budget = budgetOf(rows)
  }

  /** These two need a record. */
  get firstId(): StreamId {
    return readId(this.#view, this.#from * PEL_RECORD_BYTES)
  }

  get lastId(): StreamId {
    return readId(this.#view, (this.#to - 1) * PEL_RECORD_BYTES)
  }

  /** Needs a record too. */
  endsBefore(id: StreamId): boolean {
    return compareWith(this.#view, (this.#to - 1) * PEL_RECORD_BYTES, id) < 0
  }

  /** Whether only this array can have `id`. */
  covers(id: StreamId): boolean {
    return this.count > 0 && compareWith(this.#view, this.#from * PEL_RECORD_BYTES, id) <= 0
  }

  /** The place of the pending entry `id`, or -1. The array must cover it. */
  indexOf(id: StreamId): number {
    const [view, from] = [this.#view, this.#from]
    if (compareWith(view, from * PEL_RECORD_BYTES, id) === 0) return from
    const index = from + rankAmong(view, from * PEL_RECORD_BYTES, PEL_RECORD_BYTES, this.#to - from, id)
    const isThere = index < this.#to && this.#owners[index] !== undefined
    return isThere && compareWith(view, index * PEL_RECORD_BYTES, id) === 0 ? index : -1
  }

  ownerAt(index: number): Owner {
    return this.#owners[index]!
  }

  /** Makes room for `added` records. False if they belong in the trees, as all do on a nearly full disk. */
  reserve(added: number): boolean {
    const budget = this.#budget
    if (budget === undefined || added > DELIVERY_MAX || this.rows.takesDeltas !== true) return false
    if (budget.records + added > TOTAL_RECORDS_MAX) return false
    const capacity = this.#owners.length
    if (this.#to + added <= capacity) return true
    // Half of the array stays free, so that compacting it is rare.
    const wanted = Math.max(2 * (this.count + added), capacity, RECORDS_MIN)
    if (wanted > 2 * RECORDS_MAX || budget.capacity + wanted - capacity > TOTAL_CAPACITY_MAX) return false
    this.#compactInto(wanted === capacity ? capacity : Math.max(wanted, Math.min(2 * capacity, 2 * RECORDS_MAX)))
    return true
  }

  /** After reserve(). Each entry is delivered once, at `nowMs`. */
  add(runs: readonly EntryRun[], owner: Owner, nowMs: number): void {
    const [view, first] = [this.#view, this.#to]
    for (let i = 0; i < runs.length; i++) {
      const { page, index, entries } = runs[i]
      page.index().putIds(index, entries, view, this.#to * PEL_RECORD_BYTES, PEL_RECORD_BYTES)
      this.#to += entries
    }
    for (let i = first; i < this.#to; i++) {
      const at = i * PEL_RECORD_BYTES + STREAM_ID_BYTES
      writeCount(view, at + PEL_RECORD.DELIVERED_MS, nowMs)
      writeCount(view, at + PEL_RECORD.DELIVERIES, 1)
      view.setUint32(at + PEL_RECORD.CONSUMER, owner.number)
      this.#owners[i] = owner
    }
    this.#count(owner, this.#to - first)
  }

  /** Removes the record at `index`, which is that of ids[from], and those that follow it in both. Returns how many. */
  removeRun(index: number, ids: StreamIdList, from: number): number {
    const owners = this.#owners
    const owner = owners[index]!
    const max = Math.min(ids.count - from, this.#to - index)
    let run = 0
    do owners[index + run++] = undefined
    while (
      run < max &&
      owners[index + run] === owner &&
      ids.equalsAt(from + run, this.bytes, (index + run) * PEL_RECORD_BYTES)
    )
    this.#count(owner, -run)
    if (this.count === 0) this.#from = this.#to = 0
    else {
      while (owners[this.#from] === undefined) this.#from++
      while (owners[this.#to - 1] === undefined) this.#to--
    }
    return run
  }

  /** Empties the array. @param take gets each run of records that one owner got at one time, as bytes[at, …) */
  drain(take?: (owner: Owner, at: number, count: number, deliveredMs: number) => void): void {
    const [owners, from, to] = [this.#owners, this.#from, this.#to]
    const timeAt = (index: number): number => deliveredMsAt(this.bytes, index * PEL_RECORD_BYTES + STREAM_ID_BYTES)
    this.#from = this.#to = 0
    for (let index = from, end; index < to; index = end) {
      const owner = owners[index]
      end = index + 1
      if (owner === undefined) continue
      while (end < to && owners[end] === owner && timeAt(end) === timeAt(index)) end++
      this.#count(owner, index - end)
      take?.(owner, index * PEL_RECORD_BYTES, end - index, timeAt(index))
    }
    owners.fill(undefined, from, to)
    assert(this.count === 0, 'each record has an owner')
  }

  /** Before a snapshot point. */
  expire(): void {
    if (this.count > 0) this.writeBack()
    this.release()
  }

  /** Forgets the records, and frees the array. */
  release(): void {
    this.drain()
    if (this.#owners.length > 0) this.#compactInto(0)
  }

  #count(owner: Owner, delta: number): void {
    this.count += delta
    owner.recentCount += delta
    this.#budget!.records += delta
  }

  /** Moves the records to the front of an array of this capacity. */
  #compactInto(capacity: number): void {
    const [budget, bytes, owners] = [this.#budget!, this.bytes, this.#owners]
    if (capacity !== owners.length) {
      budget.capacity += capacity - owners.length
      this.rows.cache.heldBytes += (capacity - owners.length) * SLOT_BYTES
      this.bytes = capacity === 0 ? NO_BYTES : Buffer.allocUnsafeSlow(capacity * PEL_RECORD_BYTES)
      this.#view = capacity === 0 ? NO_VIEW : new DataView(this.bytes.buffer)
      this.#owners = Array<Owner | undefined>(capacity).fill(undefined)
      if (capacity === 0) budget.users.delete(this)
      else budget.users.add(this)
    }
    let to = 0
    for (let i = this.#from; i < this.#to; i++) {
      const owner = owners[i]
      if (owner === undefined) continue
      owners[i] = undefined
      copyBytes(bytes, i * PEL_RECORD_BYTES, (i + 1) * PEL_RECORD_BYTES, this.bytes, to * PEL_RECORD_BYTES)
      this.#owners[to++] = owner
    }
    this.#from = 0
    this.#to = to
  }
}
