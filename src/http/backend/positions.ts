// Places and ranges in a stream, as users name them and as previews show them.

import { compareIds, formatId, ID_MIN, isZeroId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { Affected } from '../api.js'
import { HttpError } from '../http-error.js'
import { isCompactDate, isTimeId } from '../id-times.js'
import { NOTHING } from '../spans.js'
import { idFrom } from './paging.js'

/** A preview that has to search gives up after this long. */
export const PREVIEW_MS = 4000

export const lower = (a: StreamId, b: StreamId): StreamId => (compareIds(a, b) < 0 ? a : b)
export const higher = (a: StreamId, b: StreamId): StreamId => (compareIds(a, b) > 0 ? a : b)

/** True for a stream that never had an entry. */
export function hasTimeIds({ length, firstId, lastId }: StreamValue): boolean {
  return (length > 0 ? [firstId, lastId] : [lastId]).every(id => isZeroId(id) || isTimeId(formatId(id)))
}

/** @param text an ID or Unix ms @throws HttpError for what may be meant as a time, and is none in this stream */
export function positionIn(stream: StreamValue, text: string): StreamId {
  const [id, last] = [idFrom(text), formatId(stream.lastId)]
  const refuse = (message: string): never => {
    throw new HttpError('refused', message)
  }
  if (hasTimeIds(stream)) {
    const isTime = isZeroId(id) || isZeroId(stream.lastId) || (isTimeId(text) && !isCompactDate(text))
    return isTime
      ? id
      : refuse(`That is no ID of this stream. Give one such as ${last}, or a time as YYYY-MM-DD HH:MM.`)
  }
  if (!text.includes('-') && (isTimeId(text) || isCompactDate(text)))
    refuse(`The IDs of this stream are not times. Give a full ID, such as ${last}.`)
  return compareIds(id, stream.lastId) <= 0 ? id : refuse(`The IDs of this stream are not times, and end at ${last}.`)
}

/** The entries from `first` to `last`, both included. */
export function entriesIn(stream: StreamValue, last: StreamId | undefined, first: StreamId = ID_MIN): Affected {
  const count = last === undefined || compareIds(first, last) > 0 ? 0 : stream.countRange(first, last)
  if (count === 0) return NOTHING
  const idAt = (offset: number): string => formatId(stream.idAtRank(stream.rank(first) + offset))
  return { count, firstId: idAt(0), lastId: idAt(count - 1) }
}
