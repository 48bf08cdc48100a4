// How a group's latest attempts have ended, whether or not anything of them still waits.

import { unlessCorrupt } from '../../base/errors.js'
import type { GroupDelivery } from '../../types/queue/delivery/group-delivery.js'
import { endingsSince, failuresSinceLastSuccess } from '../../types/queue/jobs/job-history.js'
import { JOB_TREE } from '../../types/queue/jobs/job-indexes.js'
import type { JobRecords } from '../../types/queue/jobs/job-records.js'
import type { QueueCounts } from '../queue-api.js'

const RECENT_MS = 300_000

export interface Outcomes {
  /** At least so many attempts have failed since the last success. It is 0 without job records. */
  readonly failuresInRow: number
  /** At most so many. The stored history has only minutes, so the two may differ after a restart. */
  readonly failuresInRowMax: number
  /** The jobs that have succeeded and died in the last five minutes. */
  readonly recentlyDone: number
  readonly recentlyDied: number
  /** The total of entries that were dead-lettered or discarded. */
  readonly abandoned: number
  /** Those of them since an entry was last seen to be completed. It is 0 with job records. */
  readonly abandonedInRow: number
  /** An exhausted entry leaves no letter. */
  readonly discards: boolean
}

type Earlier = Outcomes & { readonly completed: number; readonly jobs?: QueueCounts }

const NONE: Outcomes = {
  failuresInRow: 0,
  failuresInRowMax: 0,
  recentlyDone: 0,
  recentlyDied: 0,
  abandoned: 0,
  abandonedInRow: 0,
  discards: false,
}

/** Without job records, the order of successes and failures shows only between two observations. */
export function outcomesOfGroup(delivery: GroupDelivery | undefined, completed: number, previous?: Earlier): Outcomes {
  if (delivery === undefined) return NONE
  const abandoned = delivery.record.counter('dead-lettered') + delivery.record.counter('discarded')
  const { completed: before = 0, abandoned: earlier = 0, abandonedInRow: inRow = 0 } = previous ?? {}
  const abandonedInRow = completed > before || abandoned < earlier ? 0 : inRow + abandoned - earlier
  return { ...NONE, abandoned, abandonedInRow, discards: delivery.policy.exhausted === 'discard' }
}

export function outcomesOfQueue(records: JobRecords, counts: QueueCounts, nowMs: number, previous?: Earlier): Outcomes {
  if (counts.failed === 0) return NONE
  const [failuresInRow, failuresInRowMax] = failuresInRowOf(records, counts, previous)
  const [recentlyDone, recentlyDied] = unlessCorrupt(() => endingsSince(records.policy, nowMs - RECENT_MS), [0, 0])
  return { ...NONE, failuresInRow, failuresInRowMax, recentlyDone, recentlyDied }
}

/** The least and the most. The records know it exactly after a success, until the stream is unloaded. */
function failuresInRowOf(records: JobRecords, { succeeded, failed }: QueueCounts, previous?: Earlier): number[] {
  if (records.failedAtSuccess <= failed) return [failed - records.failedAtSuccess, failed - records.failedAtSuccess]
  let [least, most] = unlessCorrupt(() => failuresSinceLastSuccess(records.policy), [0, failed])
  if (previous?.jobs?.succeeded === succeeded) {
    const added = failed - previous.jobs.failed
    ;[least, most] = [
      Math.max(previous.failuresInRow + added, least),
      Math.min(previous.failuresInRowMax + added, most),
    ]
  }
  if (least > 0 || most === 0 || records.enteredCount > 0) return [least, most]
  // No job is left to fail, so the last attempt is that of the last job.
  return unlessCorrupt(() => hasLastDied(records), false) ? [1, most] : [0, 0]
}

function hasLastDied(records: JobRecords): boolean {
  const endings = records.policy.tree(JOB_TREE.ENDINGS)
  const last = endings.count === 0 ? undefined : endings.at(endings.count - 1)
  return last !== undefined && records.endedRecordAt(last.value.latin1Slice())?.outcome === 'dead'
}
