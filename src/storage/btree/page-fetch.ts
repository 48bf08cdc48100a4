// Which other pages are read together with one that a command has missed. Only those of its own index block, whose
// descriptors are in memory.

import type { RowRef } from '../cache/page-misses.js'
import type { SequentialReads } from '../cache/sequential-reads.js'
import type { Page } from '../pages/page.js'
import { Table } from '../row.js'
import type { PageNode } from './page-node.js'

/** A range that lacks so many pages is a scan. A shorter one is as urgent as other commands. */
export const SCAN_PAGES_MIN = 16
const PAGES_MAX = 64
/** A single short range loads a few pages in a row as well. */
const STREAK_MIN = 6

/**
 * The nodes after `node` (before it when `items` < 0) whose pages hold so many items with it and are not in memory.
 * @param until no item beyond this key is wanted
 */
export function nodesBeside<K, P extends Page<K>>(
  node: PageNode<K, P>,
  items: number,
  until: K | undefined,
  bytesMax: number,
): PageNode<K, P>[] {
  const { nodes } = node.body!
  const { codec } = node.tree
  const step = items < 0 ? -1 : 1
  const found: PageNode<K, P>[] = []
  let left = Math.abs(items) - node.count
  let bytesLeft = bytesMax - node.bodyBytes
  for (let i = node.index + step; left > 0 && i >= 0 && i < nodes.length; i += step) {
    const beside = nodes[i]
    if (until !== undefined && step > 0 && codec.compare(beside.firstKey, until) > 0) break
    if (until !== undefined && step < 0 && codec.compare(nodes[i + 1].firstKey, until) <= 0) break
    left -= beside.count
    if (beside.resident !== undefined) continue
    bytesLeft -= beside.bodyBytes
    if (bytesLeft < 0 || found.length >= PAGES_MAX) break
    found.push(beside)
  }
  return found
}

/**
 * The pages that a sequential reader will want after the `fetched` ones from `node` on. It gets as many as it has read
 * in a row, so at worst half of what is read is wasted.
 */
export function readAheadOf<K, P extends Page<K>>(
  node: PageNode<K, P>,
  fetched: number,
  sequential: SequentialReads,
): RowRef[] {
  const streak = sequential.streakBefore(node.tree.id, node.pageNo)
  if (streak < STREAK_MIN) return []
  const from = node.index + fetched
  const nodes = node.body!.nodes.slice(from, from + Math.min(streak, PAGES_MAX))
  return nodes.filter(one => one.resident === undefined).map(one => ({ table: Table.Pages, key: one.rowKey() }))
}
