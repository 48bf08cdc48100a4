// Brings a queue's dead jobs in line with its dead-letter streams, which any command may change. There are two rules:
//
// 1. A dead job counts while QueueLetters finds its letter. A job whose letter was seen to be deleted gives it up. Any
//    other letter may come back, by a load or a rename, so the job only counts as missing, and keeps its record.
// 2. A letter of the queue that no record names gets one. Format version 13 and earlier streams with the same key leave
//    such letters.
//
// Only the letters that a change may concern are looked up again.

import { compareIds, ID_MAX, ID_MIN, idKey, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { policyOf } from '../../../types/queue/accessors.js'
import { fieldOf, sliceOfEntry, wordsOf } from '../../../types/queue/delivery/entry-fields.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import { ATTEMPT_MAX, entryLocation, letterIdOf, newJob, PLACE } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { DeletionLog } from '../../../types/queue/jobs/letter-progress.js'
import type { LetterProgress, LetterRange, SourceMark } from '../../../types/queue/jobs/letter-progress.js'
import { timeOf } from '../../../types/queue/policy/aging.js'
import type { ItemTree } from '../../../types/queue/policy/item-tree.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import { RENAMED_QUEUES } from '../../../types/queue/prefix/letter-origins.js'
import { idIn, keyOf } from '../../../types/queue/scheduler/keys.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { Original } from '../delivery/dead-letters.js'
import { limitsConsumers } from '../../stream/groups/disk-limits.js'
import { errorText, takeHeader } from '../delivery/letter-header.js'
import { labelsIn } from './job-arrival.js'
import { fieldsOfEntry, parseFields } from './job-data.js'
import { jobIdOfLetter, withoutLetter } from './job-letters.js'
import { changeJobs } from './job-store.js'
import type { JobChange, JobStream } from './job-store.js'
import { keepInheritedLetterStream } from './letter-streams.js'
import { QueueLetters } from './queue-letters.js'

const STEP_LETTERS = 256
const STEP_BYTES = 1 << 20
/** How long a record waits for a missing letter. */
const MISSING_MS = 86_400_000

/** Takes one bounded step. Returns true if there is no more to do for now. @throws PageMiss, ReplyError */
export function syncLetters(ctx: CommandContext, target: JobStream): boolean {
  // A destroyed group may come back with its DEADLETTER.
  return target.stream.group(target.jobs.group) === undefined || new LetterSync(ctx, target).step()
}

function rangeOf(from: StreamId, to: StreamId, provesDeletion: boolean): LetterRange {
  return { from: idKey(from), to: idKey(to), provesDeletion }
}

function markOf(source: StreamValue | undefined): SourceMark | undefined {
  if (!(source instanceof Stream)) return undefined
  const { lastId, length } = source
  const log = (source.deletions ??= new DeletionLog()) as DeletionLog
  const floor = length === 0 ? lastId : source.firstId
  return { floor, lastId, removed: Number(source.entriesAdded) - length, log, position: log.position }
}

/** A packed stream is small, so each change of it may count as a replacement. */
function identityOf(source: StreamValue | undefined): string {
  if (source === undefined) return ''
  if (source instanceof Stream) return `${source.object.id} ${policyOf(source)?.value(RENAMED_QUEUES)}`
  return [source.entriesAdded, source.length, source.entryBytes, idKey(source.lastId)].join()
}

class LetterSync {
  readonly #letters: QueueLetters
  readonly #sources: readonly (StreamValue | undefined)[]
  readonly #index: ItemTree
  readonly #missing: ItemTree
  readonly #progress: LetterProgress

  constructor(
    private readonly ctx: CommandContext,
    private readonly target: JobStream,
  ) {
    const { key, jobs } = target
    const noteRival = (name: string): string =>
      this.#progress.rivals.getOrInsertComputed(name, () => letters.rivalAt(name))
    const letters: QueueLetters = (this.#letters = new QueueLetters(ctx, target, noteRival))
    this.#sources = letters.keys.map(one => letters.streamAt(one))
    this.#index = jobs.policy.tree(JOB_TREE.LETTERS)
    this.#missing = jobs.policy.tree(JOB_TREE.MISSING)
    const identity = JSON.stringify([key, jobs.group, letters.key, letters.keys, this.#sources.map(identityOf)])
    const rivals = Array.from(jobs.letters?.rivals ?? [])
    if (jobs.letters?.identity !== identity || rivals.some(([name, seen]) => letters.rivalAt(name) !== seen)) {
      const [marks, ranges] = [this.#sources.map(markOf), [rangeOf(ID_MIN, ID_MAX, false)]]
      jobs.letters = {
        identity,
        rivals: new Map(),
        marks,
        ranges,
        adoptedTo: ID_MIN,
        hasAdopted: false,
        isComplete: false,
      }
    }
    this.#progress = jobs.letters
  }

  step(): boolean {
    const progress = this.#progress
    if (this.#index.count > 0) keepInheritedLetterStream(this.ctx, this.target)
    if (progress.ranges.length === 0) this.#noteChanges()
    if (!progress.isComplete && this.#agreesByCount()) progress.ranges = []
    if (progress.ranges.length > 0) {
      this.#lookUpNext()
      return false
    }
    if (this.#adoptNext()) return false
    progress.isComplete = true
    return !forgetMissing(this.ctx, this.target, job => this.#isOverdue(job))
  }

  /** A stream that has just the queue's letters need not be read after a restart. */
  #agreesByCount(): boolean {
    const { jobs } = this.target
    const [source, other] = this.#sources.filter(one => one?.length)
    if (other !== undefined || (source?.length ?? 0) !== this.#index.count - this.#missing.count) return false
    const isFound = ({ firstId }: WireSlice): boolean => {
      const job = jobs.ofLetter(firstId)
      return job !== undefined && this.#letters.of(job) !== undefined
    }
    if (
      source !== undefined &&
      !(
        isFound(source.range(ID_MIN, ID_MAX, 1).first()!) &&
        isFound(source.range(ID_MIN, ID_MAX, 1, 'backwards').first()!)
      )
    )
      return false
    this.#progress.marks = this.#sources.map(markOf)
    this.#progress.adoptedTo = this.#letters.source?.lastId ?? ID_MIN
    return true
  }

  #noteChanges(): void {
    const progress = this.#progress
    const marks = this.#sources.map(markOf)
    const ranges = marks.flatMap((mark, i) => (mark === undefined ? [] : this.#changesIn(progress.marks[i]!, mark)))
    // XSETID lets a stream use IDs again.
    if (marks[0] !== undefined && compareIds(marks[0].lastId, progress.adoptedTo) < 0) progress.adoptedTo = ID_MIN
    progress.ranges = ranges.filter(({ from, to }) => this.#rank(from) < this.#rank(`${to}\0`))
    progress.marks = marks
  }

  #changesIn(old: SourceMark, now: SourceMark): LetterRange[] {
    const mayHaveReturned = this.#missing.count > 0 && compareIds(old.lastId, now.lastId) < 0
    const added = mayHaveReturned ? [rangeOf(old.lastId, now.lastId, true)] : []
    const isLogged = old.log === now.log
    if (old.removed === now.removed && (!isLogged || old.position === now.position)) return added
    const deleted = isLogged ? now.log.since(old.position) : undefined
    if (deleted === undefined || compareIds(now.floor, old.floor) < 0) return [rangeOf(ID_MIN, ID_MAX, true)]
    const trimmed = now.removed - old.removed === deleted.length ? [] : [rangeOf(old.floor, now.floor, true)]
    return [...trimmed, ...deleted.map(id => rangeOf(id, id, true)), ...added]
  }

  #rank(key: string): number {
    return this.#index.rank(keyOf(key))
  }

  /** Takes one step's keys from the front of the ranges. */
  #nextKeys(countMax: number): { keys: Map<string, boolean>; rest: LetterRange[] } {
    const { ranges } = this.#progress
    const keys = new Map<string, boolean>()
    for (const [i, range] of ranges.entries()) {
      for (const item of this.#index.from(Buffer.from(range.from, 'latin1'))) {
        const key = item.key.latin1Slice()
        if (key > range.to) break
        if (keys.size === countMax) return { keys, rest: [{ ...range, from: key }, ...ranges.slice(i + 1)] }
        keys.set(key, range.provesDeletion)
      }
    }
    return { keys, rest: [] }
  }

  #lookUpNext(): void {
    const { ctx, target } = this
    const all = this.#nextKeys(STEP_LETTERS)
    const ids = Array.from(all.keys.keys(), key => idIn(key, 0))
    const fitting = this.#letters.countFitting(ids, STEP_BYTES)
    const { keys, rest } = fitting < ids.length ? this.#nextKeys(fitting) : all
    const list = [...keys]
    const changes: JobChange[] = []
    target.stream.rows.misses.readFirst(list.length, i => {
      const [key, provesDeletion] = list[i]
      const before = target.jobs.ofLetter(idIn(key, 0))
      if (before?.letter !== key) return
      const isFound = this.#letters.find(before) !== undefined
      if (isFound === (before.missingMs === 0)) return
      if (!isFound && provesDeletion) changes.push(withoutLetter(before))
      else changes.push({ before, after: { ...before, missingMs: isFound ? 0 : Math.max(ctx.nowMs, 1) } })
    })
    changeJobs(ctx, target, changes)
    this.#progress.ranges = rest
  }

  /** Returns whether it has read any letters. */
  #adoptNext(): boolean {
    const progress = this.#progress
    const { source } = this.#letters
    const unread = source?.countAfter(progress.adoptedTo) ?? 0
    if (source === undefined || unread === 0) return false
    const hasAllLetters = this.#missing.count === 0 && this.#sources.slice(1).every(other => !other?.length)
    if (hasAllLetters && unread === this.#index.count - this.#rank(`${idKey(progress.adoptedTo)}\0`)) {
      progress.adoptedTo = source.lastId
      return false
    }
    const start = nextId(progress.adoptedTo)!
    const runs = Array.from(source.range(start, ID_MAX, source.countFitting(start, STEP_LETTERS, STEP_BYTES)))
    const letters = runs.flatMap(run => [...run.singly()])
    const adopted = new Map<string, JobChange>()
    for (const letter of letters) {
      const original = this.#index.has(keyOf('', letter.firstId)) ? undefined : this.#letters.own(letter)
      if (original === undefined) continue
      const job = this.target.jobs.endedRecordAt(entryLocation(original.id))
      const isFree = job?.outcome === 'dead' && letterIdOf(job) === undefined && !adopted.has(job.location)
      const after = this.#recordOf(letter, original, isFree ? job : undefined)
      adopted.set(after.location, { before: isFree ? job : undefined, after })
    }
    changeJobs(this.ctx, this.target, [...adopted.values()])
    progress.adoptedTo = letters.at(-1)!.firstId
    progress.hasAdopted ||= adopted.size > 0
    return true
  }

  #recordOf(slice: WireSlice, original: Original, job: JobRecord | undefined): JobRecord {
    const letter = idKey(slice.firstId)
    const labels = job?.labels ?? labelsIn(this.target, parseFields(fieldsOfEntry(sliceOfEntry(original.entry))))
    if (job !== undefined) return { ...job, letter, missingMs: 0, labels }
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

  /** On a full disk no record waits, so that deleting letters frees their space. */
  #isOverdue({ missingMs }: JobRecord): boolean {
    const { ctx } = this
    return limitsConsumers(ctx) || ctx.server.timers!.steps.after(MISSING_MS, missingMs) <= ctx.nowMs
  }
}

/**
 * Gives up one step's missing letters, oldest first, as far as they are due. Returns true if more may be due.
 * @throws PageMiss, ReplyError
 */
export function forgetMissing(
  ctx: CommandContext,
  target: JobStream,
  isDue: (job: JobRecord) => boolean = () => true,
): boolean {
  const due: JobRecord[] = []
  for (const { value } of target.jobs.policy.tree(JOB_TREE.MISSING).from()) {
    const job = target.jobs.endedRecordAt(value.latin1Slice())
    if (job !== undefined && (!isDue(job) || due.push(job) === STEP_LETTERS)) break
  }
  changeJobs(ctx, target, due.map(withoutLetter))
  return due.length === STEP_LETTERS
}
