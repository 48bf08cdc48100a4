// The replies of the commands that came with ONCE. A key is the hour of the command and its token, so whole hours
// expire at the front of the tree.

import { getU48 } from '../../../storage/row.js'
import type { Item, ItemTree } from '../policy/item-tree.js'
import { joinedKey, keyOf, NUMBER_BYTES, numberKey } from '../scheduler/keys.js'

export const TOKEN_BYTES_MAX = 64
const HOUR_MS = 3_600_000
/** An hour goes once two later hours have receipts, so downtime does not count. An idle queue keeps it this long. */
const IDLE_HOURS = 25

export function isReceiptOfChange({ value }: Item): boolean {
  return !value.latin1Slice().startsWith('0 ')
}

export class JobReceipts {
  /** The hours that have receipts, ascending; undefined when unknown. */
  #hours: number[] | undefined

  constructor(private readonly tree: ItemTree) {}

  #listHours(): number[] {
    if (this.#hours !== undefined && this.tree.count > 0) return this.#hours
    const hours: number[] = []
    for (let rank = 0; rank < this.tree.count; rank = this.#countUpTo(hours.at(-1)!)) {
      hours.push(getU48(this.tree.at(rank)!.key, 0))
    }
    return (this.#hours = hours)
  }

  #countUpTo(hour: number): number {
    return this.tree.rank(joinedKey(numberKey(hour), '\xff'.repeat(TOKEN_BYTES_MAX + 1)))
  }

  /** The receipt of a token, or else the key for a new one. @throws PageMiss */
  find(token: string, nowMs: number): { key: string; reply: string | undefined } {
    for (const hour of this.#listHours()) {
      const reply = this.tree.text(joinedKey(numberKey(hour), token))
      if (reply !== undefined) return { key: numberKey(hour) + token, reply }
    }
    return { key: numberKey(Math.floor(nowMs / HOUR_MS)) + token, reply: undefined }
  }

  set(key: string, reply: Buffer | string): void {
    this.tree.set(keyOf(key), reply)
    if (this.#hours?.includes(getU48(keyOf(key.slice(0, NUMBER_BYTES)), 0)) === false) this.#hours = undefined
  }

  /** When the first hour expires, in Unix ms. */
  get expiryMs(): number {
    const [first = Infinity, , third = Infinity] = this.#listHours()
    return Math.min(first + IDLE_HOURS, third) * HOUR_MS
  }

  get firstHourCount(): number {
    return this.#countUpTo(this.#listHours()[0])
  }

  forgetFirst(count: number): void {
    this.#hours = undefined
    this.tree.dropFirst(Math.min(count, this.tree.count))
  }
}
