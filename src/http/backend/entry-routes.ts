// The routes that page through entries: stored, scheduled and pending.

import { formatId, ID_MAX, previousId } from '../../base/stream-id.js'
import type { Item } from '../../types/stream/policy/item-tree.js'
import { findNamed } from '../../types/stream/policy/named-schedules.js'
import { decodeScheduled, dueMsOf, keyAfter, keyOfToken, tokenOf } from '../../types/stream/policy/schedule.js'
import type { Name, ScheduledEntry } from '../api.js'
import { openGroup } from '../health/observation.js'
import { stepwise } from '../health/stream-reader.js'
import { bytesToName, fromName, toName } from '../names.js'
import { notFound, readStream } from './context.js'
import type { Handlers } from './context.js'
import { entryFrom, entryUpTo, fieldsOf, idAfter, idFrom, invalid, paginate, visitEntry } from './paging.js'
import { FieldReader, IN_FULL, IN_LIST } from './payloads.js'

function scheduledEntryOf({ key, value }: Item): ScheduledEntry {
  const { name, rule, fields } = decodeScheduled(value)
  return {
    token: tokenOf(key),
    dueAtMs: dueMsOf(key),
    name: name === undefined ? null : bytesToName(name),
    everyMs: rule?.everyMs ?? null,
    cron: rule?.cron === undefined ? null : toName(rule.cron),
    timeZone: rule?.zone === undefined ? null : toName(rule.zone),
    ...new FieldReader(fields, 0).rest(IN_LIST),
  }
}

export const entryHandlers = {
  '/api/entries'(ctx, input) {
    const { db, order, from } = input
    const key = fromName(input.stream)
    ctx.client.require(db, [order === 'asc' ? 'XRANGE' : 'XREVRANGE', key, '-', '+'])
    const first = from === undefined ? undefined : idFrom(from, order === 'asc' ? 0 : 'max')
    return readStream(ctx, db, key, stream =>
      paginate(input, cursor => {
        const entry =
          order === 'asc'
            ? entryFrom(stream, idAfter(cursor, first))
            : entryUpTo(stream, cursor === undefined ? (first ?? ID_MAX) : previousId(idFrom(cursor)))
        return visitEntry(entry, (id, fields) => ({ id, ...fields.rest(IN_LIST) }))
      }),
    )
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
        const [found] = stream.policy?.schedule.from(from) ?? []
        return found && { cursor: tokenOf(found.key), readBytes: found.value.length, item: scheduledEntryOf(found) }
      }),
    )
  },

  '/api/schedules'(ctx, input) {
    const key = fromName(input.stream)
    const bytesOf = (name: Name): Buffer => Buffer.from(fromName(name), 'latin1')
    ctx.client.require(input.db, ['XSCHEDULED', key])
    return readStream(ctx, input.db, key, stream =>
      paginate(input, cursor => {
        const { policy } = stream
        const from = cursor === undefined ? bytesOf(input.from ?? '') : keyAfter(bytesOf(cursor))
        const [next] = policy?.scheduleNames.from(from) ?? []
        if (next === undefined) return undefined
        const found = findNamed(policy!, next.key)
        const item = found && scheduledEntryOf(found)
        return { cursor: bytesToName(next.key), readBytes: found?.value.length ?? 0, item }
      }),
    )
  },

  '/api/pending'(ctx, input) {
    const [key, name] = [fromName(input.stream), fromName(input.group)]
    const ownerName = input.consumer === undefined ? undefined : fromName(input.consumer)
    ctx.client.require(input.db, ['XPENDING', key, name])
    return readStream(ctx, input.db, key, function* (stream) {
      yield* openGroup(stream, name)
      return yield* paginate(input, cursor => {
        const group = stream.group(name) ?? notFound('group')
        const owner = ownerName === undefined ? undefined : group.consumer(ownerName)
        const start = idAfter(cursor)
        if (start === undefined || (ownerName !== undefined && owner === undefined)) return undefined
        const [row] = group.pendingRange(start, ID_MAX, owner)
        if (row === undefined) return undefined
        const entry = group.entry(row.id)
        const item = {
          id: formatId(row.id),
          consumer: row.owner === undefined ? null : toName(row.ownerName),
          idleMs: row.owner === undefined ? null : row.idleMs(ctx.reader.nowMs()),
          deliveries: Number(row.deliveries),
          trimmed: entry === undefined,
        }
        const isShown = item.trimmed || input.trimmedOnly !== true
        return { cursor: item.id, readBytes: entry?.bytesOf(1) ?? 0, item: isShown ? item : undefined }
      })
    })
  },
} satisfies Partial<Handlers>
