// XCANCEL ends entries for one group, and XSTATUS reports their state in a group. XCANCEL is journaled as an outcome.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { statusOf } from '../../../types/queue/delivery/entry-status.js'
import type { EntryStatus } from '../../../types/queue/delivery/entry-status.js'
import { isAheadOf } from '../../../types/queue/scheduler/unread-runs.js'
import { preloadPending } from '../../../types/stream/preload.js'
import { CANCELLED } from '../../../types/queue/scheduler/marks.js'
import { Router } from '../../../types/queue/scheduler/route.js'
import { writeValue } from '../../shared/reply-fields.js'
import { groupOf, streamAt } from '../../stream/lookup.js'
import type { FoundGroup } from '../../stream/target.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand, READS_KEY, UPDATES_KEY } from '../define.js'
import { policyStream } from '../policy/policies.js'
import { prefixPolicyOf } from '../prefix/adoption.js'
import { requireSkipRoom } from './disk-limits.js'
import { advanceIndex, INDEXED_AT_ONCE } from './indexing.js'
import { passSkipped, raiseLowWaterMark } from './low-water-mark.js'
import { PolicyOutcome } from './policy-outcome.js'
import { CANCEL } from '../jobs/job-events.js'
import { afterAcknowledgement } from '../policy/acknowledged.js'
import { openGroup } from '../../stream/groups/preload.js'
import { idsOfBlock, takeIdBlock } from '../../stream/write/reference-policy.js'

export const IDS_ERRORS = { notPositive: streamErrors.nackIdsNotPositive, mismatch: streamErrors.nackIdsMismatch }
const Answer = { Finished: 0, Waiting: 1, InFlight: 2 } as const

interface GroupEntries {
  readonly key: string
  readonly group: string
  readonly ids: readonly StreamId[]
}

function parseEntries(a: Args): GroupEntries {
  const names = { key: a.key(), group: a.text() }
  if (!a.take('IDS')) throw new ReplyError(streamErrors.nackIdsMissing)
  const block = takeIdBlock(a, IDS_ERRORS)
  if (a.remaining > 0) throw new ReplyError(IDS_ERRORS.mismatch)
  return { ...names, ids: idsOfBlock(a, block) }
}

function preloadStatus({ stream, group }: FoundGroup, ids: readonly StreamId[]): void {
  if (stream.mayBeCold) stream.rows.misses.readFirst(ids.length, i => void statusOf(stream, group, ids[i]))
}

function statusesOf(ctx: CommandContext, { key, group, ids }: GroupEntries): EntryStatus[] {
  const stream = streamAt(ctx, key)
  const policy = stream?.group(group) === undefined ? prefixPolicyOf(ctx, key, group, stream) : undefined
  if (policy !== undefined) {
    const router = new Router(policy)
    return ids.map(id => stream?.get(id)).map(entry => (entry && router.accepts(entry) ? 'waiting' : 'ended'))
  }
  const found = groupOf(stream, key, group)
  preloadStatus(found, ids)
  return ids.map(id => statusOf(found.stream, found.group, id))
}

export const xstatus = defineQueueCommand({
  name: 'xstatus',
  arity: -6,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: READS_KEY,
  summary: 'Tells whether entries are waiting, running, cancelled or ended in a group.',
  complexity: 'O(log N) per ID',
  syntax: 'key group IDS numids id [id ...]',
  parse: parseEntries,
  run: (ctx, options) => writeValue(ctx.reply, statusesOf(ctx, options)),
})

function preloadCancel(found: FoundGroup, ids: readonly StreamId[]): void {
  const { stream, group } = found
  if (!stream.mayBeCold) return
  preloadStatus(found, ids)
  preloadPending(group, ids)
  stream.rows.misses.readFirst(ids.length, i => deliveryOf(group)?.scheduler.preloadRemoval(ids[i]))
  // Preloads the first entry and the first undelivered entry, which moving the group past cancelled entries reads.
  void stream.firstId
  group.firstUndeliveredId()
}

/** Whether the group has yet to reach the entry. After XGROUP SETID or a redrive, even a pending ID may be ahead. */
function isAhead({ stream, group }: FoundGroup, id: StreamId): boolean {
  const entry = isAheadOf(group, id) ? stream.get(id) : undefined
  return entry !== undefined && deliveryOf(group)?.isShadowed(id, entry) !== true
}

function cancel(outcome: PolicyOutcome, id: StreamId): number {
  const { target } = outcome
  const { stream, group } = target
  const status = statusOf(stream, group, id)
  const row = group.pending(id)
  if (status === 'cancelled') return row === undefined ? Answer.Finished : Answer.InFlight
  if (status === 'ended') return Answer.Finished
  const skips = isAhead(target, id)
  if (row !== undefined && skips) outcome.skip(id)
  if (status === 'running') outcome.withJob(id, CANCEL, () => outcome.mark(id, CANCELLED))
  else if (row !== undefined) outcome.ack(id)
  else if (skips) outcome.withJob(id, CANCEL, () => outcome.skip(id))
  else outcome.drop([id])
  return status === 'running' ? Answer.InFlight : Answer.Waiting
}

/** Returns XCANCEL's answer for each ID. */
export function cancelEntries(ctx: CommandContext, { key, group: name, ids }: GroupEntries): number[] {
  const found = policyStream(ctx, key)
  if (found === undefined && prefixPolicyOf(ctx, key, name) !== undefined) return ids.map(() => Answer.Finished)
  const { stream, group } = groupOf(found, key, name)
  const target = { key, stream, group }
  preloadCancel(target, ids)
  requireSkipRoom(ctx, group, () => ids.filter(id => isAhead(target, id)).length)
  const answers = PolicyOutcome.record(ctx, target, outcome => ids.map(id => cancel(outcome, id)))
  const ended = answers.filter(answer => answer === Answer.Waiting).length
  if (ended === 0) return answers
  const delivery = deliveryOf(group)!
  PolicyOutcome.record(ctx, target, group.isIndexed && !delivery.isAllPlain ? raiseLowWaterMark : passSkipped)
  // A tenant's backlog counts a cancelled entry until the index has passed it.
  if (delivery.scheduler.skips.count > 0) advanceIndex(ctx, target, INDEXED_AT_ONCE)
  afterAcknowledgement(ctx, key, stream, group, ended)
  return answers
}

export const xcancel = defineQueueCommand({
  name: 'xcancel',
  arity: -6,
  flags: Flag.Write | Flag.Fast,
  keys: UPDATES_KEY,
  summary: 'Ends entries for one group: waiting ones are never delivered, and those in flight are not retried.',
  complexity: 'O(log N) per ID',
  syntax: 'key group IDS numids id [id ...]',
  parse: parseEntries,
  preload(db, { key, group, ids }) {
    const found = openGroup(db, key, group)
    if (found !== undefined) preloadCancel(found, ids)
  },
  run: (ctx, options) => writeValue(ctx.reply, cancelEntries(ctx, options)),
})
