// Turns the range and the search that a user has chosen into IDs and the conditions of XSCAN.

import { compareIds, ID_MAX, ID_MIN } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { EntryRange, FieldSearch } from '../api.js'
import { HttpError } from '../http-error.js'
import { fromName, utf8Bytes } from '../names.js'
import { idFrom } from './paging.js'

/** Both ends are included. */
export interface IdRange {
  readonly first: StreamId
  readonly last: StreamId
}

export function rangeOf({ order, from, to }: EntryRange): IdRange {
  const between = (low?: string, high?: string): IdRange => ({
    first: low === undefined ? ID_MIN : idFrom(low),
    last: high === undefined ? ID_MAX : idFrom(high, 'max'),
  })
  const [low, high] = order === 'asc' ? [from, to] : [to, from]
  const range = between(low, high)
  return compareIds(range.first, range.last) <= 0 ? range : between(high, low)
}

/** As latin1. Empty if there is no search. @throws HttpError */
export function conditionsOf({ field, pointer, value, contains }: FieldSearch): string[] {
  const words = contains === undefined || contains === '' ? [] : ['CONTAINS', utf8Bytes(contains)]
  if (field === undefined && pointer === undefined && value === undefined) return words
  if (field === undefined || value === undefined) {
    throw new HttpError('bad-request', 'A search by field needs both a field and a value.')
  }
  if (pointer === undefined) return [...words, 'WHERE', fromName(field), utf8Bytes(value)]
  return [...words, 'WHEREJSON', fromName(field), utf8Bytes(pointer), utf8Bytes(decodedString(value))]
}

/** The console shows a JSON string with its quotes and escapes, whereas WHEREJSON compares its decoded text. */
function decodedString(shown: string): string {
  try {
    return JSON.parse(/^".*"$/s.test(shown) ? shown : `"${shown}"`) as string
  } catch {
    return shown
  }
}
