// What policies, prefixes and job records add to the stream commands.

import { ReplyError } from '../../base/errors.js'
import { compareIds } from '../../base/stream-id.js'
import { deliveryOf, isMember, jobsOf } from '../../types/queue/accessors.js'
import { limitAgeMarks } from '../../types/queue/policy/arrival.js'
import type { CommandExtension } from '../stream/extension.js'
import { PolicyClaim } from './delivery/claim-rules.js'
import { HeldEntries } from './delivery/deleted-entries.js'
import { growsByDraining } from './delivery/disk-limits.js'
import { wakeLimitedReaders } from './delivery/failures.js'
import { startReindexing } from './delivery/group-timer.js'
import { takeBack } from './delivery/idle-consumers.js'
import { advanceIndex, STEP_ENTRIES } from './delivery/indexing.js'
import { requireOrdinaryStream } from './delivery/namesakes.js'
import { FailureOptions, runNack } from './delivery/nack.js'
import { PolicyOutcome } from './delivery/policy-outcome.js'
import { canProgress, choose, nextPollMs } from './delivery/policy-read.js'
import { awaitsPurge, PURGE_RUNS } from './delivery/purging.js'
import { beginRewind, prepareRepeats, reserveRewind } from './delivery/rewind.js'
import { prepareGroupDestroy } from './jobs/group-destroy.js'
import { arrivalOf, countDuplicates } from './jobs/job-arrival.js'
import { applyJobEvent, DONE } from './jobs/job-events.js'
import { jobsToChange } from './jobs/job-store.js'
import { endRemoved, endRemovedAmong } from './jobs/removed-jobs.js'
import { afterAcknowledgement } from './policy/acknowledged.js'
import { governsAdditions, PolicyAddition } from './policy/addition.js'
import { noteUse } from './policy/idle-groups.js'
import { policyGroup } from './policy/policies.js'
import { adoptStream } from './prefix/adoption.js'
import { requireNoDestroyOrder } from './prefix/ordered-changes.js'

export const queueExtension: CommandExtension = {
  onLookup(ctx, key, stream) {
    if (isMember(stream)) ctx.noteMember(key)
  },
  // A write does not wait for the background to adopt its stream.
  update: adoptStream,
  onUse: noteUse,
  beforeAdd(ctx, key, stream, fieldsAt) {
    requireOrdinaryStream(ctx, key, stream, fieldsAt)
    const arrival = arrivalOf(ctx, key, stream, fieldsAt)
    if (arrival === undefined && !governsAdditions(stream)) return undefined
    if (arrival?.known !== undefined) countDuplicates(ctx, arrival.target)
    return new PolicyAddition(ctx, key, stream, fieldsAt, ctx.request.argc, arrival)
  },
  beforeRemoval: HeldEntries.of,
  beforeAcknowledgement: prepareRepeats,
  acknowledge(ctx, target, ids) {
    if (jobsOf(target.stream) === undefined) return target.group.ackAll(ids)
    const listed = Array.from({ length: ids.count }, (_, i) => ids.at(i))
    return applyJobEvent(ctx, target, listed, DONE, () => target.group.ackAll(ids))
  },
  afterAcknowledgement(ctx, { key, stream, group }, count) {
    if (count > 0) wakeLimitedReaders(ctx, key, group)
    afterAcknowledgement(ctx, key, stream, group, count)
  },
  takeBack,
  afterDrop(ctx, { key, stream, group }, ids) {
    const jobs = ids.length === 0 ? undefined : jobsToChange(ctx, key, stream, group)
    if (jobs !== undefined) {
      ctx.journalRequest()
      endRemovedAmong(ctx, jobs, ids)
    }
    wakeLimitedReaders(ctx, key, group)
  },
  prepareMove(ctx, target, id) {
    if (!awaitsPurge(deliveryOf(target.group), id)) return true
    startReindexing(ctx, target)
    advanceIndex(ctx, target, STEP_ENTRIES)
    return !awaitsPurge(deliveryOf(target.group), id)
  },
  moveGroup(ctx, { key, stream, group }, id, setId) {
    if (!ctx.replaying && awaitsPurge(deliveryOf(group), id)) throw new ReplyError(PURGE_RUNS)
    noteUse(ctx, { key, stream, group })
    const mayRewind = !ctx.replaying && compareIds(group.lastPendingId() ?? id, id) > 0
    if (mayRewind) reserveRewind(ctx, { key, stream, group })
    endRemoved(ctx, key, stream, group.name)
    setId()
    if (mayRewind && deliveryOf(group) !== undefined) {
      ctx.journalRequest()
      PolicyOutcome.record(ctx, { key, ...policyGroup(ctx, key, group.name) }, beginRewind)
    }
    if (deliveryOf(group)?.reindexFrom !== undefined)
      startReindexing(ctx, { key, ...policyGroup(ctx, key, group.name) })
  },
  afterLowering: limitAgeMarks,
  beforeCreate: requireNoDestroyOrder,
  beforeDestroy: prepareGroupDestroy,
  claimRules(ctx, target, consumer, justId) {
    const delivery = deliveryOf(target.group)
    return delivery && new PolicyClaim(ctx, target, delivery, consumer, justId)
  },
  nackOptions: () => new FailureOptions(),
  nack(ctx, target, nack) {
    noteUse(ctx, target)
    runNack(ctx, target, nack)
  },
  choose,
  canProgress,
  nextPollMs,
  growsByDraining,
}
