// Copying a tree page by page, for COPY.

import type { OrderedPages } from '../../storage/btree/ordered-pages.js'
import type { Page, PageCodec } from '../../storage/pages/page.js'

/** Fills `target`, an empty tree, with copies of the pages of `source`. */
export function copyPages<K, P extends Page<K>>(
  codec: PageCodec<K, P>,
  source: OrderedPages<K, P>,
  target: OrderedPages<K, P>,
): void {
  for (let node = source.first(); node !== undefined; node = source.next(node)) {
    appendCopy(codec, source.page(node), target)
  }
}

/** The keys of `page` are above all of `target`. */
export function appendCopy<K, P extends Page<K>>(codec: PageCodec<K, P>, page: P, target: OrderedPages<K, P>): void {
  const copy = target.appendNode(page.keyAt(0))
  target.willChange(copy).absorb(codec.decode(Buffer.from(page.encodeBody()), page.count))
  target.changed(copy)
}
