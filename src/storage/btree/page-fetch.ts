// Chooses the pages to fetch together with a missed page, and the pages to read ahead of a sequential reader.

import { unlessCorrupt } from '../../base/errors.js'
import { Requests } from '../cache/requests.js'
import type { Page } from '../pages/page.js'
import type { BlockBody } from './block-body.js'
import { DescriptorCursor } from './descriptor-cursor.js'
import type { PageNode } from './page-node.js'
import type { PageTree } from './page-tree.js'

/** A range that lacks so many pages is a scan. A shorter one is as urgent as other commands. */
export const SCAN_PAGES_MIN = 16
const PAGES_MAX = 64

/**
 * The nodes of the uncached pages that a read of `items` items needs besides the page of `node`. They follow `node` in
 * its block, or precede `node` when `items` < 0. The caller must then call charge() on the block.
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

/** Prefetches the pages after page `index` into the kernel's cache, if the tree is being read sequentially. */
export function readAhead<K, P extends Page<K>>(
  tree: PageTree<K, P>,
  body: BlockBody<K, P>,
  index: number,
  hasWaited: boolean,
): void {
  const { sequential } = tree.rows.attempt.reads
  const [treeId, nextPageNo] = [body.block.tree.id, body.pageNoAfter(index)]
  const window = sequential.claim(treeId, nextPageNo, hasWaited)
  if (window === undefined) return
  const requests = new Requests(tree.rows, true)
  const cursor = new DescriptorCursor(tree, requests)
  cursor.moveTo(body, index)
  let pages = 0
  for (; pages < window.to && unlessCorrupt(() => cursor.next(), false); pages++) {
    if (pages >= window.from) requests.add(cursor.rows())
  }
  // The next index block may still be loading, so a later read resumes the read-ahead from here.
  if (pages < window.to) sequential.stoppedAt(treeId, nextPageNo, pages)
}
