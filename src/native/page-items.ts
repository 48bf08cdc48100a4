// Indexes and copies the items of a page in bulk. See native/src/storage/page_items.cc and wire_entries.h.

import { addon } from './addon.js'

/** The addon's part. `places` holds two numbers an item: its key's prefix, and its offset. */
export interface PageItemsAddon {
  /**
   * Copies the first `count` items of `bytes` to `to` at `at`. Returns the offset behind them in `to`; below zero when
   * an item does not lie within its buffer or they have no room, and then any bytes behind `at` may have changed.
   */
  gatherItems(bytes: Uint8Array, places: Uint32Array, count: number, to: Uint8Array, at: number): number
  /**
   * Fills in the places of `count` items, which take all of `bytes` in ascending order of their keys. Returns how many
   * bytes all keys begin with; below zero when the items are not so.
   */
  placeItems(bytes: Uint8Array, places: Uint32Array, count: number): number
  /**
   * Fills in five words for each of `count` stream entries, which take all of bytes[from, to) with ascending IDs: the
   * ID's halves and the offset. Below zero when they are not so.
   */
  placeEntries(bytes: Uint8Array, from: number, to: number, count: number, words: Uint32Array): number
}

export const { gatherItems, placeEntries, placeItems }: PageItemsAddon = addon

/** What placeEntries() writes for each entry. */
export const ENTRY_INDEX_BYTES = 20
