// Reads one page of a stream's entries: all those of a range, or those that XSCAN finds in it.

import { formatId, nextId, previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { firstIdText } from '../../types/stream/entries/entry-run.js'
import type { WireSlice } from '../../types/stream/entries/entry-run.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { Page, Paging, SearchPage } from '../api.js'
import type { Task } from '../health/stream-reader.js'
import type { RequestContext } from './context.js'
import { idFrom, paginate } from './paging.js'
import { entriesIn, higher, lower } from './positions.js'
import type { IdRange } from './selection.js'

/** More than the largest page, so that a full page knows whether a match follows. */
const MATCHES_MAX = 256

export interface EntryList<T> {
  readonly db: number
  readonly key: string
  readonly range: IdRange
  readonly backwards: boolean
  /** Those of XSCAN. */
  readonly conditions: readonly string[]
  /** Undefined leaves the entry out. */
  readonly itemOf: (id: string, entry: WireSlice) => T | undefined
}

/** Undefined if there is no such stream. The caller has checked that the user may read it. */
export async function readEntries<T extends object>(
  { client, reader }: RequestContext,
  list: EntryList<T>,
  paging: Paging,
): Promise<SearchPage<T> | undefined> {
  const { db, key, backwards, conditions } = list
  const read = (use: (stream: StreamValue) => Task<SearchPage<T>>): Promise<SearchPage<T> | undefined> =>
    reader.run(reader.open(db, key, 'keep', use))
  const range = rangeAfter(list, paging.cursor)
  if (conditions.length === 0 || range === undefined) return read(stream => listed(stream, list, paging))

  const [first, last] = [formatId(range.first), formatId(range.last)]
  const ends = backwards ? [last, first, 'REV'] : [first, last]
  // Only the IDs, because a match may be far larger than the part of it that a page shows.
  const reply = await client.run(db, ['XSCAN', key, ...ends, 'COUNT', MATCHES_MAX, ...conditions, 'IDSONLY'])
  const [start, ids] = reply as [string | null, string[]]
  const scannedTo = start === null ? null : formatId((backwards ? nextId : previousId)(idFrom(start))!)
  return read(function* (stream) {
    const page = yield* found(stream, list, paging, ids)
    const next = page.next ?? scannedTo
    const remaining = next === null ? 0 : countOf(stream, rangeAfter(list, next))
    return { items: page.items, next, searched: countOf(stream, range) - remaining, remaining }
  })
}

function listed<T extends object>(stream: StreamValue, list: EntryList<T>, paging: Paging): Task<Page<T>> {
  return paginate(paging, cursor => {
    const range = rangeAfter(list, cursor)
    const entry = range && stream.range(range.first, range.last, 1, list.backwards ? 'backwards' : undefined).first()
    if (entry === undefined) return undefined
    const id = firstIdText(entry)
    return { cursor: id, readBytes: entry.bytesOf(1), item: list.itemOf(id, entry) }
  })
}

/** Leaves out the entries that have been deleted since the scan. */
function found<T extends object>(
  stream: StreamValue,
  { itemOf }: EntryList<T>,
  { count }: Paging,
  ids: readonly string[],
): Task<Page<T>> {
  return paginate({ count }, cursor => {
    const id = ids.at(cursor === undefined ? 0 : ids.indexOf(cursor) + 1)
    if (id === undefined) return undefined
    const entry = stream.get(idFrom(id))
    return { cursor: id, readBytes: entry?.bytesOf(1) ?? 0, item: entry && itemOf(id, entry) }
  })
}

/** What is left of the list's range behind a cursor. Undefined if the cursor is the last possible ID. */
function rangeAfter({ range, backwards }: EntryList<unknown>, cursor: string | undefined): IdRange | undefined {
  if (cursor === undefined) return range
  const start: StreamId | undefined = (backwards ? previousId : nextId)(idFrom(cursor))
  if (start === undefined) return undefined
  return backwards ? { ...range, last: lower(range.last, start) } : { ...range, first: higher(range.first, start) }
}

function countOf(stream: StreamValue, range: IdRange | undefined): number {
  return entriesIn(stream, range?.last, range?.first).count
}
