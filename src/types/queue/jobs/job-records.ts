// The job records of a stream, in trees of its policy. Records lie in the order of their entries, so a worker touches
// neighbouring pages however random the job IDs are. Layout: docs/format/jobs.md.
//
// Invariants: (1) a location has at most one record, and so has a job ID, apart from detached records; (2) each index
// has the keys that job-indexes.ts derives, and the ID index also those of stale-ids.ts. In a store that release 1.3.0
// has repaired, a reference may be missing or lead nowhere.

import { assert } from '../../../base/assert.js'
import type { BulkValue } from '../../../base/bulk.js'
import { unlessCorrupt } from '../../../base/errors.js'
import { getId, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { getU48 } from '../../../storage/row.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { idIn, keyOf, numberIn, numberKey } from '../scheduler/keys.js'
import { failureKeysOf } from './job-failure.js'
import { countEvent, HISTORY_COUNTERS, TOTAL } from './job-history.js'
import { detachedPrefix, endingKeyOf, idKeyOf, JOB_TREE, UNSUCCESSFUL_INDEXES } from './job-indexes.js'
import { JobReceipts } from './job-receipts.js'
import { decodeJob, detached, encodeJob, LETTER, PLACE } from './job-record.js'
import type { JobRecord } from './job-record.js'
import { DELAYED_ADDS, ENDS, extendSeries, noteEntry, TIME_COUNTERS } from './job-times.js'
import type { LetterProgress } from './letter-progress.js'
import { leaveId, mayLeaveId, STALE_IDS } from './stale-ids.js'

/** Names in the state of the stream's policy. */
export const JOB_STATE = {
  GROUP: 'job-group',
  FIELD: 'job-field',
  KEEP: 'job-keep',
  KEEP_DEAD: 'job-keep-dead',
  ENDINGS: 'job-endings',
  REVISIONS: 'job-revisions',
  DUPLICATES: 'job-duplicates',
  /** How many open jobs have a MAXDELIVER of their own. */
  OWN_LIMITS: 'job-own-limits',
  /** 1 once a long dead-letter stream has been read to its end, or BORN_CURRENT. */
  LETTERS_READ: 'job-letters-read',
  /** A JSON array: the keys of dead-letter streams that the group has had, latest first. */
  LETTER_STREAMS: 'job-letter-streams',
} as const

/** LETTERS_READ of a queue that format version 15 or a later one has made. Version 14 can replicate this value. */
export const BORN_CURRENT = 2

/** The counters that a stream file has before the records. */
export const JOB_COUNTERS: readonly string[] = [
  JOB_STATE.KEEP_DEAD,
  JOB_STATE.ENDINGS,
  JOB_STATE.REVISIONS,
  JOB_STATE.LETTERS_READ,
  ...HISTORY_COUNTERS,
  ...TIME_COUNTERS,
]

/** The disk space that is kept for each open job: for its ended record with short texts, and a small dead letter. */
export const JOB_CLAIM_BYTES = 512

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

type Job = JobRecord | undefined

export class JobRecords implements JobSettings {
  // The next seven are in memory only.
  /** The number of ended records after the timer's last run, if that run may have left expired ones. */
  overdueCount = Infinity
  /** Where and when the search for removed jobs goes on, and the stream's writes when it began. */
  sweep = { from: '', atMs: 0, writes: -1 }
  letters: LetterProgress | undefined
  /** When a job last reported a new progress, and when one last succeeded, in Unix ms. */
  progressMs = 0
  succeededMs = 0
  /** The total of failed attempts at the last success. */
  failedAtSuccess = Infinity
  /** The rows that the running command has changed, and has yet to journal. */
  readonly batch = { isOpen: false, words: [] as BulkValue[], bytes: 0 }
  readonly receipts: JobReceipts
  readonly #locations: ItemTree
  readonly #open: ItemTree
  readonly #ended: ItemTree
  readonly #endings: ItemTree

  constructor(readonly policy: PolicyRecord) {
    this.#locations = policy.tree(JOB_TREE.IDS)
    this.#open = policy.tree(JOB_TREE.OPEN)
    this.#ended = policy.tree(JOB_TREE.ENDED)
    this.#endings = policy.tree(JOB_TREE.ENDINGS)
    this.receipts = new JobReceipts(policy.tree(JOB_TREE.RECEIPTS))
  }

  get group(): string {
    return this.policy.state[JOB_STATE.GROUP] as string
  }

  get field(): string {
    return this.policy.state[JOB_STATE.FIELD] as string
  }

  get keepMs(): number {
    return this.policy.counter(JOB_STATE.KEEP)
  }

  /** 0 for no limit. */
  get keepDeadMs(): number {
    return this.policy.counter(JOB_STATE.KEEP_DEAD)
  }

  get lastEnding(): number {
    return this.policy.counter(JOB_STATE.ENDINGS)
  }

  get lastRevision(): number {
    return this.policy.counter(JOB_STATE.REVISIONS)
  }

  /** Below `lastEnding` while jobs that ended in format version 13 are missing from the indexes by outcome. */
  get lastIndexed(): number {
    return this.policy.counter(ENDS.last)
  }

  /** Whether the queue may have letters and settings from before format version 15. */
  get isLegacy(): boolean {
    return this.policy.counter(JOB_STATE.LETTERS_READ) !== BORN_CURRENT
  }

  get letterStreams(): string[] {
    const text = this.policy.value(JOB_STATE.LETTER_STREAMS)
    return text === undefined ? [] : (JSON.parse(text) as string[])
  }

  setLetterStreams(keys: readonly string[]): void {
    this.policy.setValue(JOB_STATE.LETTER_STREAMS, JSON.stringify(keys))
  }

  get hasOwnLimits(): boolean {
    return this.policy.counter(JOB_STATE.OWN_LIMITS) > 0
  }

  get openCount(): number {
    return this.#open.count
  }

  /** The open jobs that are not scheduled. @throws PageMiss */
  get enteredCount(): number {
    return this.#open.rank(keyOf(PLACE.SCHEDULED))
  }

  get endedCount(): number {
    return this.#endings.count
  }

  get count(): number {
    return this.openCount + this.endedCount
  }

  get bytes(): number {
    const trees = Object.values(JOB_TREE).filter(tree => tree !== JOB_TREE.HISTORY && tree !== JOB_TREE.RECEIPTS)
    return trees.reduce((sum, tree) => sum + this.policy.tree(tree).bytes, 0)
  }

  configure({ group, field, keepMs }: JobSettings): void {
    this.policy.setValue(JOB_STATE.GROUP, group)
    this.policy.setValue(JOB_STATE.FIELD, field)
    this.policy.setCounter(JOB_STATE.KEEP, keepMs)
  }

  /** Removes the settings and all records, without reading them. */
  clear(): void {
    for (const name of [...Object.values(JOB_STATE), ...Object.values(STALE_IDS), ...JOB_COUNTERS])
      this.policy.setValue(name, undefined)
    for (const tree of Object.values(JOB_TREE)) this.policy.tree(tree).clear()
    this.letters = undefined
  }

  get(id: string): Job {
    const location = this.#locations.text(keyOf(id))
    const job = location === undefined ? undefined : this.at(location)
    return job?.id === id && !job.isDetached ? job : undefined
  }

  at(location: string): Job {
    return this.openAt(location) ?? this.endedRecordAt(location)
  }

  openAt(location: string): Job {
    return recordIn(this.#open, location)
  }

  endedRecordAt(location: string): Job {
    return recordIn(this.#ended, location)
  }

  /** The record, unless a repair has lost it. */
  endedAt({ number, location }: JobEnding): Job {
    const job = this.endedRecordAt(location)
    return job?.ending === number ? job : undefined
  }

  ofLetter(letterId: StreamId): Job {
    const location = this.policy.tree(JOB_TREE.LETTERS).text(keyOf('', letterId))
    return location === undefined ? undefined : this.endedRecordAt(location)
  }

  /** `id`, or a higher one if a record names that. The letters of a queue have distinct IDs in all their streams. */
  freeLetterId(id: StreamId): StreamId {
    const tree = this.policy.tree(JOB_TREE.LETTERS)
    return (tree.has(keyOf('', id)) && nextId(getId(tree.at(tree.count - 1)!.key, 0))) || id
  }

  /** The detached records with this ID, newest first. Nothing may change during the iteration. */
  *detachedWith(id: string): Generator<JobRecord, undefined> {
    const tree = this.policy.trees.length > JOB_TREE.DETACHED ? this.policy.tree(JOB_TREE.DETACHED) : undefined
    if (tree === undefined || tree.count === 0) return
    const first = tree.rank(keyOf(detachedPrefix(id)))
    for (let rank = tree.rank(keyOf(detachedPrefix(id) + '\xff'.repeat(7))) - 1; rank >= first; rank--) {
      const job = this.endedRecordAt(tree.at(rank)!.value.latin1Slice())
      if (job !== undefined) yield job
    }
  }

  /** False for an ended job whose place among the endings a repair has lost. */
  willExpire({ ending }: JobRecord): boolean {
    return this.#endings.has(keyOf(numberKey(ending)))
  }

  /** Jobs with entries come first, in the order of those. Nothing may change during the iteration. */
  *openFrom(location: string): Generator<JobRecord, undefined> {
    for (const { key, value } of this.#open.from(Buffer.from(location, 'latin1')))
      yield decodeJob(key.latin1Slice(), value)
  }

  endingsAfter(number: number, countMax: number): JobEnding[] {
    const endings: JobEnding[] = []
    for (const items = this.#endings.cursor(keyOf(numberKey(number + 1))); items.page !== undefined; items.next()) {
      const { page, index } = items
      const ending = { number: getU48(page.bytes, page.keyStart(index)), location: page.textAt(index) }
      if (endings.push(ending) === countMax) break
    }
    return endings
  }

  /** Reads what replace() needs beyond the lookup of `before`. */
  preload(before: Job, after: Job, leavesId = false): void {
    if (after !== undefined) this.#treeOf(after).preload(keyOf(after.location))
    if (after?.outcome === 'open' && after.location !== before?.location) this.#ended.preload(keyOf(after.location))
    this.#eachReference(before, after, preloadReference, leavesId)
  }

  preloadId(id: string): void {
    this.#locations.preload(keyOf(id))
  }

  /** As replace(), for a record whose predecessors the caller does not know: those with its ID or its location. */
  put(job: JobRecord, bytes: Buffer): void {
    const old = this.at(job.location)
    const rival = job.isDetached || (old?.id === job.id && !old.isDetached) ? undefined : this.get(job.id)
    this.replace(rival ?? old, job, bytes)
  }

  /**
   * Changes, adds or removes a record, and derives all indexes and counters from the difference.
   * @param before the record that has the ID of `after`, if there is one
   * @param bytes the encoding of `after`
   * @param leavesId the job expires, and its ID may stay in the index
   */
  replace(before: Job, after: Job, bytes = after && encodeJob(after), leavesId = false): void {
    const moves = before?.location !== after?.location
    // XSETID lets a stream use an entry ID twice.
    const displaced = moves && after !== undefined ? this.at(after.location) : undefined
    if (displaced !== undefined && before === undefined) return this.replace(displaced, after, bytes)
    if (displaced !== undefined) this.replace(displaced, undefined)
    const leaves = before !== undefined && (moves || this.#treeOf(before) !== this.#treeOf(after!))
    if (leaves) this.#treeOf(before).delete(keyOf(before.location))
    if (after !== undefined) {
      const isNew = this.#treeOf(after).set(keyOf(after.location), bytes)
      assert(isNew || !moves, 'a location has one record')
    }
    this.#eachReference(before, after, changeReference, leavesId)
    if (leavesId && mayLeaveId(before!)) leaveId(this.policy, before!)
    if (before !== undefined && before.failures !== '') this.#dropFailures(before, after)
    this.policy.count(JOB_STATE.OWN_LIMITS, Number(hasOwnLimit(after)) - Number(hasOwnLimit(before)))
    if (after !== undefined) this.#noteTimes(after, moves || leaves)
    else if (before?.outcome === 'open') this.#skipEnding()
  }

  #treeOf({ outcome }: JobRecord): ItemTree {
    return outcome === 'open' ? this.#open : this.#ended
  }

  #eachReference(before: Job, after: Job, visit: typeof changeReference, leavesId: boolean): void {
    const [from, to] = [before?.location, after?.location]
    if (!leavesId || !mayLeaveId(before!))
      visit(this.#locations, before && idKeyOf(before), after && idKeyOf(after), from, to)
    visit(this.#endings, before && endingKeyOf(before), after && endingKeyOf(after), from, to)
    if (!isUnsuccessful(before) && !isUnsuccessful(after)) return
    for (const index of UNSUCCESSFUL_INDEXES) {
      visit(this.policy.tree(index.tree), before && index.keyOf(before), after && index.keyOf(after), from, to)
    }
  }

  #dropFailures(before: JobRecord, after: Job): void {
    if (after?.failures.startsWith(before.failures) === true) return
    const kept = after === undefined ? [] : failureKeysOf(after)
    for (const key of failureKeysOf(before)) {
      if (!kept.includes(key)) unlessCorrupt(() => this.policy.tree(JOB_TREE.FAILURES).delete(keyOf(key)), false)
    }
  }

  #noteTimes(job: JobRecord, isNewThere: boolean): void {
    const { policy } = this
    const { location, ending, revision } = job
    if (revision > 0 && revision > this.lastRevision) {
      policy.setCounter(JOB_STATE.REVISIONS, revision)
      if (job.failedMs > 0) countEvent(policy, TOTAL.FAILED, job.failedMs)
    }
    if (job.outcome !== 'open') {
      if (ending > this.lastEnding) policy.setCounter(JOB_STATE.ENDINGS, ending)
      // Format version 13 did not store what became of a dead job's letter, so the timer has to find that out.
      const isComplete = job.outcome !== 'dead' || job.letter !== LETTER.ABSENT
      if (isComplete && ending === this.lastIndexed + 1) this.#noteEnd(job)
    } else if (isNewThere && location[0] === PLACE.ENTRY) {
      noteEntry(policy, idIn(location, 1), job.addedMs, job.labels !== undefined)
    } else if (location[0] === PLACE.SCHEDULED) {
      extendSeries(policy, DELAYED_ADDS, numberIn(location.slice(1)), job.addedMs)
    }
  }

  #noteEnd({ outcome, ending, endedMs }: JobRecord): void {
    extendSeries(this.policy, ENDS, ending, endedMs)
    if (outcome !== 'cancelled') countEvent(this.policy, outcome === 'done' ? TOTAL.SUCCEEDED : TOTAL.DIED, endedMs)
    if (outcome === 'done') this.failedAtSuccess = this.policy.counter(TOTAL.FAILED)
  }

  /** An open job that is removed uses a completion number, so that whoever waits for the job looks again. */
  #skipEnding(): void {
    if (this.lastIndexed === this.lastEnding) this.policy.count(ENDS.last)
    this.policy.count(JOB_STATE.ENDINGS)
  }

  /** Enters up to `count` jobs after `lastIndexed` in the indexes by outcome. */
  indexNext(count: number): void {
    const endings = this.endingsAfter(this.lastIndexed, count)
    for (const ending of endings) {
      const job = this.endedAt(ending)
      if (job === undefined) continue
      for (const index of isUnsuccessful(job) ? UNSUCCESSFUL_INDEXES : []) {
        changeReference(this.policy.tree(index.tree), undefined, index.keyOf(job), undefined, job.location)
      }
      this.#noteEnd(job)
    }
    this.policy.setCounter(ENDS.last, endings.length < count ? this.lastEnding : endings.at(-1)!.number)
  }

  /** Lets the `count` jobs that ended first expire. @param known their records, if the caller has read them */
  forgetFirst(count: number, leavesIds: boolean, known?: readonly Job[]): void {
    const jobs = known ?? this.endingsAfter(0, count).map(ending => this.endedAt(ending))
    this.#endings.dropFirst(jobs.length)
    for (const job of jobs) if (job !== undefined) this.replace(job, detached(job), undefined, leavesIds)
  }
}

type Key = string | undefined

function preloadReference(tree: ItemTree, oldKey: Key, key: Key, from: Key, to: Key): void {
  if (oldKey !== undefined && oldKey !== key) tree.preload(keyOf(oldKey))
  if (key !== undefined && (key !== oldKey || from !== to)) tree.preload(keyOf(key))
}

/** @param from, to the record's former and new location */
function changeReference(tree: ItemTree, oldKey: Key, key: Key, from: Key, to: Key): void {
  if (oldKey !== undefined && oldKey !== key) {
    const location = tree.take(keyOf(oldKey))
    if (location !== undefined && location !== from) tree.set(keyOf(oldKey), location)
  }
  if (key !== undefined && (key !== oldKey || from !== to)) tree.set(keyOf(key), to)
}

function isUnsuccessful(job: Job): boolean {
  return job !== undefined && (job.outcome === 'dead' || job.outcome === 'cancelled')
}

export function hasOwnLimit(job: Job): boolean {
  return job !== undefined && job.maxDeliver > 0 && job.outcome === 'open'
}

function recordIn(tree: ItemTree, location: string): Job {
  const value = tree.get(keyOf(location))
  return value && decodeJob(location, value)
}
