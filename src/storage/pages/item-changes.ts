// The changes in the delta of a page of items: a byte that says what happened, then an item.

import { CorruptionError } from '../../base/errors.js'
import { itemBytesMax, itemEnd, keyOffset, putItem, valueOffset } from './item-bytes.js'
import type { Content } from './item-bytes.js'
import type { ItemPage } from './item-page.js'

export const ITEM_CHANGE = { PUT: 1, REMOVE: 2 } as const

export function changeBytesMax(key: Buffer, value: Content): number {
  return 1 + itemBytesMax(key, value)
}

/** Returns the offset behind it. A removal has an empty value. */
export function putChange(bytes: Buffer, at: number, change: number, key: Buffer, value: Content): number {
  bytes[at] = change
  return putItem(bytes, at + 1, key, value)
}

/** NaN if one is cut off. */
export function countChanges(changes: Buffer): number {
  let count = 0
  for (let at = 0; at < changes.length; count++) if ((at = itemEnd(changes, at + 1)) === -1) return NaN
  return count
}

/** @throws CorruptionError */
export function applyItemChanges(page: ItemPage, changes: Buffer): void {
  page.reserve(changes.length)
  for (let at = 0; at < changes.length;) {
    const change = changes[at++]
    const end = itemEnd(changes, at)
    if (end === -1) throw new CorruptionError('a change is cut off')
    const valueAt = valueOffset(changes, at)
    const key = changes.subarray(keyOffset(changes, at), valueAt)
    if (change === ITEM_CHANGE.PUT) page.set(key, changes.subarray(valueAt, end))
    else if (change === ITEM_CHANGE.REMOVE) page.remove(key)
    else throw new CorruptionError(`unknown change ${change}`)
    at = end
  }
}
