// Compares the trees of a stream's job records for `millrace check`. Each tree is read once, in order, and the
// references are compared by a checksum that does not depend on their order.

import { unlessCorrupt } from '../../../base/errors.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import type { Item } from '../policy/item-tree.js'
import { KeySum } from '../policy/key-sum.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { joinedKey, keyOf, numberIn } from '../scheduler/keys.js'
import { JOB_INDEXES, JOB_TREE } from './job-indexes.js'
import { decodeJob } from './job-record.js'
import { JOB_STATE } from './job-records.js'
import { ENDS } from './job-times.js'
import { isStale } from './stale-ids.js'

export function checkPolicyWithJobs(policy: PolicyRecord, inspection: Inspection): void {
  const indexes = JOB_INDEXES.map(index => ({ ...index, expected: new KeySum(), stored: new KeySum() }))
  const isCompared = (tree: number, key: string): boolean =>
    (tree !== JOB_TREE.CANCELLATIONS && tree !== JOB_TREE.DEATHS) || numberIn(key) <= policy.counter(ENDS.last)
  const faults = new Set<string>()
  const visit = (tree: number, item: Item): void => {
    const key = item.key.latin1Slice()
    if (tree === JOB_TREE.IDS && unlessCorrupt(() => isStale(policy, key, item.value.latin1Slice()), false)) return
    if (isCompared(tree, key))
      indexes.find(index => index.tree === tree)?.stored.add(Buffer.concat([item.key, item.value]))
    if (tree !== JOB_TREE.OPEN && tree !== JOB_TREE.ENDED) return
    const job = decodeJob(key, item.value)
    const { location, outcome, ending } = job
    for (const index of indexes) {
      const expected = index.keyOf(job)
      if (expected !== undefined && isCompared(index.tree, expected)) index.expected.add(joinedKey(expected, location))
    }
    if ((outcome === 'open') !== (tree === JOB_TREE.OPEN)) faults.add('a job record lies in the tree of another state')
    if (ending > policy.counter(JOB_STATE.ENDINGS)) faults.add("a job's completion number is above the stream's last")
    if (tree === JOB_TREE.ENDED && isOpen(location)) faults.add('a job is both open and ended')
  }
  const isOpen = (location: string): boolean =>
    unlessCorrupt(() => policy.tree(JOB_TREE.OPEN).has(keyOf(location)), false)
  const isAllRead = policy.check(inspection, 'job records or scheduled entries', visit)
  for (const fault of faults) inspection.found(fault)
  if (!isAllRead) return
  for (const { name, expected, stored } of indexes) {
    if (expected.equals(stored)) continue
    // A repair by release 1.3.0 leaves such references, and the backups of that store must still restore.
    inspection.foundRecoverable(
      `the ${name} of the jobs does not match their records (${stored.count} items for ${expected.count} records)`,
    )
  }
}
