// Has the pages after a range read and decoded while its reader is busy with that range.

import { ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { EntryFilter } from '../../../native/entry-filter.js'
import type { BlockBody } from '../../../storage/btree/block-body.js'
import { DescriptorCursor } from '../../../storage/btree/descriptor-cursor.js'
import { Requests } from '../../../storage/cache/requests.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'
import { coldWindowPage } from '../../../storage/btree/entry-pages.js'
import type { EntryCursor, EntryTree } from '../../../storage/btree/entry-pages.js'
import { SEARCH_WINDOW_BYTES, WINDOW_BYTES } from '../../../storage/cache/window.js'
import type { WindowPage } from '../../../storage/cache/window.js'
import type { RangeOrder } from './entry-reads.js'

/** A reader gets further ahead with each read, up to this much or its next read. */
const AHEAD_BYTES_MAX = 1 << 20

/**
 * @param index of the last page of the range in `body`
 * @param streak how many ranges the reader has read in a row
 * @throws CorruptionError
 */
export function readOnFrom(
  tree: EntryTree,
  body: BlockBody<StreamId, WirePage>,
  index: number,
  rangeBytes: number,
  streak: number,
): void {
  const windows = tree.rows.windows!
  const wantedBytes = Math.max(Math.min(2 * streak * rangeBytes, AHEAD_BYTES_MAX), rangeBytes)
  // With too many readers for the windows' memory, the kernel's cache takes the next range of each.
  const hasRoom = windows.hasRoomAhead(wantedBytes)
  const aheadBytes = hasRoom ? wantedBytes : rangeBytes
  const requests = new Requests(tree.rows, true)
  const cursor = new DescriptorCursor(tree, requests)
  cursor.moveTo(body, index)
  const pages: WindowPage[] = []
  for (let bytes = 0; bytes < aheadBytes && cursor.next(); bytes += cursor.page.bodyBytes) {
    // Pages are read in batches, so nothing happens while the next read and half of the distance are covered.
    if (pages.length === 0 && bytes >= Math.max(aheadBytes / 2, rangeBytes)) return
    if (cursor.node?.resident !== undefined || windows.find(tree.treeId, cursor.page.pageNo) !== undefined) continue
    const page = hasRoom && cursor.page.bodyBytes <= 2 * AHEAD_BYTES_MAX ? coldWindowPage(tree, cursor.page) : undefined
    if (page === undefined) requests.add(cursor.rows())
    else pages.push(page)
  }
  if (pages.length > 0) windows.readAhead(tree.treeId, pages)
}

/** As readOnFrom(), for a search: the jobs also match the entries. @throws CorruptionError */
export function searchOnFrom(
  tree: EntryTree,
  body: BlockBody<StreamId, WirePage>,
  index: number,
  { order, until }: { readonly order: RangeOrder; readonly until: StreamId },
  filter: EntryFilter,
  aheadBytes: number,
): void {
  const { windows } = tree.rows
  if (windows === undefined) return
  const cursor = new DescriptorCursor(tree, new Requests(tree.rows, true))
  cursor.moveTo(body, index)
  const pages: WindowPage[] = []
  const isBackwards = order === 'backwards'
  const end = until === ID_MAX ? undefined : until
  const jobBytes = Math.min(Math.max(aheadBytes / 2, WINDOW_BYTES), SEARCH_WINDOW_BYTES)
  for (let bytes = 0, newBytes = 0; isBackwards ? cursor.previous(until) : cursor.next(end);) {
    const { pageNo, bodyBytes } = cursor.page
    const known = windows.find(tree.treeId, pageNo)
    bytes += known === undefined ? bodyBytes : passWindow(cursor, known, isBackwards)
    // Less than a window is not worth a job.
    if (bytes > aheadBytes + (pages.length === 0 ? 0 : jobBytes)) break
    if (known !== undefined || cursor.node?.resident !== undefined) continue
    if (!windows.hasRoomAhead((newBytes += bodyBytes))) break
    const page = coldWindowPage(tree, cursor.page)
    if (page !== undefined) pages.push(page)
  }
  if (pages.length > 0) windows.readAhead(tree.treeId, isBackwards ? pages.reverse() : pages, filter)
}

/** Moves the cursor from `page` to about the last page of its window in reading order. Returns the bytes passed. */
function passWindow(cursor: EntryCursor, page: WindowPage, isBackwards: boolean): number {
  const { body, index } = cursor
  const { pages } = page.window!
  const before = pages.indexOf(page)
  const last = isBackwards ? Math.max(index - before, 0) : Math.min(index + pages.length - before, body.length) - 1
  cursor.moveTo(body, last)
  return (Math.abs(last - index) + 1) * page.bodyBytes
}
