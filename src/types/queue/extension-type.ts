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
import { skipUnread } from './scheduler/unread-runs.js'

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
  *purge(stream, withNames) {
    const policy = policyOf(stream)!
    if (withNames) yield* sweepAllIds(policy)
    yield* policy.purge()
    const records = yield* step(() => stream.groups().map(policyRecordOf))
    for (const record of records) if (record !== undefined) yield* record.purge()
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
