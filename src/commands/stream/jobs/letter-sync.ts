// Brings a queue's dead jobs in line with its dead-letter stream, which any command may trim, and which may have
// letters that no record names: those of format version 13, or of an earlier stream with the same key.
//
// Invariant: up to `lastId`, each entry of that stream is in the letter index or was counted as foreign. Entries there
// can only go, so equal counts prove that no letter has gone.

import { compareIds, getId, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { fieldOf, sliceOfEntry, wordsOf } from '../../../types/stream/delivery/entry-fields.js'
import { JOB_TREE } from '../../../types/stream/jobs/job-indexes.js'
import { boundary } from '../../../types/stream/jobs/job-order.js'
import { ATTEMPT_MAX, entryLocation, letterIdOf, newJob, PLACE } from '../../../types/stream/jobs/job-record.js'
import type { JobRecord } from '../../../types/stream/jobs/job-record.js'
import type { LetterProgress } from '../../../types/stream/jobs/job-records.js'
import { timeOf } from '../../../types/stream/policy/aging.js'
import type { ItemTree } from '../../../types/stream/policy/item-tree.js'
import { TIME_MS_MAX } from '../../../types/stream/policy/timer-index.js'
import { idKey, keyOf } from '../../../types/stream/scheduler/keys.js'
import type { StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { Original } from '../delivery/dead-letters.js'
import { errorText, takeHeader } from '../delivery/letter-header.js'
import { labelsIn } from './job-arrival.js'
import { fieldsOfEntry, parseFields } from './job-data.js'
import { jobIdOfLetter, QueueLetters, withoutLetter } from './job-letters.js'
import { changeJobs } from './job-store.js'
import type { JobChange, JobStream } from './job-store.js'

const STEP_LETTERS = 256
const STEP_BYTES = 1 << 20
/** Each deletion by another queue calls for a new comparison. That of a longer stream is left to the timer. */
const SHORT_SHARED_LETTERS = 512
const LETTERS_PER_PAUSE_MS = 4

/** Takes one bounded step. Returns true if there is no more to do for now. @throws PageMiss, ReplyError */
export function syncLetters(ctx: CommandContext, target: JobStream, isTimer: boolean): boolean {
  // A destroyed group may come back with its DEADLETTER.
  return target.stream.group(target.jobs.group) === undefined || new LetterSync(ctx, target).step(isTimer)
}

class LetterSync {
  readonly #letters: QueueLetters
  readonly #source: StreamValue | undefined
  readonly #index: ItemTree

  constructor(
    private readonly ctx: CommandContext,
    private readonly target: JobStream,
  ) {
    this.#letters = new QueueLetters(ctx, target)
    this.#source = this.#letters.source
    this.#index = target.jobs.policy.tree(JOB_TREE.LETTERS)
  }

  step(isTimer: boolean): boolean {
    const source = this.#source
    if (source === undefined || source.length === 0) {
      this.target.jobs.letters = undefined
      return !this.#forgetMissing(0)
    }
    const progress = this.#progress(source)
    const isShared = progress.foreign + progress.repeatedMs > 0 && source.length > SHORT_SHARED_LETTERS
    const isAtEnd = source.countAfter(progress.lastId) === 0
    const agrees = source.length === this.#index.count + progress.foreign
    if (isShared && progress.isComplete && !isTimer) return isAtEnd && agrees
    progress.isOutdated = false
    if (!isAtEnd) {
      this.#compareNext(source, progress)
      return false
    }
    progress.isComplete = true
    // Letters that were deleted before the comparison reached them come first.
    if (this.#forgetMissing(this.#rankAfter(progress.lastId))) return false
    if (agrees && progress.foreign === 0) progress.repeatedMs = 0
    if (agrees) return true
    const isShort = (rank: number): boolean => source.length - source.countAfter(this.#idAt(rank)) <= rank
    if (this.#forgetMissing(boundary(0, this.#index.count, isShort))) return false
    // Nothing more can be done about an index item without its record.
    if (progress.foreign === 0 && source.length < this.#index.count) return true
    const { nowMs } = this.ctx
    progress.isOutdated = isShared && Math.abs(nowMs - progress.repeatedMs) < source.length / LETTERS_PER_PAUSE_MS
    if (!progress.isOutdated) Object.assign(progress, { lastId: ID_MIN, foreign: 0, repeatedMs: nowMs })
    return progress.isOutdated
  }

  /** A stream that has just the queue's letters need not be read again after a restart. */
  #progress(source: StreamValue): LetterProgress {
    const { key, jobs } = this.target
    const identity = JSON.stringify([key, jobs.group, this.#letters.key, source.object?.id])
    if (jobs.letters?.identity === identity && compareIds(jobs.letters.lastId, source.lastId) <= 0) return jobs.letters
    const isLinked = (letter: WireSlice): boolean => {
      const job = jobs.ofLetter(letter.firstId)
      return job !== undefined && this.#letters.linked(job, letter) !== undefined
    }
    const isComplete = source.length === this.#index.count && isLinked(source.first()!) && isLinked(source.last()!)
    const lastId = isComplete ? source.lastId : ID_MIN
    return (jobs.letters = { identity, lastId, foreign: 0, isComplete, repeatedMs: 0, isOutdated: false })
  }

  #idAt(rank: number): StreamId {
    return getId(this.#index.at(rank)!.key, 0)
  }

  #rankAfter(id: StreamId): number {
    return this.#index.rank(keyOf(`${idKey(id)}\0`))
  }

  #missingIn(from: number, to: number): JobChange[] {
    const ids = Array.from({ length: Math.min(to, this.#index.count) - from }, (_, i) => this.#idAt(from + i))
    return ids.flatMap(id => (this.#source?.has(id) ? [] : (this.target.jobs.ofLetter(id) ?? []))).map(withoutLetter)
  }

  /** Looks at one step of the index from `rank` on. Returns whether a letter was missing. */
  #forgetMissing(rank: number): boolean {
    const changes = this.#missingIn(rank, rank + STEP_LETTERS)
    changeJobs(this.ctx, this.target, changes)
    return changes.length > 0
  }

  #compareNext(source: StreamValue, progress: LetterProgress): void {
    const from = this.#rankAfter(progress.lastId)
    let end = from + STEP_LETTERS < this.#index.count ? this.#idAt(from + STEP_LETTERS - 1) : source.lastId
    const count = Math.min(STEP_LETTERS, Math.ceil((STEP_BYTES * source.length) / source.entryBytes))
    const letters = Array.from(source.range(nextId(progress.lastId) ?? ID_MAX, end, count)).flatMap(run => [
      ...run.singly(),
    ])
    if (letters.length === count) end = letters.at(-1)!.firstId
    const gone = this.#missingIn(from, this.#rankAfter(end))
    const unknown = letters.filter(letter => {
      const job = this.target.jobs.ofLetter(letter.firstId)
      if (job !== undefined && this.#letters.linked(job, letter) === undefined) gone.push(withoutLetter(job))
      return job === undefined
    })
    // The next step looks at the same letters, which may then belong to these records.
    if (gone.length > 0) return changeJobs(this.ctx, this.target, gone)
    const adopted = new Map<string, JobChange>()
    for (const letter of unknown) {
      const original = this.#letters.own(letter)
      if (original === undefined) continue
      const job = this.target.jobs.endedRecordAt(entryLocation(original.id))
      const isFree = job?.outcome === 'dead' && letterIdOf(job) === undefined && !adopted.has(job.location)
      const after = this.#recordOf(letter, original, isFree ? job : undefined)
      adopted.set(after.location, { before: isFree ? job : undefined, after })
    }
    changeJobs(this.ctx, this.target, [...adopted.values()])
    progress.lastId = end
    progress.foreign += unknown.length - adopted.size
  }

  #recordOf(slice: WireSlice, original: Original, job: JobRecord | undefined): JobRecord {
    const letter = idKey(slice.firstId)
    const labels = job?.labels ?? labelsIn(this.target, parseFields(fieldsOfEntry(sliceOfEntry(original.entry))))
    if (job !== undefined) return { ...job, letter, labels }
    const [addedMs, endedMs] = [original.id, slice.firstId].map(id => Math.min(timeOf(id), TIME_MS_MAX))
    const deliveries = Math.floor(Number(errorText(fieldOf(slice, 'dead.deliveries')!))) || 0
    return {
      ...newJob(jobIdOfLetter(this.target.jobs, original), PLACE.LETTER + letter, addedMs, labels),
      outcome: 'dead',
      attempt: Math.min(Math.max(deliveries, 0), ATTEMPT_MAX),
      endedMs,
      error: errorText(fieldOf(slice, 'dead.error') ?? takeHeader(wordsOf(slice))!.reason),
      letter,
      isDetached: true,
    }
  }
}
