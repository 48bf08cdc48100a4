// The routes that purge a tenant. The preview returns a bound, and the purge takes nothing outside it.

import { PURGED_RETRIES_MAX } from 'millrace-shared/policy-options'
import { compareIds, formatId, previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { deliveryOf, jobsOfGroup } from '../../types/queue/accessors.js'
import { fieldOf } from '../../types/queue/delivery/entry-fields.js'
import { entryIdOf, entryLocation } from '../../types/queue/jobs/job-record.js'
import { tenantKey } from '../../types/queue/scheduler/route.js'
import { TenantSurvey } from '../../types/queue/scheduler/tenant-survey.js'
import { isUnread } from '../../types/stream/groups/unread.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { Affected, PurgeBound, TenantRef } from '../api.js'
import { openGroup } from '../health/observation.js'
import type { Task } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import { sharedClockMs } from '../messages.js'
import { fromName } from '../names.js'
import { NOTHING } from '../spans.js'
import { notFound, readStream } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import { entryUpTo, idFrom } from './paging.js'
import { PREVIEW_MS } from './positions.js'

/** As many as XJOBREMOVE takes. */
const JOBS_PER_COMMAND = 256
const MORE_RETRIES = 'More entries wait for a retry than one purge takes. Purge again for the rest.'

/** The survey counts them and knows the first. The last one is searched from the bound backwards. */
function* purgedEntries(
  stream: StreamValue,
  [name, tenant]: readonly string[],
  withRetries: boolean,
): Task<Affected & { retries: string[] }> {
  const upToId = stream.lastId
  let survey: TenantSurvey | undefined
  const resume = function* (): Task<StreamGroup> {
    const group = (yield* openGroup(stream, name)) ?? notFound('group')
    const delivery = deliveryOf(group)
    if (delivery?.policy.fairBy === undefined) throw new HttpError('refused', 'The group has no tenants.')
    const listedMax = withRetries ? PURGED_RETRIES_MAX : 0
    if (survey?.delivery !== delivery) survey = new TenantSurvey(group, tenantKey(tenant), listedMax, upToId)
    return group
  }
  const untilMs = sharedClockMs() + PREVIEW_MS
  for (yield* resume(); survey!.step(); yield* resume()) yield
  const { undelivered, returning, firstUndeliveredId, returningIds, field } = survey!
  const [first] = [firstUndeliveredId, returningIds.at(0)].filter(id => id !== undefined).sort(compareIds)
  const retries = returningIds.map(formatId)
  if (first === undefined) return { ...NOTHING, retries }
  const note = withRetries && returning > retries.length ? MORE_RETRIES : undefined
  const found = { count: undelivered + retries.length, firstId: formatId(first), retries, note }
  const lastRetry = returningIds.at(-1) ?? first
  const value = Buffer.from(tenant, 'latin1')
  for (let end: StreamId | undefined = upToId; ; yield) {
    const group = yield* resume()
    const entry = undelivered === 0 ? undefined : entryUpTo(stream, end)
    if (entry === undefined || compareIds(entry.firstId, lastRetry) <= 0)
      return { ...found, lastId: formatId(lastRetry) }
    const id: StreamId = entry.firstId
    const lastId = formatId(id)
    if (sharedClockMs() > untilMs) return { ...found, lastId, note: note ?? 'The last entry may be an earlier one.' }
    const waits = group.pending(id) === undefined && isUnread(group, id)
    if (waits && fieldOf(entry, field!)?.equals(value) === true) return { ...found, lastId }
    end = previousId(id)
  }
}

/** The tenant's jobs that were delayed at the preview, and have got their entries since. */
function* jobsDueSince(stream: StreamValue, [name, tenant]: readonly string[], bound: PurgeBound): Task<string[]> {
  const ids: string[] = []
  const last = entryLocation(stream.lastId)
  for (let after = entryLocation(idFrom(bound.lastId)); ; yield) {
    const group = (yield* openGroup(stream, name)) ?? notFound('group')
    const [job] = jobsOfGroup(stream, group)?.openFrom(`${after}\0`) ?? []
    const id = job && entryIdOf(job)
    if (id === undefined || job.location > last) return ids
    const isOwn = (job.labels?.tenant ?? tenant) === tenant
    if (isOwn && job.addedMs < bound.atMs && group.pending(id) === undefined) ids.push(job.id)
    after = job.location
  }
}

async function removeDueSince(ctx: RequestContext, { db, ...ref }: TenantRef, bound: PurgeBound): Promise<number> {
  const [key, ...names] = [ref.stream, ref.group, ref.tenant].map(fromName)
  const ids = await readStream(ctx, db, key, stream => jobsDueSince(stream, names, bound))
  const filter = ['STATE', 'waiting', 'TENANT', names[1], 'UNTIL', bound.atMs]
  let count = 0
  for (let from = 0; from < ids.length; from += JOBS_PER_COMMAND) {
    const part = ids.slice(from, from + JOBS_PER_COMMAND)
    count += await ctx.client.count(db, ['XJOBREMOVE', key, 'IDS', part.length, ...part, ...filter])
  }
  return count
}

export const purgeHandlers = {
  '/api/tenant-purge-preview'(ctx, { db, stream, group, tenant, retries: withRetries = false }) {
    const [key, ...names] = [stream, group, tenant].map(fromName)
    ctx.client.require(db, ['XTENANT', 'GET', key, ...names])
    const mayRemove = ['XJOBSCAN', 'XJOBREMOVE'].every(name => ctx.client.may([name, key, 0, 'STATE', 'scheduled']))
    return readStream(ctx, db, key, function* (opened) {
      const isQueue = jobsOfGroup(opened, (yield* openGroup(opened, names[0])) ?? notFound('group')) !== undefined
      const start = { lastId: formatId(opened.lastId), atMs: ctx.reader.nowMs(), withDelayed: isQueue && mayRemove }
      const { retries, ...affected } = yield* purgedEntries(opened, names, withRetries)
      const note =
        affected.note ?? (isQueue && !mayRemove ? 'Delayed jobs stay, since you may not remove jobs.' : undefined)
      return { ...affected, note, bound: { ...start, retries } }
    })
  },

  async '/api/tenant-purge'(ctx, { bound, ...ref }) {
    const { lastId, retries, withDelayed } = bound
    const names = [ref.stream, ref.group, ref.tenant].map(fromName)
    const listed = retries.length === 0 ? [] : ['RETRIES', 'IDS', retries.length, ...retries]
    const count = await ctx.client.count(ref.db, ['XTENANT', 'PURGE', ...names, ...listed, 'UPTO', lastId])
    return { count: count + (withDelayed ? await removeDueSince(ctx, ref, bound) : 0) }
  },
} satisfies Partial<Handlers>
