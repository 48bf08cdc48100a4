// Takes from a queue's group what its jobs need, before XGROUP DESTROY removes the group.

import { unlessCorrupt } from '../../../base/errors.js'
import { formatId, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { encodeWords, wordsOf } from '../../../types/queue/delivery/entry-fields.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { entryLocation } from '../../../types/queue/jobs/job-record.js'
import { JOB_CLAIM_BYTES } from '../../../types/queue/jobs/job-records.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { nodeLimits } from '../../stream/write/node-limits.js'
import type { CommandContext } from '../../table/context.js'
import { isDepleted } from '../../stream/groups/disk-limits.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { changeJobs, jobsToChange } from './job-store.js'
import type { JobStream } from './job-store.js'
import { keepLetterStream } from './letter-streams.js'
import { endRemoved } from './removed-jobs.js'

/** An upper bound for a record in the journal, without a result. */
const RECORD_BYTES = 8192

/** Neither a corrupt record nor a full disk keeps the group from being destroyed. */
export function prepareGroupDestroy(ctx: CommandContext, key: string, stream: StreamValue, group: string): void {
  const target = jobsToChange(ctx, key, stream)
  if (target?.jobs.group !== group) return
  endRemoved(ctx, key, stream, group)
  keepLetterStream(ctx, target)
  if (!isDepleted(ctx)) unlessCorrupt(() => ctx.db.fenced(key, () => addRetriedJobs(ctx, target)), undefined)
}

/** The group may have the only copy of a retried job's entry. Such a job gets a new entry. */
function addRetriedJobs(ctx: CommandContext, target: JobStream): void {
  const delivery = deliveryOf(target.stream.group(target.jobs.group))
  if (delivery?.scheduler.hasPayloads !== true) return
  // A retry after each cold page would begin the scan again.
  target.stream.rows.misses.disarm()
  let plannedBytes = 0
  for (let from: StreamId | undefined = ID_MIN; from !== undefined;) {
    const id = delivery.scheduler.payloadIdFrom(from)
    if (id === undefined) return
    plannedBytes += addRetriedJob(ctx, target, delivery, id, plannedBytes)
    from = nextId(id)
  }
}

/** Returns the bytes that it has added. */
function addRetriedJob(
  ctx: CommandContext,
  target: JobStream,
  delivery: GroupDelivery,
  id: StreamId,
  plannedBytes: number,
): number {
  const { key, stream, jobs } = target
  const [before, entry, newId] = [jobs.openAt(entryLocation(id)), stream.get(id), stream.idAt(ctx.nowMs)]
  if (before === undefined || newId === undefined || (entry !== undefined && !delivery.isShadowed(id, entry))) return 0
  const words = Array.from(wordsOf(delivery.payloadOf(id)!))
  const fields = encodeWords(words)
  const bytes = fields.length + JOB_CLAIM_BYTES
  if (ctx.server.durability.disk.refusal('move', bytes, plannedBytes) !== undefined) return 0
  if (!ctx.reserveSideEffect(2 * (EFFECT_FRAMING_BYTES + key.length) + RECORD_BYTES + fields.length)) return 0
  changeJobs(ctx, target, [{ before, after: { ...before, location: entryLocation(newId) } }], () => {
    stream.append(newId, words.length / 2, fields, 0, fields.length, nodeLimits(ctx))
    ctx.sideEffect(ctx.db.index, ['XADD', key, formatId(newId), words])
  })
  ctx.signalModified(key)
  ctx.notify('t', 'xadd', key)
  return bytes
}
