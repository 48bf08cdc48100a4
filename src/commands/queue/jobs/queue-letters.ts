// Finds a queue's letters. A record names its letter by ID alone, and the letter may be in the group's DEADLETTER
// stream or in any that the queue has had before.

import { hashSlot } from 'millrace-shared/hash-slot'
import { unlessCorrupt } from '../../../base/errors.js'
import { equalIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, jobsOf, policyOf } from '../../../types/queue/accessors.js'
import { entryIdOf, letterIdOf } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { RENAMED_QUEUES } from '../../../types/queue/prefix/letter-origins.js'
import { letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import { idIn } from '../../../types/queue/scheduler/keys.js'
import type { StreamGroup, StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import { checkDeadLetterSlot } from '../../cluster/restrictions.js'
import type { CommandContext } from '../../table/context.js'
import { originalOf, originsOf } from '../delivery/dead-letters.js'
import type { Letter, Original } from '../delivery/dead-letters.js'
import { queuesOf } from '../queues-of.js'
import { jobIdOfLetter } from './job-letters.js'
import type { JobStream } from './job-store.js'
import { countFittingAmong } from '../../../types/stream/preload.js'

export interface FoundLetter extends Letter {
  /** The key of the stream that has it. */
  readonly sourceKey: string
}

export function renamedQueuesOf(source: StreamValue): string[] {
  return JSON.parse((source.record === undefined && policyOf(source)?.value(RENAMED_QUEUES)) || '[]') as string[]
}

/** Keeps the order of the letters. */
export function bySource(letters: readonly FoundLetter[]): Map<string, FoundLetter[]> {
  return Map.groupBy(letters, ({ sourceKey }) => sourceKey)
}

export class QueueLetters {
  /** Undefined if the group has no DEADLETTER. */
  readonly key: string | undefined
  /** That key, and then the former ones, latest first. */
  readonly keys: readonly string[]
  readonly #group: StreamGroup | undefined

  /** @param onRival gets the name of each other queue on which an answer depends */
  constructor(
    private readonly ctx: CommandContext,
    private readonly target: JobStream,
    private readonly onRival?: (name: string) => void,
  ) {
    this.#group = target.stream.group(target.jobs.group)
    const key = (this.key = letterTargetOf(queuesOf(ctx.db), target.key, deliveryOf(this.#group)?.policy))
    const isInSlot = (one: string): boolean => !ctx.server.cluster || hashSlot(one) === hashSlot(target.key)
    const former = target.jobs.letterStreams.filter(one => one !== key && isInSlot(one))
    this.keys = key === undefined ? former : [key, ...former]
  }

  /** The DEADLETTER stream. Look it up anew after a change, which may have converted it. */
  get source(): StreamValue | undefined {
    return this.key === undefined ? undefined : this.streamAt(this.key)
  }

  streamAt(key: string): StreamValue | undefined {
    const entry = this.ctx.db.peek(key)
    return entry?.type === 'stream' ? (entry.value as StreamValue) : undefined
  }

  /** How many of the letters with these IDs have about `bytes` together; at least 1. */
  countFitting(ids: readonly StreamId[], bytes: number): number {
    const fitting = (key: string): number => {
      const stream = this.streamAt(key)
      return stream === undefined ? ids.length : countFittingAmong(stream, ids, bytes)
    }
    return this.keys.reduce((count, key) => Math.min(count, fitting(key)), ids.length)
  }

  /** Undefined unless the job counts with a letter, and that letter exists. */
  of(job: JobRecord): FoundLetter | undefined {
    return letterIdOf(job) && this.find(job)
  }

  /** As of(), also for a job whose letter is missing. */
  find(job: JobRecord): FoundLetter | undefined {
    const [letterId, entryId] = [idIn(job.letter, 0), entryIdOf(job)]
    const isSame = (original: Original): boolean =>
      entryId === undefined ? jobIdOfLetter(this.target.jobs, original) === job.id : equalIds(entryId, original.id)
    for (const sourceKey of this.keys) {
      const letter = this.streamAt(sourceKey)?.get(letterId)
      const original = letter && originalOf(letter, ({ stream }) => !this.#isTheirs(sourceKey, letterId, stream, job))
      if (original !== undefined && isSame(original)) return { ...original, letterId, sourceKey }
    }
    return undefined
  }

  /**
   * The original of a letter in the DEADLETTER stream, if the queue has written it under its name, or under a former
   * one that is free.
   */
  own(letter: WireSlice): Original | undefined {
    const { key, jobs } = this.target
    return originalOf(letter, ({ stream, group }) => {
      const origin = stream.latin1Slice()
      if (group.latin1Slice() !== jobs.group) return false
      const isOwn =
        origin === key || (originsOf(deliveryOf(this.#group!)!).includes(origin) && !this.ctx.db.peek(origin))
      return isOwn && !this.#isTheirs(this.key!, letter.firstId, stream)
    })
  }

  /**
   * Of the queues whose records name one letter, as after COPY, the letter belongs to the one in its header, or else to
   * the one that was renamed first.
   * @param job this queue's record of the letter
   */
  #isTheirs(sourceKey: string, letterId: StreamId, origin: Buffer, job?: JobRecord): boolean {
    const { key } = this.target
    const hasLetter = (name: string): boolean => {
      this.onRival?.(name)
      const rival = this.#queueAt(name)
      const theirs = rival?.jobs.ofLetter(letterId)
      if (theirs === undefined || theirs.location !== (job ?? theirs).location) return false
      return new QueueLetters(this.ctx, rival!).keys.includes(sourceKey)
    }
    const first = origin.latin1Slice()
    if (job !== undefined && first === key) return false
    for (const name of [first, ...renamedQueuesOf(this.streamAt(sourceKey)!)]) {
      if (name === key && job !== undefined) break
      if (name !== key && unlessCorrupt(() => hasLetter(name), false)) return true
    }
    return false
  }

  #queueAt(key: string): JobStream | undefined {
    const stream = this.streamAt(key)
    const jobs = jobsOf(stream)
    return jobs && { key, stream: stream!, jobs }
  }

  /** Changes when the queue with this name comes, goes or gets other dead-letter streams. */
  rivalAt(name: string): string {
    return unlessCorrupt(() => {
      const rival = this.#queueAt(name)
      return rival ? JSON.stringify([rival.stream.object?.id, new QueueLetters(this.ctx, rival).keys]) : ''
    }, '')
  }

  /** @throws ReplyError unless the user may change the streams of these letters */
  requireAccess(letters: readonly FoundLetter[]): void {
    for (const sourceKey of bySource(letters).keys()) {
      checkDeadLetterSlot(this.ctx, this.target.key, sourceKey)
      requireKeyAccess(this.ctx, this.ctx.request.text(0), sourceKey, 'RW')
    }
  }
}
