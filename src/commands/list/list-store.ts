// What the list commands share: the list of a key, its ends and its indexes.

import { ListValue } from '../../types/list/list-value.js'
import { lookupsOf } from '../shared/fields-store.js'

export type End = 'left' | 'right'

export const { toRead: listAt, toWrite: listToWrite, create: createList } = lookupsOf('list', ListValue.create)

export const ENDS = { LEFT: 'left', RIGHT: 'right' } as const

export function push(list: ListValue, end: End, value: Buffer): void {
  list.insert(end === 'left' ? 0 : list.count, value)
}

export function popEvent(end: End): string {
  return end === 'left' ? 'lpop' : 'rpop'
}

/** An index as clients give it, negative from the end; outside 0 to count - 1 when there is no such element. */
export function absolute(index: number, count: number): number {
  return index < 0 ? index + count : index
}
