// Reads one page of a list from a cursor, in time slices. Also finds a stream's entries by their IDs.

import { ID_MIN, nextId, parseId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { WireSlice } from '../../types/stream/entries/entry-run.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { Page, Paging } from '../api.js'
import type { Task } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import { PAGE_ITEMS } from './context.js'
import { FieldReader } from './payloads.js'

/** A page ends early when it reaches any of these three limits. */
const VISITS_MAX = 5000
const READ_BYTES_MAX = 16 << 20
export const REPLY_BYTES_MAX = 512 * 1024

export interface Visit<T> {
  readonly cursor: string
  readonly readBytes: number
  /** Undefined if the item is filtered out. */
  readonly item: T | undefined
}

/** @param visit reads the item after a cursor, or the first item if there is no cursor */
export function* paginate<T extends object>(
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

export function invalid(text: string): never {
  throw new HttpError('bad-request', `'${text}' is not a valid ID.`)
}

export function idFrom(text: string, missingSequence: 0 | 'max' = 0): StreamId {
  return parseId(Buffer.from(text), 0, text.length, missingSequence) ?? invalid(text)
}

export function idAfter(cursor: string | undefined): StreamId | undefined {
  return cursor === undefined ? ID_MIN : nextId(idFrom(cursor))
}

export function entryUpTo(stream: StreamValue, end: StreamId | undefined): WireSlice | undefined {
  return end && stream.range(ID_MIN, end, 1, 'backwards').first()
}

/** The fields are the entry's second array, after its ID. */
export function fieldsOf({ bytes, from }: WireSlice): FieldReader {
  return new FieldReader(bytes, bytes.indexOf('*', from + 1))
}
