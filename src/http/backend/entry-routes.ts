// The routes that page through entries: stored, scheduled, pending and dead.

import { formatId, ID_MAX, ID_MIN, nextId, parseId, previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { originsOf } from '../../commands/stream/delivery/dead-letters.js'
import { firstIdText } from '../../types/stream/entries/entry-run.js'
import type { WireSlice } from '../../types/stream/entries/entry-run.js'
import type { Item } from '../../types/stream/policy/item-tree.js'
import { findNamed } from '../../types/stream/policy/named-schedules.js'
import { decodeScheduled, dueMsOf, keyAfter, keyOfToken, tokenOf } from '../../types/stream/policy/schedule.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { letterTargetOf } from '../../types/stream/prefix/resolve.js'
import type { DeadLetter, Name, Page, Paging, ScheduledEntry } from '../api.js'
import { openGroup } from '../health/observation.js'
import { stepwise } from '../health/stream-reader.js'
import type { Task } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import { bytesToName, fromName, toName } from '../names.js'
import { notFound, PAGE_ITEMS, readStream } from './context.js'
import type { Handlers } from './context.js'
import { FieldReader, IN_FULL, IN_LIST } from './payloads.js'

/** A page ends early at any of these. */
const VISITS_MAX = 5000
const READ_BYTES_MAX = 16 << 20
const REPLY_BYTES_MAX = 512 * 1024
const LETTER_HEADER_FIELDS = 7

interface Visit<T> {
  readonly cursor: string
  readonly readBytes: number
  /** Undefined if it is filtered out. */
  readonly item: T | undefined
}

/** @param visit reads the item after a cursor, or the first one */
function* paginate<T extends object>(
  paging: Paging,
  visit: (cursor: string | undefined) => Visit<T> | undefined,
): Task<Page<T>> {
  const items: T[] = []
  let { cursor } = paging
  let [readBytes, replyBytes] = [0, 0]
  for (let visits = 0; visits < VISITS_MAX && readBytes < READ_BYTES_MAX && replyBytes < REPLY_BYTES_MAX; visits++) {
    const found = visit(cursor)
    if (found === undefined) return { items, next: null }
    if (found.item !== undefined) {
      if (items.length === (paging.count ?? PAGE_ITEMS)) break
      items.push(found.item)
      replyBytes += JSON.stringify(found.item).length
    }
    cursor = found.cursor
    readBytes += found.readBytes
    yield
  }
  return { items, next: cursor ?? null }
}

function invalid(text: string): never {
  throw new HttpError('bad-request', `'${text}' is not a valid ID.`)
}

function idFrom(text: string, missingSequence: 0 | 'max' = 0): StreamId {
  return parseId(Buffer.from(text), 0, text.length, missingSequence) ?? invalid(text)
}

function idAfter(cursor: string | undefined, first: StreamId = ID_MIN): StreamId | undefined {
  return cursor === undefined ? first : nextId(idFrom(cursor))
}

function entryFrom(stream: StreamValue, start: StreamId | undefined): WireSlice | undefined {
  const [first] = start === undefined ? [] : stream.range(start, ID_MAX, 1)
  return first
}

function entryUpTo(stream: StreamValue, end: StreamId | undefined): WireSlice | undefined {
  const [entry] = end === undefined ? [] : stream.rangeReverse(ID_MIN, end, 1)
  return entry
}

/** The fields are the entry's second array, after its ID. */
function fieldsOf({ bytes, from }: WireSlice): FieldReader {
  return new FieldReader(bytes, bytes.indexOf('*', from + 1))
}

function visitEntry<T>(
  entry: WireSlice | undefined,
  read: (id: string, fields: FieldReader) => T | undefined,
): Visit<T> | undefined {
  if (entry === undefined) return undefined
  const cursor = firstIdText(entry)
  return { cursor, readBytes: entry.bytesOf(1), item: read(cursor, fieldsOf(entry)) }
}

/** Undefined unless it is a letter of this group. */
function letterOf(id: string, fields: FieldReader, origins: readonly Name[], group: Name): DeadLetter | undefined {
  if (fields.remaining < LETTER_HEADER_FIELDS) return undefined
  const header = new Map(
    Array.from({ length: LETTER_HEADER_FIELDS }, () => fields.next().map(bytesToName) as [Name, Name]),
  )
  const text = (name: string): string => header.get(`dead.${name}`) ?? ''
  if (header.get('dead.group') !== group || !origins.includes(text('stream'))) return undefined
  const deliveries = Number(text('deliveries')) || 0
  return {
    id,
    originalId: text('id'),
    consumer: text('consumer'),
    deliveries,
    reason: text('reason'),
    ...fields.rest(IN_LIST),
  }
}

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

  async '/api/dead-letters'(ctx, input) {
    const { client, reader } = ctx
    const [db, key, name] = [input.db, fromName(input.stream), fromName(input.group)]
    client.require(db, ['XCFGGET', key, 'GROUP', name])
    const { target, formerKeys } = await readStream(ctx, db, key, function* (stream) {
      const { delivery } = (yield* openGroup(stream, name)) ?? notFound('group')
      // As for XREDRIVE, a former name that is in use belongs to another stream.
      const isFree = (former: string): boolean => reader.keyspace.database(db).info(former) === undefined
      const target = letterTargetOf(reader.keyspace.database(db), key, delivery?.policy)
      return { target, formerKeys: delivery ? originsOf(delivery).filter(isFree) : [] }
    })
    const empty = { items: [], next: null }
    if (target === undefined) return empty
    client.require(db, ['XRANGE', target, '-', '+'])
    const origins = [key, ...formerKeys].map(origin => toName(origin))
    const read = (id: string, fields: FieldReader): DeadLetter | undefined =>
      letterOf(id, fields, origins, toName(name))
    const task = reader.open(db, target, 'keep', stream =>
      paginate(input, cursor => visitEntry(entryFrom(stream, idAfter(cursor)), read)),
    )
    return (await reader.run(task)) ?? empty
  },
} satisfies Partial<Handlers>
