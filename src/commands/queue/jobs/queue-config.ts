// The QUEUE form of XCFGSET: sets up a stream, its group, their policies and job records in one step. It is journaled
// as the commands that would make the same changes, so a set-up that changes nothing writes nothing.

import { assert } from '../../../base/assert.js'
import { DiskLevel } from '../../../base/disk-headroom.js'
import { ReplyError } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import { KEY_BYTES_MAX } from '../../../keyspace/key-directory.js'
import { deliveryOf, jobsOf, limitsOf } from '../../../types/queue/accessors.js'
import { JOB_STATE } from '../../../types/queue/jobs/job-records.js'
import { letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import { writeFields } from '../../shared/reply-fields.js'
import { diskReaches, requireDiskRoom, requireMemoryRoom } from '../../shared/room.js'
import { pagedGroup, withRoom } from '../../stream/forms.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { requireOrdinaryStream } from '../delivery/namesakes.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'
import { setGroupConfig } from '../policy/group-config.js'
import { createMember, STREAM_BYTES } from '../prefix/absent-streams.js'
import { requireNoDestroyOrder } from '../prefix/ordered-changes.js'
import { setPolicy } from '../policy/stream-options.js'
import { queuesOf } from '../queues-of.js'
import { findGroupStart, FROM_THE_START } from './group-restore.js'
import type { GroupStart } from './group-restore.js'
import { configureJobs, keepDeadField, markNewQueue, setJobCounter } from './job-config.js'
import { keepOpen, limitsAtDefault } from './open-defaults.js'
import type { QueueConfig } from './queue-options.js'
import { planQueue } from './queue-plan.js'
import type { QueuePlan } from './queue-plan.js'

/** The effects of a set-up apart from skips, and an upper bound for one skip in the journal. */
const EFFECTS_MAX = 10
const SKIP_BYTES = 32

/** Replies too. */
export function setQueueConfig(ctx: CommandContext, key: string, config: QueueConfig): void {
  const found = streamToWrite(ctx, key)
  const plan = planQueue(ctx, key, found, config)
  const { settings } = plan
  requireRights(ctx, key, plan)
  const jobs = jobsOf(found)
  if (jobs === undefined) requireOrdinaryStream(ctx, key, found)
  const keepDeadMs = config.keepDeadMs === (jobs?.keepDeadMs ?? 0) ? undefined : config.keepDeadMs
  if (keepDeadMs !== undefined) {
    const letterKey = letterTargetOf(queuesOf(ctx.db), key, deliveryOf(found?.group(settings.group))?.policy)
    for (const one of [letterKey ?? [], jobs?.letterStreams ?? []].flat()) requireKeyAccess(ctx, 'XCFGSET', one, 'W')
  }
  if (plan.createsGroup) requireNoDestroyOrder(ctx, key, settings.group)
  if (plan.createsGroup) requireRoom(ctx, key, found)
  const start = plan.createsGroup && jobs !== undefined ? findGroupStart(found!, jobs) : FROM_THE_START
  const effectBytes = STREAM_BYTES + key.length + settings.group.length
  ctx.reserveEffects(EFFECTS_MAX * effectBytes + start.ended.length * SKIP_BYTES)
  if (found === undefined) createMember(ctx, key, settings.group)
  else if (plan.createsGroup) createGroup(ctx, key, settings.group, start)
  if (plan.setsRecords) {
    configureJobs(ctx, key, settings)
    ctx.effect('XJOBSET', key, settings.group, settings.field, 'KEEP', settings.keepMs)
    if (jobs === undefined) markNewQueue(ctx, key)
    ctx.signalModified(key)
    ctx.notify('t', 'xjobset', key)
  }
  const { stream, group } = pagedGroup(ctx, key, settings.group)
  assert(jobsOf(stream)?.group === group.name, 'the records of a queue follow its group')
  if (plan.ofGroup !== undefined) setGroupConfig(ctx, key, plan.ofGroup)
  if (plan.ofStream.size > 0) setPolicy(ctx, key, stream, plan.ofStream)
  if (keepDeadMs !== undefined) {
    setJobCounter(ctx, key, JOB_STATE.KEEP_DEAD, keepDeadMs)
    ctx.effect('XCFGRESTORE', key, 'COUNTER', JOB_STATE.KEEP_DEAD, keepDeadMs)
  }
  const open = limitsAtDefault(stream).filter(keyword => plan.open.includes(keyword) && !config.ofStream.has(keyword))
  keepOpen(ctx, key, stream, open)
  if (limitsOf(stream)!.fsync !== undefined) ctx.syncBeforeReply()
  const policy = deliveryOf(group)?.policy ?? {}
  writeFields(ctx.reply, [
    ['group', settings.group],
    ['field', settings.field],
    ['keep', settings.keepMs],
    ['fairby', policy.fairBy],
    ['priorityby', policy.priorityBy],
    ['orderby', policy.orderBy],
    ['deadletter', letterTargetOf(queuesOf(ctx.db), key, policy)],
    ...keepDeadField(jobsOf(stream)!),
  ])
}

/** A user needs the rights that the same changes take with separate commands. @throws ReplyError */
function requireRights(ctx: CommandContext, key: string, { createsGroup, setsRecords, ofGroup }: QueuePlan): void {
  requireKeyAccess(ctx, 'XCFGSET', key, 'R')
  if (createsGroup) requireKeyAccess(ctx, 'XGROUP CREATE', key, 'W')
  if (setsRecords) requireKeyAccess(ctx, 'XJOBSET', key, 'W')
  const deadLetter = ofGroup?.changes.deadLetter
  if (typeof deadLetter === 'string') requireKeyAccess(ctx, 'XCFGSET', deadLetter, 'W')
}

/** The limits are those of XGROUP CREATE, but full memory does not keep a queue from draining. @throws ReplyError */
function requireRoom(ctx: CommandContext, key: string, stream: StreamValue | undefined): void {
  if (jobsOf(stream) === undefined) requireMemoryRoom(ctx)
  if (diskReaches(ctx.server, DiskLevel.Overdrawn)) requireDiskRoom(ctx)
  if (stream === undefined && !ctx.keyspace.directoryMemory.hasRoomFor(KEY_BYTES_MAX + key.length)) {
    throw new ReplyError('OOM no memory is left for the stream')
  }
}

function createGroup(ctx: CommandContext, key: string, name: string, { lastId, ended }: GroupStart): void {
  withRoom(ctx, key, streamToWrite(ctx, key)!, name.length).createGroup(name, lastId, undefined)
  ctx.effect('XGROUP', 'CREATE', key, name, formatId(lastId))
  ctx.notify('t', 'xgroup-create', key)
  if (ended.length === 0) return
  PolicyOutcome.record(ctx, { key, ...pagedGroup(ctx, key, name) }, outcome => {
    for (const id of ended) outcome.skip(id)
  })
}
