// Sizes of entries, from the page descriptors alone. The entries of one stream may differ in size by any factor, so the
// mean entry tells nothing about a range. A page of several entries is small, so these estimates err by a page at most.

import { unlessCorrupt } from '../../../base/errors.js'
import { compareIds, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { EntryTree } from '../../../storage/btree/entry-pages.js'
import type { Descriptor } from '../../../storage/btree/encoded-descriptors.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'

export interface RangeSize {
  entries: number
  bytes: number
}

const scratch: Descriptor = { pageNo: 0, count: 0, bodyBytes: 0, summary: 0, deltaBytes: 0, deltaRuns: 0 }

/**
 * Measures at most `max` entries from `start` on, and stops behind the entry that exceeds `bytesMax`. A corrupt index
 * block ends the range, because the read cannot pass it either.
 * @param extraBytes what each entry counts beside its own bytes
 * @param until no page beyond this ID counts
 * @throws PageMiss
 */
export function sizeOfRange(
  tree: EntryTree,
  start: StreamId,
  max: number,
  bytesMax: number,
  backwards: boolean,
  extraBytes: number,
  until: StreamId = backwards ? ID_MIN : ID_MAX,
): RangeSize {
  const size = { entries: 0, bytes: 0 }
  const { blocks } = tree
  const step = backwards ? -1 : 1
  const first = blocks.length === 0 ? -1 : tree.list.indexFor(start, tree.codec)
  const goesOn = (): boolean => size.entries < max && size.bytes <= bytesMax
  for (let at = first; at >= 0 && at < blocks.length && goesOn(); at += step) {
    const block = blocks[at]
    const blockBytes = block.bodyBytes + block.count * extraBytes
    const nextKey = (backwards ? block : blocks[at + 1])?.firstKey ?? ID_MAX
    const isInside = step * compareIds(nextKey, until) <= 0
    if (isInside && at !== first && size.entries + block.count <= max && size.bytes + blockBytes <= bytesMax) {
      size.entries += block.count
      size.bytes += blockBytes
      continue
    }
    const body = unlessCorrupt(() => tree.descriptorsOf(block), undefined)
    if (body === undefined) break
    const from = at === first ? body.indexFor(start) : backwards ? body.length - 1 : 0
    for (let i = from; i >= 0 && i < body.length && goesOn(); i += step) {
      if (!isInside && !backwards && body.compareAt(i, until) > 0) return size
      const { count, bodyBytes } = body.describe(i, scratch)
      const inRange = at === first && i === from ? entriesFrom(body.nodeIfAny(i)?.resident, start, backwards) : count
      const each = bodyBytes / count + extraBytes
      const entries = Math.min(inRange, max - size.entries, Math.floor((bytesMax - size.bytes) / each) + 1)
      size.entries += entries
      size.bytes += entries * each
      if (!isInside && backwards && body.compareAt(i, until) <= 0) return size
    }
  }
  return size
}

/** Exact, for which it reads one page at most. @throws PageMiss, CorruptionError */
export function bytesOfFirst(tree: EntryTree, count: number): number {
  let [left, bytes] = [count, 0]
  for (const block of tree.blocks) {
    if (left === 0) break
    if (block.count <= left) {
      left -= block.count
      bytes += block.bodyBytes
      continue
    }
    for (const node of tree.nodesOf(block)) {
      if (left === 0) break
      if (node.count > left) return bytes + tree.page(node).offsetOf(left) - tree.page(node).offsetOf(0)
      left -= node.count
      bytes += node.bodyBytes
    }
  }
  return bytes
}

/** How many entries of the first page belong to the range. A page without an index counts as one. */
function entriesFrom(page: WirePage | undefined, start: StreamId, backwards: boolean): number {
  if (page === undefined || page.arena !== undefined) return 1
  const below = page.lowerBound(start)
  return backwards ? Math.min(below + 1, page.count) : page.count - below
}
