// The job records of a stream, in four trees of its policy. Records lie in the order of their entries, so a worker
// touches neighbouring pages however random the job IDs are. Layout: docs/format/jobs.md.
//
// Invariants: (1) a job ID and a location have at most one record each; (2) an ended record has one item among the
// endings. In a store that release 1.3.0 has repaired, a reference may be missing or lead nowhere.

import { assert } from '../../../base/assert.js'
import { getU48 } from '../../../storage/row.js'
import type { Item, ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, numberKey } from '../scheduler/keys.js'
import { decodeJob } from './job-record.js'
import type { JobRecord } from './job-record.js'

/** Names in the state of the stream's policy. */
export const JOB_STATE = {
  GROUP: 'job-group',
  FIELD: 'job-field',
  KEEP: 'job-keep',
  ENDINGS: 'job-endings',
  DUPLICATES: 'job-duplicates',
} as const

/** Numbers of the policy's trees. */
export const JOB_TREE = { IDS: 5, OPEN: 6, ENDED: 7, ENDINGS: 8 } as const

/** The disk space that is kept for each open job: for its ended record with short texts, and a small dead letter. */
export const JOB_CLAIM_BYTES = 384

/** The timer waits this long after a write or an expiry, so that it works in batches. */
export const JOB_TIMER_DELAY_MS = 1000

export interface JobSettings {
  readonly group: string
  readonly field: string
  readonly keepMs: number
}

export interface JobEnding {
  readonly number: number
  readonly location: string
}

export class JobRecords implements JobSettings {
  /** In memory only: where and when the search for removed jobs goes on, and the stream's writes when it began. */
  sweep = { from: '', atMs: 0, writes: -1 }
  readonly #policy: PolicyRecord
  readonly #locations: ItemTree
  readonly #open: ItemTree
  readonly #ended: ItemTree
  readonly #endings: ItemTree

  constructor(policy: PolicyRecord) {
    this.#policy = policy
    this.#locations = policy.tree(JOB_TREE.IDS)
    this.#open = policy.tree(JOB_TREE.OPEN)
    this.#ended = policy.tree(JOB_TREE.ENDED)
    this.#endings = policy.tree(JOB_TREE.ENDINGS)
  }

  get group(): string {
    return this.#policy.value(JOB_STATE.GROUP)!
  }

  get field(): string {
    return this.#policy.value(JOB_STATE.FIELD)!
  }

  get keepMs(): number {
    return this.#policy.counter(JOB_STATE.KEEP)
  }

  get lastEnding(): number {
    return this.#policy.counter(JOB_STATE.ENDINGS)
  }

  get openCount(): number {
    return this.#open.count
  }

  get endedCount(): number {
    return this.#endings.count
  }

  get count(): number {
    return this.openCount + this.endedCount
  }

  get bytes(): number {
    return this.#locations.bytes + this.#open.bytes + this.#ended.bytes + this.#endings.bytes
  }

  configure({ group, field, keepMs }: JobSettings): void {
    this.#policy.setValue(JOB_STATE.GROUP, group)
    this.#policy.setValue(JOB_STATE.FIELD, field)
    this.#policy.setCounter(JOB_STATE.KEEP, keepMs)
  }

  /** Removes the settings and all records, without reading them. */
  clear(): void {
    for (const name of Object.values(JOB_STATE)) this.#policy.setValue(name, undefined)
    for (const tree of [this.#locations, this.#open, this.#ended, this.#endings]) tree.clear()
  }

  get(id: string): JobRecord | undefined {
    const location = this.#locations.text(keyOf(id))
    const job = location === undefined ? undefined : this.at(location)
    return job?.id === id ? job : undefined
  }

  at(location: string): JobRecord | undefined {
    return this.openAt(location) ?? recordIn(this.#ended, location)
  }

  openAt(location: string): JobRecord | undefined {
    return recordIn(this.#open, location)
  }

  /** The record, unless a repair has lost it. */
  endedAt({ number, location }: JobEnding): JobRecord | undefined {
    const job = recordIn(this.#ended, location)
    return job?.ending === number ? job : undefined
  }

  /** False for an ended job whose place among the endings a repair has lost. */
  willExpire({ ending }: JobRecord): boolean {
    return this.#endings.has(endingKey(ending))
  }

  /** Jobs with entries come first, in the order of those. Nothing may change during the iteration. */
  *openFrom(location: string): Generator<JobRecord, undefined> {
    for (const { key, value } of this.#open.from(Buffer.from(location, 'latin1')))
      yield decodeJob(key.latin1Slice(), value)
  }

  endingsAfter(number: number, countMax: number): JobEnding[] {
    const endings: JobEnding[] = []
    for (const { key, value } of this.#endings.from(Buffer.from(endingKey(number + 1)))) {
      if (endings.push({ number: getU48(key, 0), location: value.latin1Slice() }) === countMax) break
    }
    return endings
  }

  /** Each record as stored, with its location as the key. */
  *items(): Generator<Item, undefined> {
    yield* this.#open.from()
    yield* this.#ended.from()
  }

  /** Reads what put() needs beyond the lookup that preceded it. */
  preload({ location, ending }: JobRecord): void {
    this.#ended.preload(keyOf(location))
    if (ending > 0) this.#endings.preload(endingKey(ending))
    else this.#open.preload(keyOf(location))
  }

  preloadId(id: string): void {
    this.#locations.preload(keyOf(id))
  }

  /** Replaces the records that have its ID or its location. @param bytes its encoding */
  put(job: JobRecord, bytes: Buffer): void {
    assert((job.outcome === 'open') === (job.ending === 0), 'exactly the ended jobs have a completion number')
    const old = this.at(job.location)
    if (old !== undefined) this.#remove(old)
    if (old?.id !== job.id) {
      if (old !== undefined) this.#forgetId(old)
      const moved = this.get(job.id)
      if (moved !== undefined) this.#remove(moved)
      this.#locations.set(keyOf(job.id), job.location)
    }
    const isNew = (job.outcome === 'open' ? this.#open : this.#ended).set(keyOf(job.location), bytes)
    assert(isNew, 'a location has one record')
    if (job.outcome === 'open') return
    this.#endings.set(endingKey(job.ending), job.location)
    if (job.ending > this.lastEnding) this.#policy.setCounter(JOB_STATE.ENDINGS, job.ending)
  }

  /** Removes the records of the `count` jobs that ended first. */
  forgetFirst(count: number): void {
    const endings = this.endingsAfter(0, count)
    for (const ending of endings) {
      const job = this.endedAt(ending)
      if (job === undefined) continue
      this.#forgetId(job)
      this.#ended.delete(keyOf(job.location))
    }
    this.#endings.dropFirst(endings.length)
  }

  #remove({ location, ending }: JobRecord): void {
    if (ending === 0) return void this.#open.delete(keyOf(location))
    this.#ended.delete(keyOf(location))
    this.#endings.delete(endingKey(ending))
  }

  #forgetId({ id, location }: JobRecord): void {
    if (this.#locations.text(keyOf(id)) === location) this.#locations.delete(keyOf(id))
  }
}

function recordIn(tree: ItemTree, location: string): JobRecord | undefined {
  const value = tree.get(keyOf(location))
  return value && decodeJob(location, value)
}

function endingKey(number: number): Buffer {
  return keyOf(numberKey(number))
}
