// A held entry that is deleted will never be delivered, so it leaves its groups at once. That frees its ORDERBY value
// and its place under MAXPENDING and MAXBACKLOG.

import { unlessCorrupt } from '../../../base/errors.js'
import { compareIds, formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, isQuiet, jobsOf, policyOf, policyRecordOf } from '../../../types/queue/accessors.js'
import { TRIMMED_FROM } from '../../../types/queue/delivery/group-delivery.js'
import { maybeSchedulingGroups } from '../../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { RemovalObserver } from '../../stream/extension.js'
import type { CommandContext } from '../../table/context.js'
import { jobsToChange } from '../jobs/job-store.js'
import { endRemovedAmong } from '../jobs/removed-jobs.js'
import { ifPossible } from '../policy/policies.js'
import { raiseLowWaterMark } from './low-water-mark.js'
import { PolicyOutcome } from './policy-outcome.js'
import { BATCH_ENTRIES } from './timer-batch.js'

export class HeldEntries implements RemovalObserver {
  /** Of the stream before the deletion. */
  readonly #firstId: StreamId

  private constructor(
    private readonly ctx: CommandContext,
    private readonly key: string,
    private readonly stream: StreamValue,
    private readonly groups: readonly StreamGroup[],
  ) {
    this.#firstId = stream.firstId
  }

  /** Call before a command deletes entries. Undefined if no group or job record needs to know. @throws PageMiss */
  static of(ctx: CommandContext, key: string, stream: StreamValue): HeldEntries | undefined {
    if (isQuiet(stream) || policyOf(stream) === undefined || ctx.replaying) return undefined
    // A corrupt group must not keep anybody from deleting.
    return unlessCorrupt(() => {
      const groups = schedulingGroups(stream)
      return groups.length === 0 && !jobsOf(stream)?.openCount ? undefined : new HeldEntries(ctx, key, stream, groups)
    }, undefined)
  }

  /** As the command's last change, after it deleted some of `ids`. */
  onDeleted(ids: readonly StreamId[]): void {
    this.#eachGroup(outcome => {
      const { delivery, target } = outcome
      for (const id of ids) {
        if (delivery.scheduler.holdOf(id) !== undefined && !target.group.hasEntry(id)) outcome.ack(id, 'deleted')
        if (delivery.scheduler.skips.count > 0 && !target.stream.has(id)) outcome.unskip(id)
      }
      outcome.drop(ids.filter(id => delivery.scheduler.backlog.has(id) && !target.stream.has(id)))
      raiseLowWaterMark(outcome)
    })
    const jobs = jobsToChange(this.ctx, this.key, this.stream)
    if (jobs !== undefined) ifPossible(() => endRemovedAmong(this.ctx, jobs, ids))
  }

  /** As the command's last change, after a trim. The timer continues if there are many. */
  onTrimmed(): void {
    this.#eachGroup(outcome => {
      const earlier = outcome.delivery.trimmedFrom
      releaseTrimmedBatch(outcome, earlier && compareIds(earlier, this.#firstId) < 0 ? earlier : this.#firstId)
      outcome.dropStaleSkips()
    })
  }

  /** Forgets the cancelled entries that retention has removed. Retention releases the held entries itself. */
  releaseSkipped(): void {
    this.#eachGroup(outcome => outcome.dropStaleSkips())
  }

  #eachGroup(work: (outcome: PolicyOutcome) => void): void {
    const { ctx, key, stream } = this
    ctx.journalRequest()
    for (const group of this.groups) ifPossible(() => PolicyOutcome.record(ctx, { key, stream, group }, work))
  }
}

/** The groups that hold, index or skip entries. The stream must have a policy. @throws PageMiss */
export function schedulingGroups(stream: StreamValue): StreamGroup[] {
  const policy = policyOf(stream)!
  policy.holdingGroups ??= new Set(
    maybeSchedulingGroups(stream).flatMap(group => (policyRecordOf(group) === undefined ? [] : group.name)),
  )
  const groups: StreamGroup[] = []
  for (const name of policy.holdingGroups) {
    const group = stream.group(name)
    const delivery = deliveryOf(group)
    if (delivery !== undefined && (delivery.scheduler.heldCount > 0 || delivery.hasOwnLag)) groups.push(group!)
    else policy.holdingGroups.delete(name)
  }
  return groups
}

/** Releases held entries from `from` on that precede the stream's first entry, and stores where to go on. */
export function releaseTrimmedBatch(outcome: PolicyOutcome, from: StreamId | undefined): void {
  if (from === undefined) return
  const { delivery, target } = outcome
  const { length, firstId } = target.stream
  const ids: StreamId[] = []
  for (const id of delivery.scheduler.heldFrom(from)) {
    if ((length > 0 && compareIds(id, firstId) >= 0) || ids.push(id) > BATCH_ENTRIES) break
  }
  const next = ids.length > BATCH_ENTRIES ? ids.pop() : undefined
  // A redriven entry has its own copy.
  for (const id of ids) if (delivery.payloadOf(id) === undefined) outcome.ack(id, 'deleted')
  if ((next ?? delivery.trimmedFrom) !== undefined) outcome.setValue(TRIMMED_FROM, next && formatId(next))
}
