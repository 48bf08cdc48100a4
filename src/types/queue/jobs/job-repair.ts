// Makes a stream agree with the job records that have survived, for `millrace check --repair`.

import { unlessCorrupt } from '../../../base/errors.js'
import { compareIds } from '../../../base/stream-id.js'
import { deliveryOf, jobsOf } from '../accessors.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { itemsIn } from '../policy/schedule.js'
import { Queue } from '../scheduler/hold.js'
import { keyOf, numberKey } from '../scheduler/keys.js'
import { CANCELLED } from '../scheduler/marks.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { JOB_INDEXES, JOB_TREE } from './job-indexes.js'
import { decodeJob, entryIdOf } from './job-record.js'
import type { JobRecord } from './job-record.js'
import { hasOwnLimit, JOB_STATE } from './job-records.js'
import { scheduledItemOf } from './job-status.js'

/** Undefined stands for a malformed record. The tree may change during the iteration. */
function* recordsIn(tree: ItemTree, step: () => void): Generator<[location: string, JobRecord | undefined]> {
  for (const { key, value } of itemsIn(tree, step)) {
    const location = key.latin1Slice()
    yield [location, unlessCorrupt(() => decodeJob(location, value), undefined)]
  }
}

/**
 * Derives all indexes from the records. Of two records at one location the ended one stays,
 * and of two with one ID the one that was added later.
 * @param step called between changes
 */
export function rebuildJobIndexes(policy: PolicyRecord, step: () => void): void {
  const [ids, endings] = [policy.tree(JOB_TREE.IDS), policy.tree(JOB_TREE.ENDINGS)]
  const [open, ended] = [policy.tree(JOB_TREE.OPEN), policy.tree(JOB_TREE.ENDED)]
  const setIndexed = (job: JobRecord, isIndexed: boolean): void => {
    for (const index of JOB_INDEXES) {
      const key = index.keyOf(job)
      if (key !== undefined && isIndexed) policy.tree(index.tree).set(keyOf(key), job.location)
      else if (key !== undefined) policy.tree(index.tree).delete(keyOf(key))
    }
    if (hasOwnLimit(job)) policy.count(JOB_STATE.OWN_LIMITS, isIndexed ? 1 : -1)
  }
  const index = (job: JobRecord): boolean => {
    const { id, location, ending } = job
    if (job.outcome === 'open' ? ended.has(keyOf(location)) : endings.has(keyOf(numberKey(ending)))) return false
    const at = job.isDetached ? undefined : ids.text(keyOf(id))
    const rival = at === undefined ? undefined : decodeJob(at, ended.get(keyOf(at)) ?? open.get(keyOf(at))!)
    if (rival !== undefined && rival.addedMs > job.addedMs) return false
    if (rival !== undefined) {
      setIndexed(rival, false)
      ;(rival.outcome === 'open' ? open : ended).delete(keyOf(rival.location))
    }
    setIndexed(job, true)
    if (ending > policy.counter(JOB_STATE.ENDINGS)) policy.setCounter(JOB_STATE.ENDINGS, ending)
    return true
  }
  for (const { tree } of JOB_INDEXES) policy.tree(tree).clear()
  policy.setValue(JOB_STATE.OWN_LIMITS, undefined)
  for (const tree of [ended, open]) {
    for (const [location, job] of recordsIn(tree, step)) {
      const isKept = job !== undefined && (job.outcome === 'open') === (tree === open) && index(job)
      if (!isKept) tree.delete(keyOf(location))
    }
  }
}

/** Call once `target` has all that was readable of `source`. */
export function repairJobs(source: StreamValue, target: StreamValue, step: () => void): void {
  const jobs = jobsOf(target)
  if (jobs === undefined) return
  rebuildJobIndexes(jobs.policy, step)
  for (const [, job] of recordsIn(jobs.policy.tree(JOB_TREE.OPEN), step)) {
    // A delayed job goes with its scheduled entry.
    if (entryIdOf(job!) === undefined && scheduledItemOf(target, job!) === undefined) jobs.replace(job, undefined)
  }
  const group = target.group(jobs.group)
  if (deliveryOf(group) === undefined) return
  const former = unlessCorrupt(() => source.group(jobs.group), undefined)
  for (const tree of [JOB_TREE.ENDED, JOB_TREE.OPEN]) {
    for (const [, job] of recordsIn(jobs.policy.tree(tree), step)) keepEnded(target, group!, former, job!)
  }
}

/** A repaired group has lost its index and its holds, so it would deliver ended jobs again. */
function keepEnded(stream: StreamValue, group: StreamGroup, former: StreamGroup | undefined, job: JobRecord): void {
  const id = entryIdOf(job)
  if (id === undefined) return
  const { scheduler } = deliveryOf(group)!
  const row = group.pending(id)
  // A pending entry is skipped too, since it may end before the group has reached it again.
  const wasRead = job.outcome !== 'open' || row !== undefined
  if (wasRead && compareIds(id, group.lastDeliveredId) > 0 && stream.has(id)) scheduler.skips.add(id)
  if (row === undefined) return
  const hold = unlessCorrupt(() => deliveryOf(former)?.scheduler.holdOf(id), undefined)
  if (hold?.queue === Queue.Dead || (job.outcome === 'dead' && row.owner === undefined)) {
    group.hold(id, row.deliveries)
    const known = hold?.queue === Queue.Dead ? hold : undefined
    scheduler.set(id, known ?? { queue: Queue.Dead, dueMs: 0, consumer: '', reason: 'fatal', error: job.error }, '')
    group.settlePending()
  } else if (job.outcome !== 'open') scheduler.marks.set(id, CANCELLED)
}
