// What WITHDELIVERY tells of the deliveries that a policy makes.

import type { StreamId } from '../../../base/stream-id.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { idsTellAdds } from '../../../types/queue/jobs/job-times.js'
import { timeOf } from '../../../types/queue/policy/aging.js'
import { oneMore } from '../../../types/stream/count.js'
import type { Pending, WireSlice } from '../../../types/stream/stream-api.js'
import { AFTER_UNANSWERED, LAST_ATTEMPT } from '../../stream/read/numbered-reply.js'
import type { Attempt, Attempts } from '../../stream/read/numbered-reply.js'

/** Whether a job from this entry on may have been added at another time than its entry ID has. */
export function mayHaveOtherAdd({ jobs }: GroupDelivery, id: StreamId): boolean {
  return jobs !== undefined && !idsTellAdds(jobs.policy, id)
}

/** Call before the entries are delivered. In `planned`, `row` is undefined for an entry that is not pending yet. */
export function attemptsOf(
  delivery: GroupDelivery,
  planned: readonly { readonly id: StreamId; readonly entry: WireSlice; readonly row: Pending | undefined }[],
  withAdded: boolean,
): Attempts {
  const attempts = new Map<WireSlice, Attempt>()
  const { mayAllowOnlyOne } = delivery
  for (const { id, entry, row } of planned) {
    const storedMs = withAdded && mayHaveOtherAdd(delivery, id) ? delivery.jobOf(id)?.addedMs : undefined
    const addedMs = storedMs === timeOf(id) ? undefined : storedMs
    if (row === undefined && !mayAllowOnlyOne && addedMs === undefined) continue
    const before = row?.deliveries ?? 0
    const wasUnanswered = row !== undefined && delivery.scheduler.marks.wasUnanswered(row.id, before)
    const flags = (delivery.isLastAttempt(id, before) ? LAST_ATTEMPT : 0) | (wasUnanswered ? AFTER_UNANSWERED : 0)
    attempts.set(entry, { number: oneMore(before), flags, addedMs })
  }
  return attempts
}
