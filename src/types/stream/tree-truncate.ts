// Cutting items off the front of a tree: what every trim comes down to.

import { assert } from '../../base/assert.js'
import type { OrderedPages } from '../../storage/btree/ordered-pages.js'
import type { Page } from '../../storage/pages/page.js'

/**
 * Removes the first `count` items; whole pages without reading them, so that at most one page is read.
 * Returns the bytes that it removed from pages that were dirty in `epoch`.
 */
export function dropFirstItems<K, P extends Page<K>>(tree: OrderedPages<K, P>, count: number, epoch?: number): number {
  assert(count <= tree.count, 'more items to drop than there are')
  // The one page that is read is read before anything changes: it may turn out corrupt.
  const cut = tree.at(count)
  if (cut !== undefined && cut.index > 0) tree.page(cut.node)
  let discarded = 0
  for (let rest = count; rest > 0;) {
    const node = tree.first()
    assert(node !== undefined)
    const isDirty = node.dirtyEpoch === epoch
    const before = tree.bodyBytes
    // As an integer: a computed count may be a double, and would make the counts of all pages doubles.
    const items = Math.min(node.count, rest) | 0
    rest -= items
    if (items === node.count) tree.removeNode(node)
    else tree.trimPage(node, items)
    if (isDirty) discarded += before - tree.bodyBytes
  }
  return discarded
}
