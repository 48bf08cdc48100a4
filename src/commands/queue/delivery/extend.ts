// XEXTEND: a consumer renews the deliveries that it still owns. Journaled as a claim's outcome.

import { DiskLevel } from '../../../base/disk-headroom.js'
import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { preloadMarks } from '../../../types/queue/scheduler/preload-turns.js'
import type { Count } from '../../../types/stream/count.js'
import type { Pending } from '../../../types/stream/pel/pending.js'
import { preloadPending } from '../../../types/stream/preload.js'
import { writeValue } from '../../shared/reply-fields.js'
import { diskReaches } from '../../shared/room.js'
import { withRoom } from '../../stream/forms.js'
import { noteSeen } from '../../stream/groups/consumers.js'
import { groupOf, streamToWrite } from '../../stream/lookup.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { noteUse } from '../policy/idle-groups.js'
import { IDS_ERRORS } from './cancel.js'
import { takeDeliveryNumber } from './failures.js'
import { PolicyOutcome } from './policy-outcome.js'
import { takeOwnToken, takeProgress } from '../jobs/job-arguments.js'
import { applyJobEvent } from '../jobs/job-events.js'
import { requireUnrevoked } from '../jobs/job-once.js'
import { ClaimOutcome } from '../../stream/groups/outcomes.js'
import { openGroup } from '../../stream/groups/preload.js'
import { idsOfBlock, takeIdBlock } from '../../stream/write/reference-policy.js'

const PROGRESS_MISMATCH = 'ERR PROGRESS needs one value for each ID'
const Answer = { Cancelled: -1, Lost: 0, Extended: 1 } as const

interface Extend {
  readonly key: string
  readonly group: string
  readonly consumer: string
  readonly ids: readonly StreamId[]
  /** DELIVERY: the command applies only to deliveries with this number. */
  readonly number: Count | undefined
  /** PROGRESS: one value for each ID. */
  readonly progress: readonly string[] | undefined
  readonly token: string | undefined
}

function parseExtend(a: Args): Extend {
  const names = { key: a.key(), group: a.text(), consumer: a.text() }
  if (!a.take('IDS')) throw new ReplyError(streamErrors.nackIdsMissing)
  const block = takeIdBlock(a, IDS_ERRORS)
  // The command then applies only to deliveries with this number.
  const number = a.remaining > 1 && a.take('DELIVERY') ? takeDeliveryNumber(a) : undefined
  const hasProgress = a.take('PROGRESS')
  if (hasProgress && a.remaining < block.count) throw new ReplyError(PROGRESS_MISMATCH)
  const progress = hasProgress ? Array.from({ length: block.count }, () => takeProgress(a)) : undefined
  const token = a.remaining > 1 && a.take('TOKEN') ? takeOwnToken(a) : undefined
  if (a.remaining > 0) throw new ReplyError(hasProgress ? PROGRESS_MISMATCH : IDS_ERRORS.mismatch)
  return { ...names, number, progress, token, ids: idsOfBlock(a, block) }
}

/** Keeps the start of each delivery that is extended for the first time, and stores the progress. */
function noteAttempts(ctx: CommandContext, target: KeyedGroup, { ids, consumer, number, progress }: Extend): void {
  const { group } = target
  const starts = deliveryOf(group)?.scheduler.starts
  if (starts === undefined && progress === undefined) return
  const isOwned = (row?: Pending): boolean =>
    row?.owner?.name === consumer && (number ?? row.deliveries) === row.deliveries
  const rows = ids.map(id => group.pending(id)).map(row => (isOwned(row) ? row : undefined))
  const keepsStarts = starts !== undefined && !diskReaches(ctx.server, DiskLevel.Overdrawn)
  const first = keepsStarts ? rows.filter(row => row !== undefined && starts.of(row) === undefined) : []
  const values = progress?.map((value, i) => (rows[i] === undefined ? '' : value))
  if (values !== undefined) applyJobEvent(ctx, target, ids, { kind: 'progress', values })
  if (first.length === 0) return
  PolicyOutcome.record(ctx, target, outcome => first.forEach(row => outcome.keepStart(row!.id, row!.deliveredMs)))
}

function runExtend(ctx: CommandContext, extend: Extend): void {
  const { key, ids, number } = extend
  const { nowMs, reply } = ctx
  requireUnrevoked(ctx, key, extend.token)
  const roomy = withRoom(ctx, key, streamToWrite(ctx, key), extend.consumer.length)
  const { stream, group } = groupOf(roomy, key, extend.group)
  noteUse(ctx, { key, stream, group })
  const consumer = group.consumer(extend.consumer)
  if (consumer !== undefined) preloadPending(group, ids, consumer)
  preloadMarks(group, ids)
  const outcome = new ClaimOutcome(ctx, key, extend, ids.length)
  noteAttempts(ctx, { key, stream, group }, extend)
  if (consumer !== undefined) noteSeen(ctx, consumer)
  const marks = deliveryOf(group)?.scheduler.marks
  const answers = ids.map(id => {
    const found = consumer && group.locatePending(id)
    if (consumer === undefined || found?.row.owner?.name !== consumer.name) return Answer.Lost
    if (number !== undefined && found.row.deliveries !== number) return Answer.Lost
    if (marks?.isCancelled(id) === true) return number === undefined ? Answer.Lost : Answer.Cancelled
    group.setLocated(found, consumer, nowMs, found.row.deliveries)
    outcome.assigned(id, found.row.deliveries)
    return Answer.Extended
  })
  group.settlePending()
  if (answers.includes(Answer.Extended)) consumer!.setActive(nowMs)
  outcome.journal(nowMs, true)
  writeValue(reply, answers)
}

export const xextend = defineQueueCommand({
  name: 'xextend',
  arity: -7,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
  keys: UPDATES_KEY,
  summary: 'Restarts the idle time of the pending entries that a consumer owns, and tells which those are.',
  complexity: 'O(log N) per ID',
  syntax:
    'key group consumer IDS numids id [id ...] [DELIVERY number:integer] [PROGRESS progress [progress ...]]' +
    ' [TOKEN token]',
  parse: parseExtend,
  preload(db, { key, group, consumer, ids }) {
    const found = openGroup(db, key, group)?.group
    const owner = found?.consumer(consumer)
    if (found !== undefined && owner !== undefined) preloadPending(found, ids, owner)
  },
  run: runExtend,
})
