// Which other pages are read together with one that a command has missed, and which are read ahead of a reader.

import { unlessCorrupt } from '../../base/errors.js'
import { Requests } from '../cache/requests.js'
import type { Page } from '../pages/page.js'
import type { Rows } from '../rows.js'
import type { BlockBody } from './block-body.js'
import { DescriptorCursor } from './descriptor-cursor.js'
import type { DescriptorSource } from './descriptor-cursor.js'
import type { PageNode } from './page-node.js'

/** A range that lacks so many pages is a scan. A shorter one is as urgent as other commands. */
export const SCAN_PAGES_MIN = 16
const PAGES_MAX = 64

/**
 * The nodes after `node` in its block (before it when `items` < 0) whose pages hold so many items with it and are not
 * in memory. The caller charges the block for them.
 * @param until no item beyond this key is wanted
 */
export function nodesBeside<K, P extends Page<K>>(
  node: PageNode<K, P>,
  items: number,
  until: K | undefined,
  bytesMax: number,
): PageNode<K, P>[] {
  const body = node.body!
  const step = items < 0 ? -1 : 1
  const found: PageNode<K, P>[] = []
  let left = Math.abs(items) - node.count
  let bytesLeft = bytesMax - node.bodyBytes
  for (let i = node.index + step; left > 0 && i >= 0 && i < body.length; i += step) {
    if (until !== undefined && step > 0 && body.compareAt(i, until) > 0) break
    if (until !== undefined && step < 0 && body.compareAt(i + 1, until) <= 0) break
    const beside = body.nodeAt(i)
    left -= beside.count
    if (beside.resident !== undefined) continue
    bytesLeft -= beside.bodyBytes
    if (bytesLeft < 0 || found.length >= PAGES_MAX) break
    found.push(beside)
  }
  return found
}

/**
 * Has the kernel cache the pages after this one, if its reader goes through the tree in order.
 * @param pagesPerRead, hasWaited see SequentialReads.claim()
 */
export function readAhead<K, P extends Page<K>>(
  tree: DescriptorSource<K, P> & { readonly rows: Rows },
  body: BlockBody<K, P>,
  index: number,
  pagesPerRead: number,
  hasWaited: boolean,
): void {
  const { sequential } = tree.rows.misses
  const [treeId, nextPageNo] = [body.block.tree.id, body.pageNoAfter(index)]
  const window = sequential.claim(treeId, nextPageNo, pagesPerRead, hasWaited)
  if (window === undefined) return
  const requests = new Requests(tree.rows, true)
  const cursor = new DescriptorCursor(tree, requests)
  cursor.moveTo(body, index)
  let pages = 0
  for (; pages < window.to && unlessCorrupt(() => cursor.next(), false); pages++) {
    if (pages >= window.from) requests.add(cursor.rows())
  }
  // The next block is on its way, and a later read goes on from there.
  if (pages < window.to) sequential.stoppedAt(treeId, nextPageNo, pages)
}
