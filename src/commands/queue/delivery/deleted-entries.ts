// A held entry that is deleted will never be delivered, so it leaves its groups at once. That frees its ORDERBY value
// and its place under MAXPENDING and MAXBACKLOG. A deletion by ID also takes a group's copy of a redriven entry, which
// a trim leaves alone, as it does the dead letter that the copy stands for. Among a crowd of such groups, the
// stream's timer releases the entries soon after: see crowd-round.ts.

import { unlessCorrupt } from '../../../base/errors.js'
import { compareIds, formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, isQuiet, jobsOf, policyOf, policyRecordOf } from '../../../types/queue/accessors.js'
import { TRIMMED_FROM } from '../../../types/queue/delivery/group-delivery.js'
import { Crowd } from '../../../types/queue/policy/crowd.js'
import { CHOSEN_MAX, fewGroupsWhere } from '../../../types/stream/groups/many-groups.js'
import type { Stream, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { RemovalObserver } from '../../stream/extension.js'
import type { CommandContext } from '../../table/context.js'
import { jobsToChange } from '../jobs/job-store.js'
import { endRemovedAmong } from '../jobs/removed-jobs.js'
import { EFFECT_FRAMING_BYTES, ifPossible } from '../policy/policies.js'
import { raiseLowWaterMark } from './low-water-mark.js'
import { PolicyOutcome } from './policy-outcome.js'
import { BATCH_ENTRIES } from './timer-batch.js'

/** An upper bound for what the deletion of one copy journals. */
const ERASURE_BYTES = 768
const NO_COPIES: ReadonlySet<string> = new Set()

export class HeldEntries implements RemovalObserver {
  /** Of the stream before the deletion. */
  readonly #firstId: StreamId
  /** The redriven entries whose copies go, by the name of their group. */
  #copies: Map<string, StreamId[]> | undefined = undefined

  private constructor(
    private readonly ctx: CommandContext,
    private readonly key: string,
    private readonly stream: StreamValue,
    private readonly groups: StreamGroup[],
  ) {
    this.#firstId = stream.firstId
  }

  /** Call before a command deletes entries. Undefined if no group or job record needs to know. @throws PageMiss */
  static of(ctx: CommandContext, key: string, stream: StreamValue): HeldEntries | undefined {
    if (isQuiet(stream) || policyOf(stream) === undefined || ctx.replaying) return undefined
    // A corrupt group must not keep anybody from deleting.
    return unlessCorrupt(() => {
      const groups = schedulingGroups(stream)
      const matters = groups.length > 0 || policyOf(stream)!.crowd !== undefined || jobsOf(stream)?.openCount
      return matters ? new HeldEntries(ctx, key, stream, groups) : undefined
    }, undefined)
  }

  /** A recreated stream may have another entry with the ID of a copy. Then only that entry is deleted. */
  findCopies(ids: readonly StreamId[]): ReadonlySet<string> {
    const { ctx, key, stream } = this
    if (policyOf(stream)!.crowd !== undefined) this.#addGroupsWithCopies(ids)
    for (const group of this.groups) {
      const delivery = deliveryOf(group)!
      if (!delivery.hasPayloads) continue
      const isCopy = (id: StreamId): boolean => {
        if (delivery.payloadOf(id) === undefined) return false
        const entry = stream.get(id)
        return entry === undefined || !delivery.isShadowed(id, entry)
      }
      const copies = unlessCorrupt(() => ids.filter(isCopy), [])
      if (copies.length === 0) continue
      ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + group.name.length + (copies.length + 2) * ERASURE_BYTES)
      ;(this.#copies ??= new Map()).set(group.name, copies)
    }
    return this.#copies === undefined ? NO_COPIES : new Set([...this.#copies.values()].flat().map(formatId))
  }

  /** A copy must be gone when the command replies, also in a crowd. */
  #addGroupsWithCopies(ids: readonly StreamId[]): void {
    const { groupTable } = this.stream as Stream
    for (const number of groupTable.numbersWhere(figures => figures.hasPayloads)) {
      let hasCopy = false
      const look = (group: StreamGroup): void => void (hasCopy = ids.some(id => deliveryOf(group)!.payloadOf(id)))
      unlessCorrupt(() => groupTable.visit(number, look), false)
      const group = hasCopy ? groupTable.withId(number) : undefined
      if (group !== undefined && !this.groups.includes(group)) this.groups.push(group)
    }
  }

  /** As the command's last change, after it deleted some of `ids`. */
  onDeleted(ids: readonly StreamId[]): void {
    this.#eachGroup(outcome => {
      for (const id of this.#copies?.get(outcome.target.group.name) ?? []) outcome.erasePayload(id)
      releaseDeleted(outcome, ids)
    })
    policyOf(this.stream)!.crowd?.noteDeleted(ids)
    const jobs = jobsToChange(this.ctx, this.key, this.stream)
    if (jobs !== undefined) ifPossible(() => endRemovedAmong(this.ctx, jobs, ids))
  }

  /** As the command's last change, after a trim. The timer continues if there are many. */
  onTrimmed(): void {
    this.#eachGroup(outcome => releaseTrimmed(outcome, this.#firstId))
    policyOf(this.stream)!.crowd?.noteTrimmed()
  }

  /** Forgets the cancelled entries that retention has removed. Retention releases the held entries itself. */
  releaseSkipped(): void {
    this.#eachGroup(outcome => outcome.dropStaleSkips())
    policyOf(this.stream)!.crowd?.noteTrimmed()
  }

  #eachGroup(work: (outcome: PolicyOutcome) => void): void {
    const { ctx, key, stream } = this
    ctx.journalRequest()
    for (const group of this.groups) ifPossible(() => PolicyOutcome.record(ctx, { key, stream, group }, work))
    const policy = policyOf(stream)!
    if (policy.crowd !== undefined) stream.rows.attempt.changes.exempt('crowd-timer', () => policy.wakeAt(ctx.nowMs))
  }
}

/**
 * The groups that hold, copy, index or skip entries. Of a crowd it gives only the group of the jobs, and leaves the
 * others to the timer. The stream must have a policy. @throws PageMiss
 */
export function schedulingGroups(stream: StreamValue): StreamGroup[] {
  const policy = policyOf(stream)!
  if (policy.crowd === undefined && (policy.holdingGroups?.size ?? Infinity) > CHOSEN_MAX) {
    const found = fewGroupsWhere(stream, figures => figures.isScheduling)
    policy.holdingGroups = found && new Set(found.flatMap(group => (policyRecordOf(group) ? group.name : [])))
    if (found === undefined) policy.crowd = new Crowd()
  }
  if (policy.holdingGroups === undefined) {
    const jobGroup = policy.jobs && stream.group(policy.jobs.group)
    return deliveryOf(jobGroup) === undefined ? [] : [jobGroup!]
  }
  const groups: StreamGroup[] = []
  for (const name of policy.holdingGroups) {
    const group = stream.group(name)
    const delivery = deliveryOf(group)
    const keepsEntries = delivery !== undefined && (delivery.scheduler.heldCount > 0 || delivery.hasPayloads)
    if (keepsEntries || delivery?.hasOwnLag === true) groups.push(group!)
    else policy.holdingGroups.delete(name)
  }
  return groups
}

/** Forgets those of `ids` that the stream no longer has. */
export function releaseDeleted(outcome: PolicyOutcome, ids: readonly StreamId[]): void {
  const { delivery, target } = outcome
  for (const id of ids) {
    if (delivery.scheduler.holdOf(id) !== undefined && !target.group.hasEntry(id)) outcome.ack(id, 'deleted')
    if (delivery.scheduler.skips.count > 0 && !target.stream.has(id)) outcome.unskip(id)
  }
  outcome.drop(ids.filter(id => delivery.scheduler.backlog.has(id) && !target.stream.has(id)))
  raiseLowWaterMark(outcome)
}

/** After a trim that began at `firstId`. The group's timer continues if there are many. */
export function releaseTrimmed(outcome: PolicyOutcome, firstId: StreamId): void {
  const earlier = outcome.delivery.trimmedFrom
  releaseTrimmedBatch(outcome, earlier && compareIds(earlier, firstId) < 0 ? earlier : firstId)
  outcome.dropStaleSkips()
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
