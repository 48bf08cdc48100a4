// Adds an entry to a stream with a policy: its backlog limits may refuse the entry, a job gets its record, and indexed
// groups keep up.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { limitsOf } from '../../../types/queue/accessors.js'
import { entryIdOf, entryLocation } from '../../../types/queue/jobs/job-record.js'
import type { RoomSurvey } from '../../../types/stream/groups/room-survey.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { Addition } from '../../stream/extension.js'
import { nodeLimits } from '../../stream/write/node-limits.js'
import { FIELD_BYTES_MAX } from '../../stream/write/add.js'
import type { CommandContext } from '../../table/context.js'
import { gathersEntries, indexAdded } from '../delivery/indexing.js'
import { mayLimitTenants, surveyTenants, tenantRefusal } from '../delivery/tenant-backlog.js'
import { admitJob } from '../jobs/job-arrival.js'
import type { JobArrival } from '../jobs/job-arrival.js'
import { backlogRefusal } from './policies.js'

export class PolicyAddition implements Addition {
  /** The entry's fields are the request's arguments in [from, to). */
  constructor(
    private readonly ctx: CommandContext,
    private readonly key: string,
    private readonly stream: StreamValue,
    readonly from: number,
    readonly to: number,
    private readonly arrival: JobArrival | undefined,
  ) {}

  get duplicateId(): StreamId | undefined {
    const known = this.arrival?.known
    return known && (entryIdOf(known) ?? ID_MIN)
  }

  admit(survey: RoomSurvey | undefined): boolean {
    const { ctx, stream } = this
    if (ctx.replaying) return true
    this.requireBacklogRoom()
    if (!surveyTenants(stream, ctx.request, [this], survey)) return false
    this.requireTenantRoom(survey)
    return true
  }

  /** @throws ReplyError */
  requireBacklogRoom(): void {
    if (limitsOf(this.stream)?.maxbacklog !== undefined) this.#refuse(backlogRefusal(this.ctx, this.stream))
  }

  /** @param survey in its last step @throws ReplyError */
  requireTenantRoom(survey: RoomSurvey | undefined): void {
    if (mayLimitTenants(this.stream)) this.#refuse(tenantRefusal(this.stream, this.ctx.request, this, survey))
  }

  #refuse(refusal: string | undefined): void {
    if (refusal === undefined) return
    this.ctx.server.timers?.count('backlog-refusals', 1)
    throw new ReplyError(refusal)
  }

  prepare(id: StreamId): (() => void) | undefined {
    return this.arrival && admitJob(this.ctx, this.arrival, entryLocation(id))
  }

  finish(): void {
    indexAdded(this.ctx, this.key, this.stream)
  }
}

/** Whether the policy has a part in the addition of an entry that is no job. */
export function governsAdditions(stream: StreamValue): boolean {
  return (
    limitsOf(stream)?.maxbacklog !== undefined || mayLimitTenants(stream) || gathersEntries(stream, stream.length + 1)
  )
}

/** As the last step of XADD with `*`. Writes no reply. @throws ReplyError before any change */
export function addJob(ctx: CommandContext, arrival: JobArrival, survey: RoomSurvey | undefined): void {
  const { key, stream } = arrival.target
  const { from, to } = arrival.request
  const fields = ctx.request.encoded(from, to)
  const id = stream.idAt(ctx.nowMs)
  if (id === undefined) throw new ReplyError(streamErrors.exhausted)
  if (fields.to - fields.from > FIELD_BYTES_MAX) throw new ReplyError(streamErrors.tooLarge)
  const addition = new PolicyAddition(ctx, key, stream, from, to, arrival)
  if (!ctx.replaying) {
    addition.requireBacklogRoom()
    addition.requireTenantRoom(survey)
  }
  const record = addition.prepare(id)!
  stream.append(id, (to - from) / 2, ctx.request.buffer, fields.from, fields.to, nodeLimits(ctx))
  record()
  ctx.effect('XADD', key, id, fields)
  ctx.signalModified(key)
  ctx.notify('t', 'xadd', key)
  addition.finish()
}
