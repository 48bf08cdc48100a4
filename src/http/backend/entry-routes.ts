// The routes that page through entries: stored, scheduled and pending.

import { formatId, ID_MAX } from '../../base/stream-id.js'
import { deliveryOf, jobsOfGroup, policyOf } from '../../types/queue/accessors.js'
import { entryLocation } from '../../types/queue/jobs/job-record.js'
import { attemptStartMs } from '../../types/queue/jobs/job-status.js'
import type { WireSlice } from '../../types/stream/entries/entry-run.js'
import type { Pending } from '../../types/stream/pel/pending.js'
import type { Item } from '../../types/queue/policy/item-tree.js'
import { findNamed } from '../../types/queue/policy/named-schedules.js'
import { decodeScheduled, dueMsOf, keyAfter, keyOfToken, tokenOf } from '../../types/queue/policy/schedule.js'
import { scheduledBytes, scheduledFields } from '../../types/queue/policy/schedule-data.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-value.js'
import type { Entry, Name, PendingEntry, ScheduledEntry } from '../api.js'
import { openGroup } from '../health/observation.js'
import { stepwise } from '../health/stream-reader.js'
import { bytesToName, fromName, toName } from '../names.js'
import { notFound, readStream } from './context.js'
import type { Handlers } from './context.js'
import { readEntries } from './entry-pages.js'
import { fieldsOf, idAfter, idFrom, invalid, paginate } from './paging.js'
import { FieldReader, IN_FULL, IN_LIST } from './payloads.js'
import { conditionsOf, rangeOf } from './selection.js'

function scheduledEntryOf(stream: StreamValue, item: Item): ScheduledEntry {
  const { key, value } = item
  const { name, rule } = decodeScheduled(value)
  return {
    token: tokenOf(key),
    dueAtMs: dueMsOf(key),
    name: name === undefined ? null : bytesToName(name),
    everyMs: rule?.everyMs ?? null,
    cron: rule?.cron === undefined ? null : toName(rule.cron),
    timeZone: rule?.zone === undefined ? null : toName(rule.zone),
    ...new FieldReader(scheduledFields(policyOf(stream)!, item), 0).rest(IN_LIST),
  }
}

function attemptDetails(
  stream: StreamValue,
  group: StreamGroup,
  row: Pending,
  nowMs: number,
): Pick<PendingEntry, 'runningMs' | 'dueAtMs' | 'error' | 'job'> {
  const scheduler = deliveryOf(group)?.scheduler
  const hold = scheduler?.holdOf(row.id)
  const job = jobsOfGroup(stream, group)?.openAt(entryLocation(row.id))
  const error =
    job?.error || hold?.error || (hold && scheduler!.marks.wasUnanswered(row.id, row.deliveries) && 'timeout')
  return {
    runningMs: row.owner === undefined ? null : Math.max(nowMs - attemptStartMs(group, row), 0),
    dueAtMs: hold?.dueMs || null,
    error: error ? Buffer.from(error, 'latin1').toString() : null,
    job: job === undefined ? null : toName(job.id),
  }
}

export const entryHandlers = {
  async '/api/entries'(ctx, input) {
    const [db, key, backwards] = [input.db, fromName(input.stream), input.order !== 'asc']
    ctx.client.require(db, [backwards ? 'XREVRANGE' : 'XRANGE', key, '-', '+'])
    const itemOf = (id: string, entry: WireSlice): Entry => ({ id, ...fieldsOf(entry).rest(IN_LIST) })
    const list = { db, key, range: rangeOf(input), backwards, conditions: conditionsOf(input), itemOf }
    return (await readEntries(ctx, list, input)) ?? notFound('stream')
  },

  '/api/entry'(ctx, input) {
    const [key, id] = [fromName(input.stream), idFrom(input.id)]
    ctx.client.require(input.db, ['XRANGE', key, '-', '+'])
    return readStream(ctx, input.db, key, stream =>
      stepwise(stream, () => ({ id: formatId(id), ...fieldsOf(stream.get(id) ?? notFound('entry')).rest(IN_FULL) })),
    )
  },

  '/api/scheduled'(ctx, input) {
    const key = fromName(input.stream)
    ctx.client.require(input.db, ['XSCHEDULED', key])
    return readStream(ctx, input.db, key, stream =>
      paginate(input, cursor => {
        const from = cursor === undefined ? undefined : keyAfter(keyOfToken(cursor) ?? invalid(cursor))
        const [found] = policyOf(stream)?.schedule.from(from) ?? []
        if (found === undefined) return undefined
        return { cursor: tokenOf(found.key), readBytes: scheduledBytes(found), item: scheduledEntryOf(stream, found) }
      }),
    )
  },

  '/api/schedules'(ctx, input) {
    const key = fromName(input.stream)
    const bytesOf = (name: Name): Buffer => Buffer.from(fromName(name), 'latin1')
    ctx.client.require(input.db, ['XSCHEDULED', key])
    return readStream(ctx, input.db, key, stream =>
      paginate(input, cursor => {
        const policy = policyOf(stream)
        const from = cursor === undefined ? bytesOf(input.from ?? '') : keyAfter(bytesOf(cursor))
        const [next] = policy?.scheduleNames.from(from) ?? []
        if (next === undefined) return undefined
        const found = findNamed(policy!, next.key)
        const item = found && scheduledEntryOf(stream, found)
        return { cursor: bytesToName(next.key), readBytes: found?.value.length ?? 0, item }
      }),
    )
  },

  '/api/pending'(ctx, input) {
    const [key, name] = [fromName(input.stream), fromName(input.group)]
    const ownerName = input.consumer === undefined ? undefined : fromName(input.consumer)
    ctx.client.require(input.db, ['XPENDING', key, name])
    const mayRead = ctx.client.may(['XRANGE', key, '-', '+'])
    return readStream(ctx, input.db, key, function* (stream) {
      yield* openGroup(stream, name)
      return yield* paginate(input, cursor => {
        const group = stream.group(name) ?? notFound('group')
        const owner = ownerName === undefined ? undefined : group.consumer(ownerName)
        const start = cursor === undefined && input.from !== undefined ? idFrom(input.from) : idAfter(cursor)
        if (start === undefined || (ownerName !== undefined && owner === undefined)) return undefined
        const [row] = group.pendingRange(start, ID_MAX, owner)
        if (row === undefined) return undefined
        if (row.idleMs(ctx.reader.nowMs()) < (input.minIdleMs ?? -1))
          return { cursor: formatId(row.id), readBytes: 0, item: undefined }
        const entry = group.entry(row.id)
        const visit = { cursor: formatId(row.id), readBytes: entry?.bytesOf(1) ?? 0, item: undefined }
        if (entry !== undefined && input.trimmedOnly === true) return visit
        const item = {
          id: visit.cursor,
          consumer: row.owner === undefined ? null : toName(row.ownerName),
          idleMs: row.owner === undefined ? null : row.idleMs(ctx.reader.nowMs()),
          deliveries: Number(row.deliveries),
          trimmed: entry === undefined,
          ...attemptDetails(stream, group, row, ctx.reader.nowMs()),
          payload: entry === undefined ? null : fieldsOf(entry).rest(IN_LIST),
        }
        return { ...visit, item: mayRead ? item : { ...item, payload: null, error: null, job: null } }
      })
    })
  },
} satisfies Partial<Handlers>
