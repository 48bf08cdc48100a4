// Policies as the extensions of streams and groups.

import { step } from '../../base/steps.js'
import type { ExtensionType } from '../stream/extension-type.js'
import type { PackedStream } from '../stream/packed/packed-stream.js'
import type { Stream } from '../stream/stream.js'
import { policyOf, policyRecordOf } from './accessors.js'
import { checkPolicyWithJobs } from './jobs/job-check.js'
import { sweepAllIds } from './jobs/stale-ids.js'
import { PackedPolicies } from './packed/packed-policies.js'
import { checkSection } from './packed/section.js'
import { copyPolicies, hasSmallPolicies } from './policy/copying.js'
import { openDelivery, openPolicy } from './policy/creation.js'
import { PolicyCopy } from './policy/policy-copy.js'
import type { PolicyRecord } from './policy/policy-record.js'
import { skipUnread } from './scheduler/unread-runs.js'

/** The policy of a group that has trees to purge. The purge's pin keeps that group loaded. */
function recordWithItems({ groupTable }: Stream, number: number): PolicyRecord | undefined {
  let hasItems = false
  groupTable.visit(number, group => void (hasItems = policyRecordOf(group)!.trees.some(tree => tree.count > 0)))
  return hasItems ? policyRecordOf(groupTable.withId(number)) : undefined
}

export const policyExtensions: ExtensionType = {
  openPaged: openPolicy,
  openGroup: openDelivery,
  openPacked: (stream: PackedStream) => new PackedPolicies(stream),
  check(inspection, stream, group) {
    const policy = policyOf(stream)!
    if (group !== undefined) policyRecordOf(group)!.check(inspection, `delivery records of group '${group.name}'`)
    else if (policy.jobs === undefined) policy.check(inspection, 'scheduled entries')
    else checkPolicyWithJobs(policy, inspection)
  },
  *purge(stream) {
    const policy = policyOf(stream)!
    yield* sweepAllIds(policy)
    yield* policy.purge()
    const paged = stream as Stream
    for (const number of yield* step(() => paged.groupTable.numbersWhere(figures => figures.isExtended))) {
      const record = yield* step(() => recordWithItems(paged, number))
      if (record !== undefined) yield* record.purge()
    }
  },
  checkSection,
  isSmall: hasSmallPolicies,
  copy: copyPolicies,
  copyInSteps: (source: Stream, target: Stream) => new PolicyCopy(source, target),
  pastUnread(stream, from) {
    if (!policyOf(stream)!.hasIndexedGroups) return from
    const rank = stream.rank(from)
    const next = skipUnread(stream, rank)
    return next === rank ? from : stream.idAtRank(next)
  },
}
