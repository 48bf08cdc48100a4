// Returns dead jobs to their group: from their letters as XREDRIVE does, or directly while a letter waits.

import { compareIds } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { entryIdOf, entryLocation, LETTER } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { groupOf } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import type { Original } from '../delivery/dead-letters.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'
import { lettersThatFit, redrivenBytes, returnLetters, returnToGroup, takesBack } from '../delivery/redrive.js'
import type { JobStream } from './job-store.js'
import { bySource, QueueLetters } from './queue-letters.js'
import type { FoundLetter } from './queue-letters.js'

interface Retry {
  /** In the caller's list. */
  readonly index: number
  readonly original: Original | FoundLetter
}

/**
 * Retries those of the distinct jobs that can be retried, as far as the disk has room. A job cannot while another has
 * its ID, so of several with one ID only the first returns.
 * @returns how many it has retried, and how many of the list it has dealt with
 * @throws PageMiss, ReplyError before any change
 */
export function retryJobs(ctx: CommandContext, target: JobStream, list: readonly JobRecord[]): [number, number] {
  const { key, jobs } = target
  const { stream, group } = groupOf(target.stream, key, jobs.group)
  const delivery = deliveryOf(group)
  const source = new QueueLetters(ctx, target)
  const originalOf = (job: JobRecord): Retry['original'] | undefined => {
    const id = job.letter === LETTER.WAITS ? entryIdOf(job) : undefined
    const entry = id && group.entry(id)
    const original = entry ? { id, entry: Buffer.from(entry.bytes.subarray(entry.from, entry.to)) } : source.of(job)
    const isHeld = id !== undefined && delivery!.scheduler.holdOf(id)?.queue === Queue.Dead
    return original && (isHeld || takesBack(group, delivery!.policy, original)) ? original : undefined
  }
  const found = new Map<string, Retry>()
  const takenIds = new Set<string>()
  stream.rows.misses.readFirst(delivery === undefined ? 0 : list.length, index => {
    const job = list[index]
    const getsId = !job.isDetached || (!takenIds.has(job.id) && jobs.get(job.id) === undefined)
    const original = getsId ? originalOf(job) : undefined
    const location = original && entryLocation(original.id)
    const isFree = location !== undefined && (location === job.location || jobs.at(location) === undefined)
    if (!isFree || found.has(location)) return
    found.set(location, { index, original: original! })
    takenIds.add(job.id)
  })
  if (found.size === 0) return [0, list.length]
  const bytesOf = (original: Original): number => redrivenBytes(key, group.name, original)
  const fitting = lettersThatFit(ctx, [...found.values()], ({ original }) => bytesOf(original))
  const originals = fitting.map(({ original }) => original)
  const letters = originals.filter(one => 'letterId' in one).sort((a, b) => compareIds(a.letterId, b.letterId))
  const waiting = originals.filter(one => !('letterId' in one))
  source.requireAccess(letters)
  ctx.reserveEffects(originals.reduce((sum, original) => sum + 2 * bytesOf(original), 0))
  for (const [sourceKey, part] of bySource(letters)) returnLetters(ctx, { key, group: group.name, sourceKey }, part)
  PolicyOutcome.record(ctx, { key, stream, group }, outcome => returnToGroup(outcome, waiting))
  return [fitting.length, fitting.length === found.size ? list.length : fitting.at(-1)!.index + 1]
}
