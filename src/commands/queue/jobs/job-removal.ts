// Removes jobs from every place that has a part of them: the records, the group, the schedule, the stream and the
// dead-letter stream. Each place is journaled as by its own command.

import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, policyOf } from '../../../types/queue/accessors.js'
import { entryIdOf, entryLocation, LETTER } from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import { scheduledItemOf } from '../../../types/queue/jobs/job-status.js'
import { scheduledFields } from '../../../types/queue/policy/schedule-data.js'
import { tokenOf } from '../../../types/queue/policy/schedule.js'
import { preloadDeletion, preloadPending } from '../../../types/stream/preload.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { CANCELLED } from '../../../types/queue/scheduler/marks.js'
import { ascending } from '../../../types/stream/stream-api.js'
import type { Stream } from '../../../types/stream/stream-api.js'
import { pagedStream } from '../../stream/forms.js'
import type { CommandContext } from '../../table/context.js'
import type { Letter } from '../delivery/dead-letters.js'
import { prepareDeletion } from '../delivery/group-letters.js'
import { countDeleted } from '../delivery/letter-count.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { unscheduleEntry } from '../schedule/schedule.js'
import { withoutLetter } from './job-letters.js'
import { changeJobs } from './job-store.js'
import type { JobStream } from './job-store.js'
import { bySource, QueueLetters } from './queue-letters.js'
import type { FoundLetter } from './queue-letters.js'

/** An upper bound for what one job adds to the journal, without keys and names. */
const JOB_JOURNAL_BYTES = 1024

/** Dead jobs that expire leave their entries to retention, since other groups may need those. */
export type Removal = 'whole' | 'expired' | 'letters'

/** The entry in the stream that holds the job's data. */
function storedEntryOf({ stream, jobs }: JobStream, job: JobRecord, letter: Letter | undefined): StreamId | undefined {
  const id = entryIdOf(job) ?? letter?.id
  const entry = id && stream.get(id)
  if (id === undefined || entry === undefined) return undefined
  // A stream that was recreated may have another entry under the same ID.
  if (entryIdOf(job) !== undefined) return deliveryOf(stream.group(jobs.group))?.isShadowed(id, entry) ? undefined : id
  const isSame = letter!.entry.equals(entry.bytes.subarray(entry.from, entry.to))
  return isSame && jobs.at(entryLocation(id)) === undefined ? id : undefined
}

function deletionOf(ctx: CommandContext, key: string, ids: readonly StreamId[]): (() => void) | undefined {
  if (ids.length === 0) return undefined
  const stream: Stream = pagedStream(ctx, key)!
  const distinct = [...ascending(ids)]
  preloadDeletion(stream, distinct, 'keep')
  const remove = prepareDeletion(ctx, key, stream, distinct)
  return () => ctx.db.fenced(key, remove)
}

/** The jobs must be distinct. @throws PageMiss, ReplyError before any change */
export function removeJobs(ctx: CommandContext, target: JobStream, list: readonly JobRecord[], removal: Removal): void {
  if (list.length === 0) return
  const { key, stream, jobs } = target
  const group = stream.group(jobs.group)
  const scheduler = deliveryOf(group)?.scheduler
  const source = new QueueLetters(ctx, target)
  const letters: FoundLetter[] = []
  const [entryIds, pendingIds]: StreamId[][] = [[], []]
  stream.rows.misses.readFirst(list.length, i => {
    const job = list[i]
    const [id, letter, item] = [entryIdOf(job), source.of(job), scheduledItemOf(stream, job)]
    const entryId = removal === 'whole' ? storedEntryOf(target, job, letter) : undefined
    const waits = id !== undefined && job.letter === LETTER.WAITS && scheduler?.holdOf(id)?.queue === Queue.Dead
    if (id !== undefined) scheduler?.preloadRemoval(id)
    if (item !== undefined) scheduledFields(policyOf(stream)!, item)
    if (letter !== undefined) letters.push(letter)
    if (entryId !== undefined) entryIds.push(entryId)
    if (id !== undefined && (removal === 'whole' || waits) && group?.pending(id) !== undefined) pendingIds.push(id)
  })
  if (removal !== 'expired') source.requireAccess(letters)
  if (group !== undefined) preloadPending(group, pendingIds)
  const deletions = [deletionOf(ctx, key, entryIds)]
  for (const [sourceKey, part] of bySource(letters)) {
    const ids = part.map(({ letterId }) => letterId)
    deletions.push(deletionOf(ctx, sourceKey, ids))
  }
  const sourceBytes = source.keys.reduce((max, one) => Math.max(max, one.length), 0)
  const nameBytes = EFFECT_FRAMING_BYTES + key.length + jobs.group.length + sourceBytes
  ctx.reserveEffects((list.length + 4) * (JOB_JOURNAL_BYTES + nameBytes))
  // The records go first. Otherwise each would be rewritten as cancelled, which a full disk has no room for.
  changeJobs(ctx, target, list.map(removal === 'letters' ? withoutLetter : before => ({ before, after: undefined })))
  for (const job of list) {
    const item = scheduledItemOf(stream, job)
    if (item === undefined) continue
    unscheduleEntry(ctx, key, stream, item)
    ctx.effect('XUNSCHEDULE', key, tokenOf(item.key))
  }
  if (group !== undefined) {
    PolicyOutcome.record(ctx, { key, stream, group }, outcome => {
      for (const id of pendingIds) {
        if (group.pending(id)!.owner === undefined) outcome.ack(id)
        else outcome.mark(id, CANCELLED)
      }
      countDeleted(outcome, letters.length)
    })
  }
  for (const remove of deletions) remove?.()
  ctx.signalModified(key)
}
